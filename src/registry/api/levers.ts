import type { NodeId } from '../../core/frame.ts'

/** Where a lever acts. `cluster`: on every node that lists this node in `administrators`. `node`: only on this node. */
export type LeverScope = 'cluster' | 'node'

/** Fields of every lever. */
export interface LeverTerms {
  /** Why, for people. At most 256 bytes. */
  readonly reason: string
  /** The lever ends by itself after so many ms. At most 24 hours. */
  readonly forMs: number
  /** Default `cluster`. */
  readonly scope?: LeverScope | undefined
}

/** Nodes keep the services that they see now. See `registry.freeze`. */
export interface FreezeSpec extends LeverTerms {
  readonly kind: 'freeze'
}

/** A failing probe counts as passing. It still runs. The node that owns the instance applies this lever. */
export interface IgnoreProbeSpec extends LeverTerms {
  readonly kind: 'ignore-probe'
  readonly service: string
  /** `startup`, `liveness`, `readiness` or `capabilities.<name>`. Default: all probes. */
  readonly probe?: string | undefined
}

/** Instances are `unready`, whatever their owner says. They must match all given fields, and at least one is needed. */
export interface OutOfServiceSpec extends LeverTerms {
  readonly kind: 'out-of-service'
  readonly service?: string | undefined
  /** Id of an instance. */
  readonly instance?: string | undefined
  /** Id or name of a node. */
  readonly node?: string | undefined
  /** One exact version. It needs `service`. */
  readonly version?: string | undefined
}

/** Adds a ready instance that no node has registered. Its `node` is `lever:<id>`. */
export interface AddInstanceSpec extends LeverTerms {
  readonly kind: 'add-instance'
  readonly service: string
  readonly version: string
  readonly address: string
  readonly zone?: string | undefined
}

/**
 * A version or a zone gets a fixed share of the lookups, even if a lookup prefers another zone. Give one of the two.
 *
 * A caller gives no share to instances that it avoids because its calls to them fail. Lookups are divided by zone first, and
 * then by version. Of two shifts of one version or zone, the newer one counts. Shares above 100 % in total are scaled down.
 */
export interface ShiftSpec extends LeverTerms {
  readonly kind: 'shift'
  /** Default: all services. */
  readonly service?: string | undefined
  /** One exact version. It needs `service`. */
  readonly version?: string | undefined
  readonly zone?: string | undefined
  /** From 0 to 100. With 0, lookups use these instances only if no other one matches. */
  readonly percent: number
}

/** Limits how fast instances become `unready`. The others stay `ready`, and so does the last one. */
export interface LimitRemovalSpec extends LeverTerms {
  readonly kind: 'limit-removal'
  readonly service: string
  /** Share of the instances that may become unready within one window, from 0 to 1. The count is rounded down. */
  readonly maxShare: number
  /** Length of the window, ms. From one second to 24 hours. */
  readonly windowMs: number
}

/** Describes a lever to pull. */
export type LeverSpec =
  | FreezeSpec
  | IgnoreProbeSpec
  | OutOfServiceSpec
  | AddInstanceSpec
  | ShiftSpec
  | LimitRemovalSpec

export type LeverKind = LeverSpec['kind']

/** The node that pulled or released a lever. Only its id is proven. */
export interface LeverAuthor {
  readonly id: NodeId
  readonly name: string
}

/** A lever in force, as this node sees it at one moment. Frozen plain data. */
export type Lever = LeverSpec & {
  /** The same on all nodes. */
  readonly id: string
  readonly scope: LeverScope
  readonly by: LeverAuthor
  /** When it was pulled, ms since the epoch, on the clock of the node that pulled it. */
  readonly at: number
  /** Time until it ends on this node, ms. */
  readonly leftMs: number
  /** When it ends on this node, ms since the epoch, on the clock of this node. */
  readonly until: number
}

/**
 * Why a lever ended:
 * - `expired`: its time is over
 * - `released`: somebody released it
 * - `disallowed`: the option `administrators` or `allow` no longer lists that node
 */
export type LeverEndReason = 'expired' | 'released' | 'disallowed'

/** A lever that acts on an instance. See `Instance.levers`. */
export interface LeverMark {
  readonly id: string
  readonly kind: LeverKind
  readonly reason: string
  /** For `shift`: the version or the zone of the instance gets this share of the lookups. */
  readonly shift?: { readonly of: 'version' | 'zone'; readonly percent: number }
}

/** The levers of a registry: temporary overrides for an incident. Each one ends by itself, but not when its author stops. */
export interface Levers {
  /**
   * Puts a lever in force. Inside a listener, it acts after the current event.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_CLOSED`, or `ROLLCALL_LIMIT_EXCEEDED` above 64 levers of this node.
   * Throws `ROLLCALL_LEVER_FORBIDDEN` for the scope `cluster`, unless the option `administrators` lists this node.
   */
  pull(spec: LeverSpec): Lever
  /**
   * Ends a lever before its time, and returns it. Every administrator can release the levers of the others, and those that only other
   * nodes obey, as after its restart. It learns of those soon after its start, and with each `registry.examine`.
   *
   * Throws `ROLLCALL_LEVER_UNKNOWN` or `ROLLCALL_CLOSED`. Throws `ROLLCALL_LEVER_FORBIDDEN` for a lever of another
   * node, unless the option `administrators` lists this node.
   */
  release(id: string): Lever
  /** The levers in force on this node, oldest first. */
  list(): readonly Lever[]
}
