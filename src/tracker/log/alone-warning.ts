import { ALONE_MS } from '../../core/knowledge/state.ts'
import { internalsOf } from '../internals.ts'
import type { LocalNode } from '../local-node.ts'
import type { Tracker } from '../tracker.ts'
import { describeSeeds, describeUnfinishedSync, FIRST_SYNC_ADVICE } from './join-progress.ts'
import type { Warning } from './repeated-warnings.ts'

/**
 * Warns when a node that was told to join stays alone, after its start or after it lost the others. Returns a function that stops the
 * checks.
 */
export function warnWhenAlone(
  { tracker, clock }: Pick<LocalNode, 'tracker' | 'clock'>,
  warn: (warning: Warning) => void,
): () => void {
  const isAlone = (): boolean => tracker.diagnostics().alone
  const text = (): string => {
    const unfinished = describeFirstSync(tracker)
    if (unfinished !== undefined) return `this node has not joined yet: ${unfinished}. ${FIRST_SYNC_ADVICE}`
    const reasons = describeSeeds(tracker.diagnostics().seeds)
    return `this node is alone, although it was told to join (${reasons}). If other nodes run, fix that failure, or check the option join`
  }
  const check = (): void => {
    if (isAlone()) warn({ kind: 'alone', where: '', text, goesOn: isAlone })
  }
  let timer = clock.setTimer(check, ALONE_MS)
  const wait = (): void => {
    timer.cancel()
    timer = clock.setTimer(check, ALONE_MS)
  }
  tracker.on('node_down', wait).on('node_purged', wait)
  return () => {
    timer.cancel()
    tracker.off('node_down', wait).off('node_purged', wait)
  }
}

/** Describes the unfinished first sync of a node that knows no other node yet. Undefined if it has no neighbour. */
export const describeFirstSync = (tracker: Tracker): string | undefined =>
  describeUnfinishedSync(internalsOf(tracker).views.neighbours().length, tracker.diagnostics())
