import type { Membership } from '../../core/membership.ts'
import type { TrafficCounter } from '../traffic-counter.ts'
import type { BeatRequests } from '../gossip/beat-requests.ts'
import type { Members } from '../membership/members.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Report } from '../types.ts'
import { Hints } from './hints.ts'
import { LostNodes } from './lost-nodes.ts'
import { Prober } from './prober.ts'
import type { RollCall } from './roll-call.ts'
import type { SuspicionReporter } from '../membership/suspicion-reporter.ts'

/**
 * The parts that find nodes that no longer answer. `Prober` probes neighbours over their connections. `LostNodes` dials nodes whose
 * connection was lost, and nodes about which a hint arrived. Both report to `Members` and
 * `SuspicionReporter`, and tell other nodes by `Hints`.
 */
export interface Detectors {
  readonly prober: Prober
  readonly hints: Hints
  readonly lostNodes: LostNodes
}

export function connectDetectors(
  options: ResolvedTrackerOptions,
  membership: Membership,
  members: Members,
  suspicions: SuspicionReporter,
  rollCall: RollCall,
  beatRequests: BeatRequests,
  traffic: TrafficCounter,
  report: Report,
): Detectors {
  const prober: Prober = new Prober(options, {
    alive: (peer) => suspicions.touch(peer),
    answersOthers: (peer) => suspicions.clear(peer),
    late: (peer) => {
      if (!hints.areAsksFrequent) hints.ask(peer)
    },
    lastProbe: (peer, askedAt) => {
      if (suspicions.wouldSuspect(peer, askedAt)) hints.ask(peer, options.clock.now() - askedAt)
    },
    unanswered: (peer, askedAt) => {
      if (suspicions.suspect(peer, 'unanswered', askedAt)) hints.suspected(peer)
    },
    missed: (peer, withOthers) => {
      if (rollCall.isOverdue(peer, withOthers)) hints.suspected(peer)
    },
    hangUp: (peer) => lostNodes.hangUp(peer),
    report,
  })
  const hints: Hints = new Hints(options, membership, rollCall, traffic)
  const lostNodes: LostNodes = new LostNodes(
    options,
    membership,
    members.dials,
    suspicions,
    prober,
    hints,
    beatRequests,
  )
  return { prober, hints, lostNodes }
}
