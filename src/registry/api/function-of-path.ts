/**
 * The function that a path stands for: its first segment below `basePath`, and the number of the others. `/items/7` is `items/1`.
 * Empty for a path outside `basePath`.
 */
export function functionOfPath(whole: string, basePath = ''): string {
  if (basePath !== '' && !whole.startsWith(`${basePath}/`)) return ''
  const path = whole.slice(basePath.length)
  const query = path.indexOf('?')
  const [name = '', ...others] = path.slice(1, query < 0 ? path.length : query).split('/')
  return `${name}/${others.length - (others.at(-1) === '' ? 1 : 0)}`
}
