import { describeLever } from '../../registry/levers/describe.ts'
import type { Lever } from '../../registry/levers/types.ts'
import { printTable, withPrinter, type Columns } from './table.ts'

const LEVER: Columns<Lever> = {
  id: ({ id }) => id,
  scope: ({ scope }) => scope,
  by: ({ by }) => by.name || by.id,
  left: ({ leftMs }) => printLeft(leftMs),
  reason: ({ reason }) => reason,
  effect: describeLever,
}

/** Formats levers as a table. */
export const printLevers = (levers: readonly Lever[], width: number): string =>
  levers.length === 0 ? '(no levers)' : printTable(levers, LEVER, width)

/** Returns plain data that the console shows as a table. */
export const viewLevers = (levers: readonly Lever[], width: number): readonly Lever[] =>
  withPrinter(levers, () => printLevers(levers, width))

/** Returns plain data that the console shows as a table with one row. */
export const viewLever = (lever: Lever, width: number): Lever =>
  withPrinter(lever, () => printLevers([lever], width))

function printLeft(ms: number): string {
  const seconds = Math.ceil(ms / 1_000)
  if (seconds < 120) return `${seconds} s`
  const minutes = Math.round(seconds / 60)
  return minutes < 120 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}
