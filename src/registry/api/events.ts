import type { NodeId } from '../../core/frame.ts'
import type { RollcallErrorCode } from '../../base/errors.ts'
import type { ProbeRun } from '../health/types.ts'
import type { DownReason } from '../../tracker/types.ts'
import type { Lever, LeverAuthor, LeverEndReason } from './levers.ts'
import type { Instance } from './types.ts'

/** Reasons that an owner can send with the removal of an instance. Any other removal is reported as `unregistered`. */
export const REMOVAL_REASONS = ['expired', 'drained', 'unhealthy'] as const

/**
 * Why an instance is gone.
 * - `unregistered`: its registration, or its monitor, ended
 * - `expired`: its lease was not renewed
 * - `drained`: it finished draining
 * - `unhealthy`: its liveness or startup probe failed
 * - `invalid`: its node replaced it with something that is not a valid service
 * - `unauthorized`: the option `authorize` refuses it now
 * - the others: its node went down (see `DownReason`)
 */
export type ServiceDownReason =
  | 'unregistered'
  | (typeof REMOVAL_REASONS)[number]
  | 'invalid'
  | 'unauthorized'
  | DownReason

/** Payload by event name. Per instance: one `service_up`, then any number of `service_changed`, then one `service_down`. */
export interface RegistryEvents {
  /** An instance appeared, in any state. */
  service_up: [event: { readonly instance: Instance }]
  /** An instance is gone. */
  service_down: [event: { readonly instance: Instance; readonly reason: ServiceDownReason }]
  /** The description or the state of an instance changed. */
  service_changed: [event: { readonly instance: Instance; readonly previous: Instance }]
  /**
   * A node published something that is not a valid service, or that the option `authorize` refuses. `code` tells which.
   * Emitted once for each refused write.
   */
  service_rejected: [event: RejectedService]
  /** This node applied a change. For an audit log. At most 1,000 a second: see `AuditEvent.omitted`. */
  audit: [event: AuditEvent]
  /** A startup or liveness probe failed, so an instance of this process was removed. Your supervisor should restart it. */
  service_unhealthy: [event: { readonly instance: Instance; readonly run: ProbeRun }]
  /** A health probe of an instance of this process has run. */
  service_probed: [event: { readonly instance: Instance; readonly run: ProbeRun }]
  /** Lookups or watches of this service with `stale: 'keep-last'` have started to return stale instances. Emitted once per episode. */
  service_stale: [event: { readonly name: string }]
  /** A lever came into force on this node. */
  lever_pulled: [event: { readonly lever: Lever }]
  /** A lever has ended on this node. `by` is the node that released it, or else the one that pulled it. */
  lever_ended: [event: { readonly lever: Lever; readonly reason: LeverEndReason; readonly by: LeverAuthor }]
  /** A node published a lever that is invalid or not confirmed, or the node is no administrator. The lever has no effect. */
  lever_rejected: [event: RejectedLever]
  /** From now on, everything this node knows may be old. Emitted per reason. */
  degraded: [event: { readonly reason: DegradedReason }]
  /** The reason no longer applies. After a freeze, the events of the changes that were held back follow. */
  restored: [event: { readonly reason: DegradedReason }]
}

/** The names of all registry events. */
export const REGISTRY_EVENTS = Object.keys({
  service_up: true,
  service_down: true,
  service_changed: true,
  service_rejected: true,
  audit: true,
  service_unhealthy: true,
  service_probed: true,
  service_stale: true,
  lever_pulled: true,
  lever_ended: true,
  lever_rejected: true,
  degraded: true,
  restored: true,
} satisfies Record<keyof RegistryEvents, true>) as (keyof RegistryEvents)[]

/**
 * `isolated`: more than half of the known nodes became silent at the same time. `frozen`: see `registry.freeze`. `behind`: this
 * process was suspended or blocked, and has not synced since. Or the writes of a living node have not arrived for `downPeriodMs`.
 */
export type DegradedReason = 'isolated' | 'frozen' | 'behind'

/**
 * What happened:
 * - `register`, `update`, `unregister`: an instance appeared, changed or is gone
 * - `reject`: an instance is hidden, because it is invalid or not authorized
 * - `authorize`: an instance appeared or changed because of `registry.reauthorize()` or `registry.reload()`
 * - `node_up`, `node_down`: a node came up or went down
 * - `lever_pull`, `lever_end`: a lever came into force or ended. These are never left out
 * - `lever_reject`: a lever of a peer is ignored
 * - `omit`: more events than the limit happened within one second
 */
export type AuditAction =
  | 'register'
  | 'update'
  | 'unregister'
  | 'reject'
  | 'authorize'
  | 'node_up'
  | 'node_down'
  | 'lever_pull'
  | 'lever_end'
  | 'lever_reject'
  | 'omit'

/** One change that this node applied. Frozen. */
export interface AuditEvent {
  /** Ms since the epoch, on the clock of this node. */
  readonly at: number
  readonly action: AuditAction
  /** The node that owns the instance, or that came up or went down, or that pulled or released the lever. For `omit`: this node. */
  readonly node: NodeId
  /** Name of the node; '' while it is not known yet. */
  readonly nodeName: string
  /** Name of the service. Undefined for actions about nodes. */
  readonly service: string | undefined
  readonly version: string | undefined
  /** Id of the instance. */
  readonly instance: string | undefined
  /**
   * Why the instance or the node is gone, or why the instance was rejected. Why a lever was pulled, or why it ended. It is
   * `lever` if a lever has changed the instance.
   */
  readonly reason: string | undefined
  /** For `omit`: how many events were left out. Otherwise 0. */
  readonly omitted: number
  /** Only for `lever_pull` and `lever_end`. It says what, why and until when. */
  readonly lever?: Lever
}

/** A lever of a peer that this node ignores. */
export interface RejectedLever {
  readonly node: NodeId
  readonly code: 'ROLLCALL_LEVER_FORBIDDEN' | 'ROLLCALL_LEVER_INVALID' | 'ROLLCALL_LEVER_UNCONFIRMED'
  readonly message: string
}

export interface RejectedService {
  readonly node: NodeId
  readonly name: string
  readonly code: RollcallErrorCode
  readonly message: string
}
