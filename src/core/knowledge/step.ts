import { awaitsFirstSync } from './needs.ts'
import { afterLateTick, askAt, catchUp, pauseAfterSync } from './pause.ts'
import { nextStart, withLeads } from './start.ts'
import { ALONE_MS, MAX_SYNC_MS, MAX_WAIT_MS } from './state.ts'
import type { Effect, Event, Knowledge, Surroundings, Synced } from './state.ts'

export const firstKnowledge = (now: number): Knowledge => ({
  ...{
    startedAt: now,
    now,
    life: 'open',
    start: { is: 'searching' },
    isCutOff: false,
    wholeSince: undefined,
  },
  ...{ leads: 'open', hasNeighbours: false, hasSeeds: false, isSeed: false, isUnanswered: false },
  ...{ wereSeedsDown: false, firstSyncAt: undefined, hasInformedPeer: false, newUntil: undefined },
  ...{ pause: undefined, caughtUp: 'proven', pauses: 0, longPauses: 0 },
})

/** Whether the seeds and the members no longer matter for the start. */
export const hasStarted = ({ start, firstSyncAt }: Knowledge): boolean =>
  start.is === 'informed' && firstSyncAt !== undefined

/** The only place in which the knowledge of a node changes. It has no clock, socket or promise. */
export function step(
  was: Knowledge,
  event: Event,
  now: number,
  around: Surroundings,
): { readonly next: Knowledge; readonly effects: readonly Effect[] } {
  const effects: Effect[] = []
  if (was.life === 'stopped') return { next: was, effects }
  if (event.is === 'stopped') return { next: { ...was, life: 'stopped', pause: undefined }, effects }
  let next: Knowledge = { ...was, now, isCutOff: around.isCutOff() }
  if (event.is === 'closing') next = { ...next, life: 'closing' }
  else if (event.is === 'late') next = afterLateTick(next, event.lateMs, around)
  else if (event.is === 'synced') next = afterSync(next, event, around)
  else if (event.is === 'accepted' && next.start.is === 'counting')
    next = { ...next, start: { ...next.start, is: 'informed' } }
  if (!hasStarted(next)) next = withLeads(next, around)
  next = catchUp({ ...next, start: nextStart(next, around, effects) }, around, effects)
  // A node that had nobody to join has missed nothing when the first other node joins it.
  const isJoining = awaitsFirstSync(next) && (next.hasSeeds || next.wholeSince === undefined)
  const hasGap = next.isCutOff || around.isFull() || isJoining
  return { next: { ...next, wholeSince: hasGap ? undefined : (next.wholeSince ?? now) }, effects }
}

function afterSync(known: Knowledge, event: Synced, around: Surroundings): Knowledge {
  const { now, firstSyncAt } = known
  const { hasJoined = false, newForMs = 0 } = event.says
  const pause = known.pause && pauseAfterSync(known.pause, event)
  const hasInformedPeer = known.hasInformedPeer || (firstSyncAt === undefined && hasJoined)
  // A peer that has never joined may be old, but it brings no other node. So it does not shorten the wait for them.
  const offered = now + Math.min(newForMs, MAX_WAIT_MS)
  const newUntil = Math.min(known.newUntil ?? offered, hasJoined ? offered : Infinity)
  const complete = { firstSyncAt: firstSyncAt ?? now, newUntil }
  return { ...known, pause, hasInformedPeer, ...(!around.isFetching() && complete) }
}

/** The times at which `step` or a need may give another result without any event. Some may be past. */
export function deadlinesOf(known: Knowledge, { limits }: Surroundings): number[] {
  const { start, startedAt, pause, firstSyncAt = Infinity, newUntil = Infinity } = known
  const times = [newUntil]
  if (!hasStarted(known)) times.push(startedAt + MAX_WAIT_MS, startedAt + ALONE_MS, startedAt + MAX_SYNC_MS)
  if (start.is === 'syncing')
    times.push(start.since + MAX_SYNC_MS, firstSyncAt + MAX_WAIT_MS, ...(start.awaited?.values() ?? []))
  if (pause) times.push(askAt(pause), pause.endedAt + MAX_WAIT_MS, pause.endedAt + limits.downPeriodMs)
  return known.life === 'stopped' ? [] : times
}
