import type { Ticker } from '../../base/time/ticker.ts'
import type { Effect, Surroundings } from '../../core/knowledge/state.ts'
import type { KnownNodes } from '../membership/known-nodes.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { PeerReports } from '../sync/peer-reports.ts'
import type { Syncer } from '../sync/syncer.ts'
import { NodeKnowledge } from './knowledge.ts'

interface KnowledgeParts {
  readonly known: KnownNodes
  readonly peerReports: PeerReports
  readonly syncer: Syncer
  readonly ticker: Ticker
  readonly isCutOff: () => boolean
  readonly warnOfLateSync: () => void
}

/** Connects the questions and the effects of `step` to the parts of a node. */
export function createKnowledge(options: ResolvedTrackerOptions, parts: KnowledgeParts): NodeKnowledge {
  const [{ transport, random }, { known, syncer, peerReports, ticker, isCutOff }] = [options, parts]
  const around: Surroundings = {
    limits: options,
    countsSeeds: transport.untilAccepted !== undefined,
    hasRandomPort: transport.hasRandomPort === true,
    seeds: () => transport.seeds?.() ?? [],
    hasUntriedPeers: () => transport.hasUntriedPeers?.() === true,
    isDialling: () =>
      (transport.dials?.() ?? []).some(({ where }) => transport.isSavedPeerGone?.(where) !== true),
    neighbours: () => transport.neighbours(),
    members: () => [...known.membership.all()],
    lacksWritesOf: (node) => known.isBehind(node),
    exceedsLimit: (node) => known.isRefused(node),
    hasHeadsOf: (peer) => peerReports.get(peer) !== undefined,
    isFetching: () => syncer.isFetching,
    hasMetPausedPeer: () => syncer.hasMetPausedPeer,
    isCutOff,
    isFull: () => known.holdings.isFull,
  }
  const run = (effect: Effect): void => {
    if (effect.do === 'sync') {
      const others = transport.neighbours().filter((peer) => !effect.stalePeers.has(peer))
      syncer.catchUp(
        effect.stalePeers.size > 0 ? others[Math.floor(random.next() * others.length)] : undefined,
      )
    } else if (effect.do === 'warn') parts.warnOfLateSync()
    else void transport.untilAccepted?.().then(() => knowledge.take({ is: 'accepted' }))
  }
  const knowledge = new NodeKnowledge(options, { around, ticker, run })
  return knowledge
}
