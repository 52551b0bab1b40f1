import type { ComponentChildren, VNode } from 'preact'
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { usePage } from './page-context.ts'
import { Empty, TabIndex } from './parts.tsx'

/** All rows have this height, so the position of each is known without drawing it. */
const ROW_PX = 44
/** On a narrow screen, cells wrap, and a row has room for three lines. The style sheet has the same width. */
const NARROW_ROW_PX = 64
const NARROW = matchMedia('(max-width: 800px)')
/** The least height of the head, which covers a part of the rows. */
const HEAD_PX = 36
/** Rows drawn above and below those that are seen, once the user scrolls. Before that they would only slow the filter. */
const SPARE_ROWS = 2
const PAGE_ROWS = 10
/** A long table leaves this much of the window for its filter and for what is above that. */
const SURROUNDING_PX = 336
const MIN_HEIGHT_PX = 280

export interface Column<Row> {
  readonly title: string
  /** A track of a CSS grid, such as `2fr`. */
  readonly width: string
  /** The track on a narrow screen. Default: the column is hidden there. */
  readonly narrow?: string
  /** On a narrow screen, the cell is a second line of its row. For the last column that is shown there. */
  readonly isSecondLine?: boolean
  readonly cell: (row: Row) => ComponentChildren
  /** Default: the column cannot be sorted. */
  readonly compare?: (a: Row, b: Row) => number
}

export interface TableProps<Row> {
  readonly label: string
  readonly columns: readonly Column<Row>[]
  readonly rows: readonly Row[]
  readonly keyOf: (row: Row) => string
  /** Shown when there is no row. */
  readonly empty: ComponentChildren
  /** The result of `useSort`, by which the caller has sorted the rows. Default: no column is marked as sorting. */
  readonly sort?: string
  /** Key of a row that is marked. The table opens with this row in sight. */
  readonly selected?: string | undefined
}

/**
 * A table that draws only the rows that are seen. Tab reaches the links of one row, and the arrow keys choose that row.
 * That row is always drawn, so that scrolling does not take the focus away.
 */
export function Table<Row>({
  label,
  columns,
  rows,
  keyOf,
  empty,
  sort = '',
  selected,
}: TableProps<Row>): VNode {
  const { setParams } = usePage()
  const rowPx = NARROW.matches ? NARROW_ROW_PX : ROW_PX
  const [firstSeen, setFirstSeen] = useState<number>()
  const { element, current, hadFocus, ...handlers } = useCurrentRow(rows, keyOf)
  useLayoutEffect(() => {
    const at = selected === undefined ? 0 : rows.findIndex((row) => keyOf(row) === selected)
    if (at > SPARE_ROWS) element.current?.scrollTo({ top: (at - SPARE_ROWS) * rowPx })
  }, [])
  const maxHeight = Math.max(MIN_HEIGHT_PX, innerHeight - SURROUNDING_PX)
  const seenRows = Math.ceil((maxHeight - HEAD_PX) / rowPx)
  const spareRows = firstSeen === undefined ? 0 : SPARE_ROWS
  const top = Math.max(0, Math.min(firstSeen ?? 0, rows.length - seenRows))
  const from = Math.max(0, top - spareRows)
  const to = Math.min(rows.length, top + seenRows + spareRows)
  const positions = Array.from({ length: to - from }, (_, offset) => from + offset)
  if (current < from) positions.unshift(current)
  else if (current >= to && current < rows.length) positions.push(current)
  const slots = useSlots(
    positions.map((at) => keyOf(rows[at] as Row)),
    !hadFocus,
  )
  const drawn = positions.map((at) => {
    const row = rows[at] as Row
    const key = keyOf(row)
    return (
      <div
        key={slots.get(key)}
        role="row"
        aria-rowindex={at + 2}
        aria-current={key === selected || undefined}
        style={{ top: `${at * rowPx}px` }}
      >
        <Cells row={row} columns={columns} isCurrent={at === current} />
      </div>
    )
  })
  if (rows.length === 0) return <Empty>{empty}</Empty>
  const style = {
    maxHeight: `${maxHeight}px`,
    '--row': `${rowPx}px`,
    '--wide': columns.map(({ width }) => width).join(' '),
    '--narrow': columns.map(({ narrow = '' }) => narrow).join(' '),
  }
  return (
    <div
      ref={element}
      class="table"
      role="table"
      aria-label={label}
      aria-rowcount={rows.length + 1}
      style={style}
      onScroll={({ currentTarget }) => setFirstSeen(Math.floor(currentTarget.scrollTop / rowPx))}
    >
      <div role="row" class="head" aria-rowindex={1}>
        {columns.map((column) => (
          <Heading column={column} sort={sort} onSort={(next) => setParams({ sort: next })} />
        ))}
      </div>
      <div role="rowgroup" style={{ height: `${rows.length * rowPx}px` }} {...handlers}>
        {drawn}
      </div>
    </div>
  )
}

