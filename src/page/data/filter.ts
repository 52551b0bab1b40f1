import { stateOf, type InstanceRow, type Service } from './catalog.ts'

/** The parameters of the address that filter instances. `q` has words, and the others have exact values. */
export const FILTER_FIELDS = ['q', 'state', 'version', 'zone', 'node'] as const

/** A missing field matches everything. `node` is an id or a name. */
export type Filter = Readonly<Partial<Record<(typeof FILTER_FIELDS)[number], string | undefined>>>

/** Whether the filter can remove anything. */
export const isFiltering = (filter: Filter): boolean => FILTER_FIELDS.some((field) => filter[field]?.trim())

/** A test whether a text in lower case has all words of `q`. */
function lowerCaseMatcher(q = ''): (text: string) => boolean {
  const words = q.toLowerCase().split(/\s+/)
  return (text) => words.every((word) => text.includes(word))
}

/** A test whether a text has all words of `q`. Upper and lower case are equal. */
export function wordMatcher(q: string | undefined): (text: string) => boolean {
  const hasWords = lowerCaseMatcher(q)
  return (text) => hasWords(text.toLowerCase())
}

/** Making these texts is most of the work of a filter, so they are kept. */
const searchTexts = new WeakMap<InstanceRow, string>()

function searchTextOf(row: InstanceRow): string {
  let text = searchTexts.get(row)
  if (text === undefined) {
    const { name, version, address, zone } = row.instance
    text = [name, version, stateOf(row), row.nodeName, address, zone, row.doubt, row.isStale ? 'stale' : '']
      .join(' ')
      .toLowerCase()
    searchTexts.set(row, text)
  }
  return text
}

/** Does the work of the first key in advance. */
export function prepareSearch(rows: readonly InstanceRow[]): void {
  for (const row of rows) searchTextOf(row)
}

/** A test whether a row passes the filter. Words are searched in the name, version, state, node, address and zone. */
export function rowMatcher({ q, state, version, zone, node }: Filter): (row: InstanceRow) => boolean {
  const hasWords = lowerCaseMatcher(q)
  return (row) => {
    const { instance, nodeName } = row
    if (state && stateOf(row) !== state) return false
    if ((version && instance.version !== version) || (zone && instance.zone !== zone)) return false
    if (node && instance.node !== node && nodeName !== node) return false
    return !q || hasWords(searchTextOf(row))
  }
}

/** The services that have matching instances, each with only those. A service without instances matches by its name. */
export function filterServices(services: readonly Service[], filter: Filter): readonly Service[] {
  if (!isFiltering(filter)) return services
  const [matches, hasWords] = [rowMatcher(filter), wordMatcher(filter.q)]
  const isWordsOnly = !isFiltering({ ...filter, q: '' })
  const found: Service[] = []
  for (const service of services) {
    if (isWordsOnly && hasWords(service.name)) {
      found.push(service)
      continue
    }
    const rows = service.rows.filter(matches)
    if (rows.length > 0) found.push({ ...service, rows })
  }
  return found
}
