import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import { compareVersions, stateOf, type InstanceRow } from '../data/catalog.ts'
import { FILTER_FIELDS, isFiltering, prepareSearch, type Filter } from '../data/filter.ts'
import { compareText } from '../data/format.ts'
import { usePage } from './page-context.ts'

/** A longer list is of no use. The words of the filter find the other values. */
const MAX_CHOICES = 200

const FIELDS = [
  { field: 'state', label: 'State', read: stateOf, compare: compareText },
  {
    field: 'version',
    label: 'Version',
    read: ({ instance }: InstanceRow) => instance.version,
    compare: (a: string, b: string) => compareVersions(b, a),
  },
  {
    field: 'zone',
    label: 'Zone',
    read: ({ instance }: InstanceRow) => instance.zone,
    compare: compareText,
  },
  { field: 'node', label: 'Node', read: ({ nodeName }: InstanceRow) => nodeName, compare: compareText },
] as const

/** The filters of a table. They are parameters of the address. With `rows`, their values can be chosen from lists. */
export function FilterBar({
  rows,
  hint,
  result,
  onChange,
}: {
  readonly rows?: readonly InstanceRow[]
  /** What the words are searched in. */
  readonly hint: string
  /** Says how much is shown. */
  readonly result: string
  /** Writes a change of the filter into the address. Default: `setParams`. */
  readonly onChange?: (changes: Filter) => void
}): VNode {
  const {
    route: { params },
    setParams,
  } = usePage()
  const change = onChange ?? setParams
  const clear = (): void => {
    change(Object.fromEntries(FILTER_FIELDS.map((field) => [field, ''])))
    document.getElementById('filter')?.focus()
  }
  return (
    <div class="filters" role="search">
      <label class="words">
        Filter
        <input
          id="filter"
          type="text"
          autocomplete="off"
          spellcheck={false}
          placeholder={hint}
          aria-keyshortcuts="/"
          value={params['q'] ?? ''}
          onFocus={() => prepareSearch(rows ?? [])}
          onInput={({ currentTarget }) => change({ q: currentTarget.value })}
          onKeyDown={({ key }) => key === 'Escape' && change({ q: '' })}
        />
      </label>
      {rows && FIELDS.map((field) => <Choice rows={rows} onChange={change} {...field} />)}
      {isFiltering(params) && (
        <button type="button" onClick={clear}>
          Clear
        </button>
      )}
      <p role="status">{result}</p>
    </div>
  )
}

function Choice({
  rows,
  field,
  label,
  read,
  compare,
  onChange,
}: (typeof FIELDS)[number] & {
  readonly rows: readonly InstanceRow[]
  readonly onChange: (changes: Filter) => void
}): VNode {
  const chosen = usePage().route.params[field] ?? ''
  const options = useMemo(() => {
    const values = new Set([chosen])
    for (const row of rows) if (values.add(read(row) ?? '').size > MAX_CHOICES) break
    values.delete('')
    return [...values].sort(compare).map((value) => (
      <option key={value} value={value}>
        {value}
      </option>
    ))
  }, [rows, chosen])
  return (
    <label>
      {label}
      <select
        aria-label={label}
        value={chosen}
        onChange={({ currentTarget }) => onChange({ [field]: currentTarget.value })}
      >
        <option value="">all</option>
        {options}
      </select>
    </label>
  )
}
