import { incidentDrill } from '../incident.ts'
import { diskFull, flappingNode, secretOrIdentity } from './machines.ts'
import { splitBrain, zoneUnreachable } from './network.ts'
import { badRollout, drainingStuck, probesFailing, zeroEndpoints } from './services.ts'

/** The drills of the runbooks, by the name of the page. */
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
      ['flapping-node', flappingNode],
    ] as const
  ).map(([name, play, periods]) => [name, incidentDrill(name, play, periods)]),
)
