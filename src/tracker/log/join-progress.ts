import type { SeedDiagnostics, TrackerDiagnostics } from '../diagnostics/diagnostics.ts'

/** Processes that start together on a busy host need some seconds to find each other. */
export const ALONE_MS = 10_000
/** Enough to see the reason, and still one line. */
const MAX_SEEDS = 3

export const FIRST_SYNC_ADVICE =
  'If this goes on, check the speed and the MTU of the link, and the load of both nodes'

/** How far a node has come that has `count` neighbours, but knows no other node yet. */
export function describeUnfinishedSync(count: number, { traffic, syncFailures }: TrackerDiagnostics): string {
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

export function describeSeeds(seeds: readonly SeedDiagnostics[]): string {
  const more = seeds.length > MAX_SEEDS ? `; and ${seeds.length - MAX_SEEDS} more` : ''
  return `${seeds.slice(0, MAX_SEEDS).map(describeSeed).join('; ')}${more}`
}

/** Why a seed has not led to another node. */
export const describeSeed = ({ where, own, lastFailure }: SeedDiagnostics): string =>
  `${where}: ${own ? 'the address of this node' : (lastFailure ?? 'no node of this cluster has answered')}`
