import type { ViewedLever } from '../../registry/operations/doctor/types.ts'
import { describeLever, viewOfLever } from '../../registry/api/describe-lever.ts'
import type { Lever } from '../../registry/api/levers.ts'
import { printable, printTable, type Columns } from './table.ts'

/** A lever as a table shows it. Of a lever that acts only on another node, no more is known. */
export type LeverRow = ViewedLever & Pick<Lever, 'scope' | 'by'>

const LEVER: Columns<LeverRow> = {
  id: ({ id }) => id,
  scope: ({ scope }) => scope,
  by: ({ by }) => by.name || by.id,
  left: ({ leftMs }) => printLeft(leftMs),
  reason: ({ reason }) => reason,
  effect: ({ effect }) => effect,
}

export const toLeverRow = (lever: Lever): LeverRow => ({
  ...viewOfLever(lever),
  scope: lever.scope,
  by: lever.by,
})

export const printLeverRows = (rows: readonly LeverRow[], width: number): string =>
  rows.length === 0 ? '(no levers)' : printTable(rows, LEVER, width)

/** Formats levers as a table. */
export const printLevers = (levers: readonly Lever[], width: number): string =>
  printLeverRows(levers.map(toLeverRow), width)

/** The warning for a lever that acts on nothing. It stays in force for instances that appear later. */
export const printIdle = (lever: Lever): string =>
  printable(`the lever ${lever.id} is in force, but matches no instance now: ${describeLever(lever)}`)

function printLeft(ms: number): string {
  const seconds = Math.ceil(ms / 1_000)
  if (seconds < 120) return `${seconds} s`
  const minutes = Math.round(seconds / 60)
  return minutes < 120 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}
