const END = '<!-- end -->'

/** Where the text between `<!-- recorded: id -->` and its end lies. Undefined if the page has no such place. */
function placeOf(page: string, id: string): readonly [start: number, end: number] | undefined {
  const mark = `<!-- recorded: ${id} -->`
  const at = page.indexOf(mark)
  if (at < 0) return undefined
  const [start, end] = [at + mark.length, page.indexOf('<!--', at + 1)]
  if (end < 0 || !page.startsWith(END, end)) throw new Error(`${mark} must be followed by ${END}`)
  return [start, end]
}

/** The page with another text at one place. Undefined if it has no such place. */
export function fill(page: string, id: string, markdown: string): string | undefined {
  const place = placeOf(page, id)
  return place && `${page.slice(0, place[0])}\n\n${markdown}\n\n${page.slice(place[1])}`
}

/** The processor with which a place was recorded, by its short name. */
export const processorOf = (page: string, id: string): string =>
  /cores of (.+)\.$/m
    .exec(page.slice(...(placeOf(page, id) ?? [0, 0])))?.[1]
    ?.replaceAll(/\(R\)| Processor| @/g, '') ?? ''

/** The version of rollcall with which a place was recorded. */
export const versionOf = (page: string, id: string): string =>
  /`: (\S+), Node /.exec(page.slice(...(placeOf(page, id) ?? [0, 0])))?.[1] ?? ''

/** A recorded cell, by the start of its row and of its column. A row is its cells, joined by ` | `. Undefined if there is none. */
export function cellOf(page: string, id: string, row: string, column: string): string | undefined {
  const [heads = [], , ...rows] = page
    .slice(...(placeOf(page, id) ?? [0, 0]))
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    )
  return rows.find((cells) => cells.join(' | ').startsWith(row))?.[
    heads.findIndex((head) => head.startsWith(column))
  ]
}
