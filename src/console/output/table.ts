import { inspect } from 'node:util'

/** For each column, a function that returns a cell. */
export type Columns<T> = Readonly<Record<string, (item: T) => string>>

const GAP = '  '

/**
 * Formats a table: a line of column names, then one line per item. Empty columns are omitted. Control characters are
 * escaped.
 *
 * If a line would be longer than `width` characters, the longest cells move to lines of their own below their item. No cell
 * is cut: people copy ids and addresses, and the names of pods differ only at their end.
 */
export function printTable<T>(items: readonly T[], columns: Columns<T>, width: number): string {
  const all = Object.entries(columns).map(([name, cellOf]) => toColumn(name, items.map(cellOf)))
  narrow(all, width)
  const shown = all.filter((column) => widthOf(column) > 0)
  const lineOf = (cellOf: (column: Column) => string): string =>
    shown
      .map((column) => pad(cellOf(column), widthOf(column)))
      .join(GAP)
      .trimEnd()
  const rows = items.map((_, at) => {
    const moved = all.filter((column) => lengthOf(column.cells[at] ?? '') > (column.lengths.at(-1) ?? 0))
    return [
      lineOf((column) => (moved.includes(column) ? '' : (column.cells[at] ?? ''))),
      ...moved.map(({ name, cells }) => `${GAP}${name} ${cells[at] ?? ''}`),
    ].join('\n')
  })
  return [lineOf(({ name }) => name), ...rows].join('\n')
}

interface Column {
  readonly name: string
  readonly cells: readonly string[]
  /** The different lengths of the cells that stay in their row and are not empty, in rising order. */
  readonly lengths: number[]
}

function toColumn(name: string, texts: readonly string[]): Column {
  const cells = texts.map(printable)
  const lengths = [...new Set(cells.map(lengthOf))].filter((length) => length > 0).sort((a, b) => a - b)
  return { name, cells, lengths }
}

const widthOf = ({ name, lengths }: Column): number =>
  lengths.length === 0 ? 0 : Math.max(name.length, lengths.at(-1) ?? 0)

const totalWidth = (columns: readonly Column[]): number =>
  columns.reduce((sum, each) => sum + (widthOf(each) > 0 ? widthOf(each) + GAP.length : 0), -GAP.length)

/** Takes the longest cells out of their rows, until a line has at most `width` characters. */
function narrow(columns: readonly Column[], width: number): void {
  while (totalWidth(columns) > width) {
    // The first cell names the row. It moves only if it would leave the others less than half of the line.
    const movable = columns.filter((each, at) => widthOf(each) > (at === 0 ? width / 2 : 0))
    const [widest] = movable.sort((a, b) => widthOf(b) - widthOf(a))
    if (widest === undefined) return
    widest.lengths.pop()
  }
}

const pad = (cell: string, width: number): string => cell + ' '.repeat(width - lengthOf(cell))

const lengthOf = (text: string): number => Array.from(text).length

/** Escapes every character that controls a terminal, is invisible or changes the text direction: `\u{1b}`. */
export const printable = (text: string): string =>
  text.replaceAll(
    /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`,
  )

/** Returns a copy of a list or object that `util.inspect`, and so the console, shows as the result of `print`. */
export function withPrinter<T extends object>(value: T, print: () => string): T {
  const copy = (Array.isArray(value) ? [...(value as readonly unknown[])] : { ...value }) as T
  return Object.defineProperty(copy, inspect.custom, { value: print })
}
