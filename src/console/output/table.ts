import { inspect } from 'node:util'
import stringWidth from 'fast-string-width'
import { hidePasswords } from '../../base/passwords.ts'

/** For each column, a function that returns a cell. */
export type Columns<T> = Readonly<Record<string, (item: T) => string>>

const GAP = '  '
/** Stands for a cell that has moved, so that the cells after it keep their positions. */
const BELOW = '↓'
/** In some tables the last column is a sentence or JSON. The others leave it this much room, and the terminal wraps the rest. */
const LAST_COLUMN_ROOM = 20

/**
 * Formats a table: a line of column names, then one line per item. Empty columns are omitted. Control characters are
 * escaped.
 *
 * If the table is wider than `width` characters, the longest cells move to lines of their own below their item. The last column
 * stays, so the table can still be too wide. No cell is cut: people copy ids and addresses, and the names of pods differ only
 * at their end.
 */
export function printTable<T>(items: readonly T[], columns: Columns<T>, width: number): string {
  const shown = Object.entries(columns)
    .map(([name, cellOf]) => toColumn(name, items.map(cellOf)))
    .filter(({ cells }) => cells.some((cell) => cell !== ''))
  narrow(shown, width)
  const lineOf = (cellOf: (column: Column) => string): string =>
    shown
      .map((column) => pad(cellOf(column), widthOf(column)))
      .join(GAP)
      .trimEnd()
  const rows = items.map((_, at) => {
    const cellOf = ({ cells }: Column): string => cells[at] ?? ''
    const moved = shown.filter((column) => lengthOf(cellOf(column)) > widthOf(column))
    return [
      lineOf((column) => (moved.includes(column) ? BELOW : cellOf(column))),
      ...moved.map((column) => `${GAP}${column.name} ${cellOf(column)}`),
    ].join('\n')
  })
  return [lineOf(({ name }) => name), ...rows].join('\n')
}

interface Column {
  readonly name: string
  readonly cells: readonly string[]
  /** The different lengths of the cells that stay in their row and are longer than the name, in rising order. */
  readonly lengths: number[]
}

function toColumn(name: string, texts: readonly string[]): Column {
  const cells = texts.map(printable)
  const lengths = [...new Set(cells.map(lengthOf))].filter((length) => length > name.length)
  return { name, cells, lengths: lengths.sort((a, b) => a - b) }
}

const widthOf = ({ name, lengths }: Column): number => lengths.at(-1) ?? name.length

function neededWidth(columns: readonly Column[]): number {
  const widths = columns.map(widthOf)
  const last = Math.min(widths.pop() ?? 0, LAST_COLUMN_ROOM)
  return widths.reduce((sum, each) => sum + each + GAP.length, last)
}

/** Takes the longest cells out of their rows, until the table needs at most `width` characters. */
function narrow(columns: readonly Column[], width: number): void {
  while (neededWidth(columns) > width) {
    const movable = columns.slice(0, -1).filter(({ lengths }) => lengths.length > 0)
    const widest = movable.sort((a, b) => widthOf(a) - widthOf(b)).at(-1)
    if (widest === undefined) return
    widest.lengths.pop()
  }
}

const pad = (cell: string, width: number): string => cell + ' '.repeat(width - lengthOf(cell))

/** The columns of a terminal that a text fills. A Chinese character or an emoji takes two, and a combining accent none. */
const lengthOf = (text: string): number => stringWidth(text)

/**
 * Hides the password of each address, and escapes every character that controls a terminal, is invisible or changes the text
 * direction: `\u{1b}`.
 */
export const printable = (text: string): string =>
  hidePasswords(text).replaceAll(
    /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`,
  )

/** Returns a copy of a list or object that `util.inspect`, and so the console, shows as the result of `print`. */
export function withPrinter<T extends object>(value: T, print: (value: T) => string): T {
  const copy = (Array.isArray(value) ? [...(value as readonly unknown[])] : { ...value }) as T
  return Object.defineProperty(copy, inspect.custom, { value: () => print(value) })
}
