import type { LocalNode } from '../local-node.ts'
import { describeMissingEntries, describeSeeds, describeUnfinishedSync } from '../log/join-progress.ts'

/**
 * Why a node is not ready:
 * - `closed`: it is closed or closing. The route `/readyz` says so from the start of a shutdown
 * - `joining`: it tries to reach other nodes, or their entries have not all arrived yet, or too few nodes at its seeds accept it
 * - `isolated`: more than half of the known nodes fell silent together
 */
export type UnreadyReason = 'closed' | 'joining' | 'isolated'

/** Undefined: the node is ready. */
export function unreadyReasonOf({ knowledge }: Pick<LocalNode, 'knowledge'>): UnreadyReason | undefined {
  const { life, isCutOff } = knowledge.state
  if (knowledge.has('ready')) return undefined
  return life !== 'open' ? 'closed' : isCutOff ? 'isolated' : 'joining'
}

/** For people. Undefined unless the node is `joining`. */
export function whyNotJoined(local: Pick<LocalNode, 'knowledge' | 'tracker' | 'views'>): string | undefined {
  if (unreadyReasonOf(local) !== 'joining') return undefined
  const [{ start }, diagnostics] = [local.knowledge.state, local.tracker.diagnostics()]
  if (start.is === 'counting') return 'too few nodes at its seeds have accepted its cluster name and secret'
  if (start.is === 'syncing') return describeMissingEntries(diagnostics)
  const { seeds, dials } = diagnostics
  const tried = seeds.some(({ own }) => !own) ? seeds : dials.map((dial) => ({ ...dial, own: false }))
  const unfinished = describeUnfinishedSync(local.views.neighbours().length, diagnostics)
  return unfinished ?? (describeSeeds(tried) || 'no node in its state file has accepted it')
}

/**
 * Whether `wholeMs` has reached `ms`, and no node that is up may have writes that are missing here. A suspected node makes it false,
 * because a node that is cut off suspects the others before it knows that it is cut off. Cost: proportional to the number of nodes.
 */
export function isComplete(
  { knowledge, tracker }: Pick<LocalNode, 'knowledge' | 'tracker'>,
  ms: number,
): boolean {
  if (knowledge.wholeMs < ms) return false
  const { alone, nodes } = tracker.diagnostics()
  const up = nodes.filter(({ status }) => status === 'up')
  return (
    !alone && up.every(({ behind, suspicion }) => !behind && (suspicion === null || suspicion === 'flapping'))
  )
}
