import { MAX_SYNC_MS } from '../../core/knowledge/state.ts'
import type { SeedDiagnostics, TrackerDiagnostics } from '../diagnostics/diagnostics.ts'

/** Seeds that a warning lists: enough to show why the join fails, and few enough for one line. */
const MAX_SEEDS = 3

export const FIRST_SYNC_ADVICE =
  'If this goes on, check the speed and the MTU of the link, and the load of both nodes'

/** Describes the unfinished first sync of a node that has `count` neighbours, but knows no other node yet. Undefined if `count` is 0. */
export function describeUnfinishedSync(
  count: number,
  { traffic, syncFailures }: TrackerDiagnostics,
): string | undefined {
  if (count === 0) return undefined
  const failure = syncFailures.at(-1)
  const seen = `${traffic.sync.received.bytes} bytes received${failure === undefined ? '' : `, last failure: ${failure.message}`}`
  return `it is connected to ${count === 1 ? '1 node' : `${count} nodes`}, but no sync has finished (${seen})`
}

export function describeMissingEntries({ nodes }: TrackerDiagnostics): string {
  const count = nodes.filter(({ status }) => status === 'joining').length
  return count === 0
    ? 'its first syncs have not finished'
    : `the entries of ${count} of ${nodes.length} nodes have not arrived`
}

export const describeLateSync = (diagnostics: TrackerDiagnostics): string =>
  `this node stops waiting for its first sync after ${MAX_SYNC_MS / 1_000} s, so it may miss services and other entries: ${describeMissingEntries(diagnostics)}. ${FIRST_SYNC_ADVICE}`

export function describeSeeds(seeds: readonly SeedDiagnostics[]): string {
  const more = seeds.length > MAX_SEEDS ? `; and ${seeds.length - MAX_SEEDS} more` : ''
  return `${seeds.slice(0, MAX_SEEDS).map(describeSeed).join('; ')}${more}`
}

/** Why a seed has not led to another node. */
export const describeSeed = ({ where, own, lastFailure }: SeedDiagnostics): string =>
  `${where}: ${own ? 'the address of this node' : (lastFailure ?? 'no node of this cluster has answered')}`
