/** Creates a Markdown table with aligned columns, as Prettier does. */
export function markdownTable(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = heads.map((head, column) =>
    Math.max(head.length, ...rows.map((each) => each[column]?.length ?? 0)),
  )
  const line = (cells: readonly string[], fill = ' '): string =>
    `| ${cells.map((each, column) => each.padEnd(widths[column] ?? 0, fill)).join(' | ')} |`
  const rule = line(
    heads.map(() => ''),
    '-',
  )
  return [line(heads), rule, ...rows.map((each) => line(each))].join('\n')
}

/** Formats a time in its usual unit, such as `0.0012 ms` as `1.2 µs`. */
export function formatTime(ms: number): string {
  const [value, unit] =
    ms < 1e-3 ? [ms * 1e6, 'ns'] : ms < 1 ? [ms * 1e3, 'µs'] : ms < 1e3 ? [ms, 'ms'] : [ms / 1e3, 's']
  return `${value.toFixed(value < 10 || unit === 's' ? 1 : 0)} ${unit}`
}

/** A table with one row for each record, and one column for each field. */
export function tableOfRecords(
  head: string,
  records: Readonly<Record<string, Readonly<Record<string, string | number>>>>,
): string {
  const fields = Object.keys(Object.values(records)[0] ?? {})
  const rows = Object.entries(records).map(([name, record]) => [
    name,
    ...fields.map((field) => record[field]?.toLocaleString('en') ?? '–'),
  ])
  return markdownTable([head, ...fields], rows)
}
