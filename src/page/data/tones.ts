import type { ServiceDownReason } from '../../registry/api/events.ts'
import type { Tone } from './format.ts'

/** A planned end is no fault. A silent node may hang or be cut off, and can come back. All other ends are final faults. */
const ENDS: ReadonlyMap<string, Tone> = new Map<string, Tone>(
  Object.entries({
    unregistered: 'neutral',
    drained: 'neutral',
    left: 'neutral',
    replaced: 'neutral',
    silent: 'warn',
    refused: 'bad',
    disallowed: 'bad',
    expired: 'bad',
    unhealthy: 'bad',
    invalid: 'bad',
    unauthorized: 'bad',
  } satisfies Record<ServiceDownReason, Tone>),
)

/** The colour of a node or an instance that went for this reason. An unknown reason counts as a fault. */
export const toneOfEnd = (reason: string | undefined): Tone => ENDS.get(reason ?? '') ?? 'bad'

const END_EVENTS: ReadonlySet<string> = new Set(['service_down', 'node_down', 'node_dead'])

const EVENTS: ReadonlyMap<string, Tone> = new Map<string, Tone>([
  ['service_up', 'good'],
  ['service_stale', 'bad'],
  ['service_rejected', 'warn'],
  ['outlier', 'warn'],
  ['node_up', 'good'],
  ['node_recovered', 'good'],
  ['node_suspected', 'warn'],
  ['node_flapping', 'warn'],
  ['name_conflict', 'warn'],
  ['rejected', 'warn'],
  ['problem', 'warn'],
  ['degraded', 'warn'],
  ['isolated', 'warn'],
  ['messages_dropped', 'bad'],
  ['messages_lost', 'bad'],
  ['restored', 'good'],
  ['isolation_ended', 'good'],
])

/** The colour of an event, or of a record of the journal. */
export const toneOfEvent = (name: string, reason: string | undefined): Tone =>
  END_EVENTS.has(name) ? toneOfEnd(reason) : (EVENTS.get(name) ?? 'neutral')
