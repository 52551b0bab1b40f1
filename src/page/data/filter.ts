import { isUsable, ONLY_STALE, stateOf, type InstanceRow, type Service } from './catalog.ts'
import { detailsOf } from './describe-instance.ts'
import { hasWord, isInText, joinValues, wordMatcher, wordsOf, type Searchable, type Word } from './words.ts'

/** The parameters of the address that filter instances. `q` has words, and the others have exact values. */
export const FILTER_FIELDS = ['q', 'state', 'version', 'zone', 'node'] as const

/** A missing field matches everything. `node` is an id or a name. */
export type Filter = Readonly<Partial<Record<(typeof FILTER_FIELDS)[number], string | undefined>>>

/** Whether the filter can remove anything. */
export const isFiltering = (filter: Filter): boolean => FILTER_FIELDS.some((field) => filter[field]?.trim())

/** The health of a service describes only the rows that cause it: `1 not ready` does not describe the ready ones. */
function healthTextOf(row: InstanceRow): string | undefined {
  const { health, isStale } = row
  if (health === ONLY_STALE) return isStale ? health.text : undefined
  return health.tone === 'good' || !isUsable(row) ? health.text : undefined
}

const searchableOf = (row: InstanceRow): Searchable =>
  (row.searchable ??= {
    names: joinValues([row.instance.name, row.nodeName]),
    text: `${joinValues([stateOf(row), row.doubt, row.isStale && 'stale', healthTextOf(row)])}\n${detailsOf(row.instance).text}`,
    ids: detailsOf(row.instance).ids,
  })

/** Making the texts is most of the work of a filter. This does it before the first key. */
export function prepareSearch(rows: readonly InstanceRow[]): void {
  for (const row of rows) searchableOf(row)
}

/** What a view shows in a row beside the instance, in lower case. */
export type NoteOf = (row: InstanceRow) => string | undefined

/** A filter, read once for all rows. '' matches everything. */
type Criteria = Readonly<Record<Exclude<keyof Filter, 'q'>, string>> & {
  readonly words: readonly Word[]
  /** The instance whose whole id is one of the words. Others may mention that id, but are not meant. */
  readonly id: string | undefined
  readonly noteOf: NoteOf | undefined
}

function criteriaOf(
  { q, state = '', version = '', zone = '', node = '' }: Filter,
  allRows: () => readonly InstanceRow[],
  noteOf?: NoteOf,
): Criteria {
  const words = wordsOf(q)
  const whole = words.filter(({ isWhole }) => isWhole).map(({ letters }) => letters)
  const named =
    whole.length === 0
      ? undefined
      : allRows().find(({ instance }) => whole.includes(instance.id.toLowerCase()))
  return { words, id: named?.instance.id, noteOf, state, version, zone, node }
}

/** Whether the metadata has the value of a word such as `shard=177`. Undefined: it has no such field. */
function hasField({ instance }: InstanceRow, { letters }: Word): boolean | undefined {
  const at = letters.indexOf('=')
  if (at < 1) return undefined
  const [name, wanted] = [letters.slice(0, at), letters.slice(at + 1)]
  const field = Object.entries(instance.metadata).find(([key]) => key.toLowerCase() === name)
  if (field === undefined) return undefined
  const [, value] = field
  // The user has not typed the value yet.
  if (wanted === '') return true
  return (typeof value === 'string' ? value : JSON.stringify(value)).toLowerCase() === wanted
}

function passes(row: InstanceRow, { words, id, noteOf, state, version, zone, node }: Criteria): boolean {
  const { instance, nodeName } = row
  if (id !== undefined && instance.id !== id) return false
  if (state && stateOf(row) !== state) return false
  if ((version && instance.version !== version) || (zone && instance.zone !== zone)) return false
  if (node && instance.node !== node && nodeName !== node) return false
  for (const word of words)
    if (!(hasField(row, word) ?? (hasWord(searchableOf(row), word) || isInText(noteOf?.(row) ?? '', word))))
      return false
  return true
}

/** It runs 10,000 times for one key if each instance is a service of its own. So it allocates nothing until a row fails. */
function keep(rows: readonly InstanceRow[], criteria: Criteria): readonly InstanceRow[] {
  let kept: InstanceRow[] | undefined
  for (let at = 0; at < rows.length; at++) {
    const row = rows[at] as InstanceRow
    if (passes(row, criteria)) kept?.push(row)
    else kept ??= rows.slice(0, at)
  }
  return kept ?? rows
}

/**
 * The rows that pass the filter. Words are searched in all that a row or its panel shows. If all rows pass, it
 * returns the same array, so that nothing is computed or drawn again for it.
 */
export const filterRows = (
  rows: readonly InstanceRow[],
  filter: Filter,
  noteOf?: NoteOf,
): readonly InstanceRow[] =>
  isFiltering(filter)
    ? keep(
        rows,
        criteriaOf(filter, () => rows, noteOf),
      )
    : rows

/**
 * The services that have matching instances, each with only those. A service without instances matches by its name and health. A service
 * that loses no row stays the same object, and so does the array if nothing is lost.
 */
export function filterServices(services: readonly Service[], filter: Filter): readonly Service[] {
  if (!isFiltering(filter)) return services
  const criteria = criteriaOf(filter, () => services.flatMap(({ rows }) => rows))
  const isWordsOnly = !isFiltering({ ...filter, q: '' })
  const hasWords = wordMatcher(filter.q)
  const found: Service[] = []
  let isWhole = true
  for (const service of services) {
    const rows = keep(service.rows, criteria)
    const isKept =
      rows === service.rows &&
      (rows.length > 0 || (isWordsOnly && hasWords([service.name], [service.health.text])))
    if (isKept) found.push(service)
    else if (rows.length > 0) found.push({ ...service, rows })
    isWhole &&= isKept
  }
  return isWhole ? services : found
}

/** Results that `searchIn` keeps. Each may have all rows. */
const MAX_RESULTS = 32

/** Whether `q` can find only what `before` has found. That is not so with ids and fields: `shard=17` does not find `shard=177`. */
const narrows = (q: string, before: string): boolean =>
  q === before || (q.startsWith(before) && !/[=/]/.test(q))

/**
 * Filters one list again and again while the user types. Most further letters can only remove items, so it searches only the result
 * before it. Deleting a letter returns to a result that is known.
 */
export function searchIn<Item>(
  all: readonly Item[],
  apply: (items: readonly Item[], filter: Filter) => readonly Item[],
): (filter: Filter) => readonly Item[] {
  /** The words of each begin with those of the one before. */
  let results: { readonly choices: string; readonly q: string; readonly items: readonly Item[] }[] = []
  return (filter) => {
    const q = filter.q?.toLowerCase() ?? ''
    const choices = JSON.stringify(FILTER_FIELDS.map((field) => field !== 'q' && filter[field]))
    results = results.filter((result) => result.choices === choices && narrows(q, result.q))
    const last = results.at(-1)
    if (last?.q === q) return last.items
    const items = apply(last?.items ?? all, filter)
    results = [...results, { choices, q, items }].slice(-MAX_RESULTS)
    return items
  }
}
