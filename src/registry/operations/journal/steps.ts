import type { NodeId } from '../../../core/frame.ts'
import { entrySizeOf } from '../../../core/heap-size.ts'
import type { DownReason, Suspicion, SuspicionReason } from '../../../tracker/types.ts'
import type { ServiceEntry } from '../../definition/instance.ts'
import type { DegradedReason } from '../../api/events.ts'
import type { Lever, LeverEndReason } from '../../api/levers.ts'
import type { Cause } from '../../observers/announcer.ts'
import type { ServiceChange } from '../../state/service-changes.ts'
import type { Sized } from './bounded-log.ts'

/** When something happened. */
export interface Stamp extends Sized {
  /** Rises with each step and each verdict. It orders them also when the wall clock jumps. */
  readonly order: number
  /** Ms since the epoch. */
  readonly at: number
  readonly revision: number
}

/** A node in one of its lives, with the name that it had. */
interface Subject {
  readonly node: NodeId
  readonly nodeName: string
  readonly incarnation: number
}

/** Instances of one node changed. `changes` is the list that the index has applied, not a copy. */
export interface ServicesStep extends Stamp, Omit<Subject, 'incarnation'>, Cause {
  readonly kind: 'services'
  readonly changes: readonly ServiceChange[]
}

/** Lookups began or ended to prefer other nodes. */
interface SuspicionStep extends Stamp {
  readonly kind: 'suspicion'
  readonly node: NodeId
  readonly before: Suspicion | undefined
}

/** The instances of a silent node can no longer be returned as stale ones. */
interface StaleEndStep extends Stamp {
  readonly kind: 'stale_ended'
  readonly node: NodeId
}

/** The option `authorize` or a lever changed an instance of a silent node, or dropped it. */
interface StaleReplacementStep extends Stamp {
  readonly kind: 'stale_replaced'
  readonly entry: ServiceEntry
  readonly by: ServiceEntry | undefined
}

/** This process began or ended to avoid an instance. */
export interface OutlierStep extends Stamp, Subject {
  readonly kind: 'outlier' | 'outlier_ended'
  readonly service: string
  readonly instance: string
}

/** An isolation or a freeze of this node began or ended. */
export interface DegradedStep extends Stamp, Subject {
  readonly kind: 'degraded' | 'restored'
  readonly reason: DegradedReason
}

/** A change of what lookups depend on. The present and the steps together give every past state. */
export type Step =
  | ServicesStep
  | SuspicionStep
  | StaleEndStep
  | StaleReplacementStep
  | OutlierStep
  | DegradedStep

/** The events of the tracker that judge a node. */
export const VERDICT_EVENTS = [
  'node_up',
  'node_down',
  'node_dead',
  'node_purged',
  'node_suspected',
  'node_flapping',
  'node_recovered',
] as const

/** What the tracker decided about a node, and on which evidence. */
export interface NodeVerdict extends Stamp, Subject {
  readonly kind: (typeof VERDICT_EVENTS)[number]
  readonly reason: DownReason | SuspicionReason | undefined
  readonly silentMs: number
}

/** A lever came into force or ended. The subject is the node that did it. */
export interface LeverNote extends Stamp, Subject {
  readonly kind: 'lever_pulled' | 'lever_ended'
  readonly lever: Lever
  /** Why it ended. */
  readonly reason: LeverEndReason | undefined
}

/** A decision that explains steps. Lookups do not depend on it. */
export type Note = NodeVerdict | LeverNote

/** A step or a verdict with its numbers, a node id and a name, bytes. */
export const STEP_BYTES = 400
/** A change and its place in the list, bytes. */
const CHANGE_BYTES = 56
/** The reason of one removal, bytes. */
const REASON_BYTES = 128

/**
 * Estimates the memory that a step of services keeps alive, bytes. It stops counting above `maxBytes`.
 *
 * An entry counts in the step that removes or replaces it. Until then the replica holds it anyway. Older steps are
 * dropped first, so no step holds an entry that has stopped counting.
 */
export function sizeOfChanges(
  changes: readonly ServiceChange[],
  { reasons }: Cause,
  maxBytes: number,
): number {
  let bytes = STEP_BYTES + changes.length * CHANGE_BYTES + (reasons?.size ?? 0) * REASON_BYTES
  for (const change of changes) {
    if (bytes > maxBytes) break
    if (change.kind === 'changed') bytes += entrySizeOf(change.previous)
    else if (change.kind === 'down') bytes += entrySizeOf(change.entry)
    // No change tells when a rejected entry goes.
    else if (change.kind === 'rejected') bytes += entrySizeOf(change.entry) + change.fault.length
  }
  return bytes
}