/** The cells of a row are made again only when the row changes. A cell that uses the `Page` follows that by itself. */
function Cells<Row>({
  row,
  columns,
  isCurrent,
}: Pick<TableProps<Row>, 'columns'> & { readonly row: Row; readonly isCurrent: boolean }): VNode {
  return useMemo(
    () => (
      <TabIndex.Provider value={isCurrent ? 0 : -1}>
        {columns.map((column) => (
          <div role="cell" class={classOf(column)}>
            {column.cell(row)}
          </div>
        ))}
      </TabIndex.Provider>
    ),
    [row, columns, isCurrent],
  )
}

/**
 * Gives each drawn row a number, which it keeps while it is drawn. A new row may take the number of one that is gone, and so its
 * elements. That makes a key in the filter faster.
 */
function useSlots(keys: readonly string[], mayReuse: boolean): ReadonlyMap<string, number> {
  const state = useRef({ slots: new Map<string, number>(), count: 0 }).current
  const before = state.slots
  const free = mayReuse ? [...before].flatMap(([key, slot]) => (keys.includes(key) ? [] : slot)) : []
  state.slots = new Map(keys.map((key) => [key, before.get(key) ?? free.shift() ?? state.count++]))
  return state.slots
}

const classOf = <Row,>({ narrow, isSecondLine }: Column<Row>): string | undefined =>
  isSecondLine ? 'second-line' : narrow === undefined ? 'wide-only' : undefined

/** The order that the user has chosen, or else that of the column with this title. */
export const useSort = (title: string): string => usePage().route.params['sort'] ?? title.toLowerCase()

/** `sort` is the title of a column in lower case. A `-` before it reverses the order. */
export function sorted<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  sort: string,
): readonly Row[] {
  const compare = columns.find(({ title }) => title.toLowerCase() === sort.replace(/^-/, ''))?.compare
  if (compare === undefined) return rows
  return rows.toSorted(sort.startsWith('-') ? (a, b) => compare(b, a) : compare)
}

function Heading<Row>({
  column,
  sort,
  onSort,
}: {
  readonly column: Column<Row>
  readonly sort: string
  readonly onSort: (sort: string) => void
}): VNode {
  const name = column.title.toLowerCase()
  const order = sort === name ? 'ascending' : sort === `-${name}` ? 'descending' : undefined
  return (
    <div role="columnheader" class={classOf(column)} aria-sort={order}>
      {column.compare === undefined ? (
        column.title
      ) : (
        <button type="button" onClick={() => onSort(sort === name ? `-${name}` : name)}>
          {column.title}
        </button>
      )}
    </div>
  )
}

const STEPS: ReadonlyMap<string, number> = new Map([
  ['ArrowDown', 1],
  ['ArrowUp', -1],
  ['PageDown', PAGE_ROWS],
  ['PageUp', -PAGE_ROWS],
  ['End', Infinity],
  ['Home', -Infinity],
])

/** The row that has the focus, or would get it. It keeps the focus when it moves. When it is gone, the next row gets it. */
function useCurrentRow<Row>(rows: readonly Row[], keyOf: (row: Row) => string) {
  const element = useRef<HTMLDivElement>(null)
  const [chosen, setChosen] = useState<{ readonly key: string; readonly at: number }>()
  const isMoving = useRef(false)
  const focused = document.activeElement
  const hadFocus = element.current?.lastElementChild?.contains(focused) === true
  const clamp = (at: number): number => Math.max(0, Math.min(at, rows.length - 1))
  const found = useMemo(
    () => (chosen ? rows.findIndex((row) => keyOf(row) === chosen.key) : 0),
    [rows, chosen],
  )
  const current = found >= 0 ? found : hadFocus ? clamp(chosen?.at ?? 0) : 0
  const choose = (at: number): void => {
    const row = rows[at]
    if (row !== undefined) setChosen({ key: keyOf(row), at })
  }
  useLayoutEffect(() => {
    const isLost = hadFocus && document.activeElement === document.body
    if (!isMoving.current && !isLost) return
    // The browser takes the focus from an element whose row moves.
    const link =
      !isMoving.current && focused?.isConnected === true
        ? (focused as HTMLElement)
        : element.current?.querySelector<HTMLElement>(`[aria-rowindex="${current + 2}"] a`)
    link?.focus({ preventScroll: true })
    if (isMoving.current) link?.closest('[role=row]')?.scrollIntoView({ block: 'nearest' })
    isMoving.current = false
  })
  return {
    element,
    current,
    hadFocus,
    onFocusIn({ target }: FocusEvent): void {
      choose(Number((target as HTMLElement).closest('[role=row]')?.ariaRowIndex) - 2)
    },
    onKeyDown(event: KeyboardEvent): void {
      const step = STEPS.get(event.key)
      if (step === undefined || event.altKey || event.ctrlKey || event.metaKey) return
      event.preventDefault()
      isMoving.current = true
      choose(clamp(current + step))
    },
  }
}
