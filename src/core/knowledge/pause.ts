import { MAX_WAIT_MS } from './state.ts'
import type { Effect, Knowledge, Outcome, Pause, Surroundings, Synced } from './state.ts'

/** A tick that is late by no more than this is no pause, because that often happens in a busy process, ms. */
export const MIN_PAUSE_MS = 1_000
/** A connection may have died during the pause. So another neighbour is asked after this time, ms. */
const ASK_AGAIN_MS = 250

/** A late tick shows that the process was paused. A pause in which the monotonic clock stands still is not noticed here. */
export function afterLateTick(known: Knowledge, lateMs: number, { limits }: Surroundings): Knowledge {
  const { now: endedAt, pause: last } = known
  const isLong = lateMs >= limits.downPeriodMs / 2
  const longPauses = known.longPauses + Number(isLong)
  if (lateMs <= Math.max(MIN_PAUSE_MS, limits.broadcastPeriodMs)) return { ...known, longPauses }
  // A process that blocks again and again never catches up, because each block starts a new pause. So a short pause inherits `long` only
  // until a sync has followed the long one. Otherwise the effects of the long pause would never end.
  const inherited = last?.long?.hasSynced === false ? last.long : undefined
  const long = isLong ? { endedAt, hasSynced: false } : inherited
  const pause = { endedAt, long, stalePeers: new Set([]), hasFreshPeer: false, asks: 0, askedAt: -Infinity }
  return { ...known, pause, pauses: known.pauses + 1, longPauses }
}

export function pauseAfterSync(pause: Pause, { peer, startedAt, says }: Synced): Pause {
  const long = pause.long && startedAt >= pause.long.endedAt ? { ...pause.long, hasSynced: true } : pause.long
  if (startedAt < pause.endedAt) return { ...pause, long }
  if (says.isBehind !== true) return { ...pause, long, hasFreshPeer: true }
  return { ...pause, long, stalePeers: new Set([...pause.stalePeers, peer]) }
}

/** When to ask for the next sync. The wait doubles with each neighbour that does not answer. */
export const askAt = ({ askedAt, asks, stalePeers }: Pause): number =>
  askedAt + ASK_AGAIN_MS * 2 ** Math.max(0, asks - stalePeers.size - 1)

/** After a pause, a node is behind until it has synced with a peer that is not behind itself. */
export function catchUp(known: Knowledge, around: Surroundings, effects: Effect[]): Knowledge {
  const { pause, now } = known
  if (pause === undefined) return known
  const caughtUp = outcomeOf(pause, now - pause.endedAt, around)
  if (caughtUp !== undefined) return { ...known, pause: undefined, caughtUp }
  if (isSynced(pause, around) || now < askAt(pause) || around.neighbours().length === 0) return known
  effects.push({ do: 'sync', stalePeers: pause.stalePeers })
  return { ...known, pause: { ...pause, asks: pause.asks + 1, askedAt: now } }
}

/** If all nodes were paused, as on a laptop that slept, every peer is behind too. A sync with each of them is then enough. */
function isSynced({ hasFreshPeer, stalePeers }: Pause, around: Surroundings): boolean {
  const areAllStale = around.members().every(({ node, status }) => status !== 'up' || stalePeers.has(node))
  return !around.isFetching() && (hasFreshPeer || (stalePeers.size > 0 && areAllStale))
}

function outcomeOf(pause: Pause, elapsedMs: number, around: Surroundings): Outcome | undefined {
  const [members, hasSynced] = [around.members(), isSynced(pause, around)]
  const isNoneUp = members.every(({ status }) => status !== 'up')
  // Also wait for nodes that are about to come up. For example, one that replaces another is shown only after a dial to the old one.
  const isOneComing = members.some(({ life }) => life.is === 'joining' || life.is === 'returning')
  if (hasSynced ? !isOneComing : isNoneUp && around.seeds().every(({ isOwn }) => isOwn)) return 'proven'
  const hasReachedOne = hasSynced || (pause.stalePeers.size > 0 && !around.isFetching())
  // A node that reaches no peer stays behind for a down period. By then its members go down, and it counts as cut off instead.
  const limitMs = hasReachedOne || isNoneUp ? MAX_WAIT_MS : Math.max(MAX_WAIT_MS, around.limits.downPeriodMs)
  return elapsedMs >= limitMs ? 'timed-out' : undefined
}
