import { inspect } from 'node:util'

/** A text, or an id. An id is never cut, because people copy it into the next command. */
type Cell = string | { readonly id: string }

/** For each column, a function that returns a cell. */
export type Columns<T> = Readonly<Record<string, (item: T) => Cell>>

/** Cells are never cut below this width, because a shorter text is useless. */
const MIN_CELL_WIDTH = 6
/** The id of a node has 52 characters, which leaves a terminal of 80 too little for the other columns. */
const LONG_ID = 40
const GAP = '  '

/**
 * Formats a table: a line of column names, then one line per item. Empty columns are omitted. Control characters are
 * escaped.
 *
 * If a line is longer than `width` characters, long ids move to lines of their own below their item, except in the first column. Then
 * the widest cells are cut. Ids and the last column are never cut, so the table can still be too wide.
 */
export function printTable<T>(items: readonly T[], columns: Columns<T>, width: number): string {
  const all = Object.entries(columns).map(([name, cellOf]) => ({ name, cells: items.map(cellOf) }))
  const below = items.map(() => '')
  const layOut = (): Column[] =>
    all
      .map(({ name, cells }) => toColumn(name, cells))
      .filter(({ texts }) => texts.some((text, line) => line > 0 && text !== ''))
  let kept = layOut()
  if (totalWidth(kept) > width) {
    for (const { name, cells } of all.slice(1))
      for (const [at, cell] of cells.entries()) {
        if (typeof cell === 'string' || cell.id.length < LONG_ID) continue
        below[at] = `${below[at] ?? ''}\n${GAP}${name} ${printable(cell.id)}`
        cells[at] = ''
      }
    kept = layOut()
  }
  fitWidths(kept, width)
  return ['', ...below]
    .map((ids, line) => {
      const cells = kept.map((column) => fitCell(column.texts[line] ?? '', column.width))
      return cells.join(GAP).trimEnd() + ids
    })
    .join('\n')
}

interface Column {
  /** The name, and then the cells. */
  readonly texts: readonly string[]
  readonly minWidth: number
  width: number
}

function toColumn(name: string, cells: readonly Cell[]): Column {
  const texts = [name, ...cells.map((cell) => printable(typeof cell === 'string' ? cell : cell.id))]
  const ids = cells.flatMap((cell) => (typeof cell === 'string' ? [] : [printable(cell.id)]))
  return { texts, minWidth: Math.max(MIN_CELL_WIDTH, widthOf(ids)), width: widthOf(texts) }
}

const widthOf = (texts: readonly string[]): number =>
  texts.reduce((widest, text) => Math.max(widest, lengthOf(text)), 0)

const totalWidth = (columns: readonly Column[]): number =>
  columns.reduce((sum, each) => sum + each.width, GAP.length * (columns.length - 1))

/** Reduces the widest columns, except the last, until a line has at most `width` characters. */
function fitWidths(columns: readonly Column[], width: number): void {
  for (let excess = totalWidth(columns) - width; excess > 0; excess--) {
    const cuttable = columns.slice(0, -1).filter((each) => each.width > each.minWidth)
    const [widest] = cuttable.sort((a, b) => b.width - a.width)
    if (widest === undefined) return
    widest.width -= 1
  }
}

function fitCell(cell: string, width: number): string {
  const length = lengthOf(cell)
  if (length <= width) return cell + ' '.repeat(width - length)
  return `${Array.from(cell)
    .slice(0, width - 1)
    .join('')}…`
}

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
