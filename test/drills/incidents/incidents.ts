import { incidentDrill } from '../incident.ts'
import { CRASHES, diskFull, flappingNode, overload, secretOrIdentity } from './machines.ts'
import { lostMessages } from './messages.ts'
import { splitBrain, zoneUnreachable } from './network.ts'
import { badRollout, drainingStuck, probesFailing, zeroEndpoints } from './services.ts'

/** The drills of the runbooks, by the name of the page. `disk-full` leaves a process on another disk, so it is the last with the usual options. */
export const INCIDENTS = Object.fromEntries(
  (
    [
      ['zone-unreachable', zoneUnreachable],
      ['probes-failing', probesFailing],
      ['zero-endpoints', zeroEndpoints],
      ['draining-stuck', drainingStuck],
      ['secret-or-identity', secretOrIdentity],
      ['bad-rollout', badRollout],
      ['disk-full', diskFull],
      ['split-brain', splitBrain, { permdownPeriodMs: 6_000 }],
      // The finding lasts for 64 broadcast periods.
      ['overload', overload, { broadcastPeriodMs: 150, downPeriodMs: 12_000 }],
      // The member must stay up while it is behind.
      ['lost-messages', lostMessages, { downPeriodMs: 120_000, permdownPeriodMs: 240_000 }],
      ['flapping-node', flappingNode, { flapLimit: CRASHES - 1, flapWindowMs: 600_000 }],
    ] as const
  ).map(([name, play, periods]) => [name, incidentDrill(name, play, periods)]),
)
