import type { NodeId } from '../frame.ts'
import { MAX_SYNC_MS, MAX_WAIT_MS } from './state.ts'
import type { Effect, Knowledge, Start, Surroundings, Syncing } from './state.ts'

/** Updates the fields that say what the dials to the seeds and the saved peers have found. */
export function withLeads(known: Knowledge, around: Surroundings): Knowledge {
  const [seeds, hasMembers] = [around.seeds(), around.members().length > 0]
  const others = seeds.filter(({ isOwn }) => !isOwn)
  const isOpen = around.hasUntriedPeers() || others.some(({ lastFailure }) => lastFailure === undefined)
  const leads = isOpen ? 'open' : hasMembers || around.isDialling() ? 'failed' : 'none'
  const hasNeighbours = around.neighbours().length > 0
  const isSeed = seeds.some(({ isOwn, found }) => isOwn || found === 'self')
  const isSearching = known.firstSyncAt === undefined && !hasNeighbours
  const newForMs = around.hasRandomPort ? 0 : MAX_WAIT_MS
  return {
    ...known,
    leads,
    hasNeighbours,
    hasSeeds: others.length > 0,
    isSeed,
    isUnanswered: !hasMembers && !hasNeighbours && others.every(({ found }) => found !== undefined),
    wereSeedsDown: known.wereSeedsDown || (isSearching && leads === 'failed'),
    // A seed, or a node with nobody to dial, may have restarted while its cluster lives on. The others get some time to find it again. Any
    // other node learns `newUntil` from a sync, because nobody looks for it.
    newUntil: known.newUntil ?? (isSeed || leads === 'none' ? known.startedAt + newForMs : undefined),
  }
}

export function nextStart(known: Knowledge, around: Surroundings, effects: Effect[]): Start {
  let { start } = known
  if (start.is === 'searching' && around.members().some(({ status }) => status === 'up'))
    start = { is: 'syncing', since: known.now, how: 'proven' }
  if (start.is === 'searching' && known.leads === 'none') return { is: 'alone' }
  if (start.is === 'alone' && around.members().length > 0) return { is: 'informed', how: 'proven' }
  if (start.is !== 'syncing') return start
  start = withAwaited(start, known, around)
  const isLate = start.awaited?.size !== 0
  if (isLate && known.now < start.since + MAX_SYNC_MS) return start
  if (isLate) effects.push({ do: 'warn' })
  // The seeds that accept this node are counted after the sync, because those that are members by then need not be asked.
  if (around.countsSeeds) effects.push({ do: 'countSeeds' })
  return { is: around.countsSeeds ? 'counting' : 'informed', how: isLate ? 'timed-out' : start.how }
}

/** Updates the nodes whose entries the start waits for. The set only shrinks, so nodes that join later do not prolong the wait. */
function withAwaited(start: Syncing, known: Knowledge, around: Surroundings): Syncing {
  let { how } = start
  if (start.awaited === undefined && mayLearnMore(known, around)) {
    if (known.now < (known.firstSyncAt ?? Infinity) + MAX_WAIT_MS) return start
    how = 'timed-out'
  }
  const awaited = new Map<NodeId, number>()
  for (const { node, life, doubt } of around.members()) {
    const until = start.awaited === undefined ? Infinity : start.awaited.get(node)
    if (until === undefined || life.is !== 'joining' || around.exceedsLimit(node)) continue
    if (around.lacksWritesOf(node)) awaited.set(node, until)
    else if (known.now >= until) how = 'timed-out'
    // A node that nobody has heard lately is probably dead, so it is not awaited. But if a peer was paused, all nodes look silent in its
    // reports, so they are awaited after all.
    else if (doubt.tooSilentAt === undefined || around.hasMetPausedPeer())
      awaited.set(node, Math.min(until, known.now + MAX_WAIT_MS))
  }
  return { ...start, how, awaited }
}

/**
 * Whether further syncs may name more nodes. The first peer to answer may have just started too, and know nobody. The other seeds and
 * neighbours then get some seconds to answer.
 */
const mayLearnMore = (known: Knowledge, around: Surroundings): boolean =>
  known.firstSyncAt === undefined
    ? known.hasNeighbours
    : !known.hasInformedPeer &&
      (around.isFetching() ||
        !around.neighbours().every(around.hasHeadsOf) ||
        around.seeds().some(({ isPending }) => isPending === true))
