import type { NodeId } from '../../../core/frame.ts'
import { entrySizeOf } from '../../../core/heap-size.ts'
import type { DownReason, SuspicionReason } from '../../../tracker/types.ts'
import type { LossRun } from '../../../tracker/views/loss-runs.ts'
import type { Lever, LeverEndReason } from '../../api/levers.ts'
import type { Sized } from './bounded-log.ts'
import type * as core from '../../state/steps.ts'
import type { StaleStep } from '../../state/stale-instances.ts'

/** When something happened. */
export interface Header extends Sized {
  /** Rises with each step and each verdict. It orders them also when the wall clock jumps. */
  readonly order: number
  /** Ms since the epoch. */
  readonly at: number
  /** The same moment on the monotonic clock, ms. */
  readonly now: number
  readonly revision: number
}

/** A node in one of its lives, with the name that it had. */
interface Subject {
  readonly node: NodeId
  readonly nodeName: string
  readonly incarnation: number
}

/** `changes` is the list that the index has applied, not a copy. */
export type ServicesStep = core.ServicesStep & Header & Pick<Subject, 'nodeName'>
export interface OutlierStep extends core.OutlierStep, Header, Subject {
  /** For `outlier_ended`: why the instance does not get its calls back. */
  readonly reason: 'gone' | 'suspected' | undefined
}
export type DegradedStep = core.DegradedStep & Header & Subject

/** A step of the index, as the journal keeps it. The present and the steps together give every past state. */
export type Step =
  | ServicesStep
  | OutlierStep
  | DegradedStep
  | (Extract<core.Step, { readonly kind: 'suspicion' | 'host' | 'stale' }> & Header)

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
export interface NodeVerdict extends Header, Subject {
  readonly kind: (typeof VERDICT_EVENTS)[number]
  readonly reason: DownReason | SuspicionReason | undefined
  readonly silentMs: number
}

/** A lever came into force or ended. The subject is the node that did it. */
export interface LeverNote extends Header, Subject {
  readonly kind: 'lever_pulled' | 'lever_ended'
  readonly lever: Lever
  /** Why it ended. */
  readonly reason: LeverEndReason | undefined
}

/** A probe of this process fails. The error is left out, because it may hold a password, and the HTTP API serves the journal. */
export interface ProbeNote extends Header, Subject {
  readonly kind: 'probe_failed'
  readonly service: string
  readonly version: string
  readonly instance: string
  readonly probe: string
  readonly reason: string
}

/** Messages were lost. The run still grows for a while. */
export interface LossNote extends Header, Subject {
  readonly kind: 'loss'
  readonly run: LossRun
  /** The name of this node. */
  readonly who: string
}

/** A decision that explains steps. Lookups do not depend on it. */
export type Note = NodeVerdict | LeverNote | ProbeNote | LossNote

/** A step or a verdict with its numbers, a node id and a name, bytes. */
export const STEP_BYTES = 400
/** A change and its place in the list, bytes. */
const CHANGE_BYTES = 56
/** What one instance had lost, with its id, bytes. */
const LOSS_BYTES = 400
/** The reason of one removal, bytes. */
const REASON_BYTES = 128

/**
 * Estimates the memory that a step of services keeps alive, bytes. It stops counting above `maxBytes`.
 *
 * An entry counts in the step that removes or replaces it. Until then the replica holds it anyway. Older steps are
 * dropped first, so no step holds an entry that has stopped counting.
 */
export function sizeOfChanges({ changes, reasons }: core.ServicesStep, maxBytes: number): number {
  let bytes = STEP_BYTES + changes.length * CHANGE_BYTES + (reasons?.size ?? 0) * REASON_BYTES
  for (const change of changes) {
    if (bytes > maxBytes) break
    if (change.kind === 'changed') bytes += entrySizeOf(change.previous)
    else if (change.kind === 'down') bytes += entrySizeOf(change.entry)
    // The removal of a rejected entry causes no change in which it could count. So it counts here, in the step that
    // rejects it.
    else if (change.kind === 'rejected') bytes += entrySizeOf(change.entry) + change.fault.length
  }
  return bytes
}

/**
 * The same for a step of the stale instances. Its entries count again here, because the step in which their node fell
 * silent may be dropped long before this one.
 */
export function sizeOfStale({ hidden, lostAbilities, replaced }: StaleStep, maxBytes: number): number {
  let bytes = 2 * STEP_BYTES + lostAbilities.size * LOSS_BYTES
  for (const before of hidden.values()) bytes += (before?.entries.length ?? 0) * CHANGE_BYTES
  for (const entry of replaced) {
    if (bytes > maxBytes) break
    bytes += entrySizeOf(entry)
  }
  return bytes
}
