import type { NodeId } from '../../core/frame.ts'
import type { FunctionOf, Instance, InstanceState, MetadataOf } from './types.ts'

/**
 * Why a lookup found nothing. The first condition that no instance meets decides:
 * - `noservice`: no instance of this name on a node that is up
 * - `noversion`: no instance in a matching version
 * - `nofunction`: no matching instance has the requested function
 * - `noinstance`: no matching instance is on the requested node, in the requested state (default: ready), or has the
 *   requested capability and metadata. Or it is on another host, and has a loopback address
 */
export type LookupError = 'noservice' | 'noversion' | 'nofunction' | 'noinstance'

export interface LookupHit<Service = string> {
  readonly ok: true
  readonly service: Instance<Service>
  /** The instance no longer matches; it is returned because nothing else does. See `StaleOptions`. */
  readonly stale: boolean
  /** Everything this node knows may be old. See `registry.degraded`. */
  readonly degraded: boolean
}

export interface LookupMiss {
  readonly ok: false
  readonly error: LookupError
  /** The instance may exist all the same: this node is still joining, or all it knows may be old. See `registry.degraded`. */
  readonly degraded: boolean
}

/** The result of `lookup` and of a selector's `next`. Frozen and shared between calls. */
export type LookupResult<Service = string> = LookupHit<Service> | LookupMiss

/** Whether a requirement that names no pre-release matches one. `exclude` is npm's rule. */
export type PrereleasePolicy = 'include' | 'exclude'

/**
 * How lookups choose between the instances that remain:
 * - `round-robin`: one after the other
 * - `random`: at random
 * - `weighted`: in proportion to their weights, evenly spread
 * - `least-pending`: two at random, then the one with fewer calls of this process in flight (see `ServiceSelector.acquire`)
 * - `hash`: by a key of the caller, in proportion to the weights. A caller moves a key away from an instance that fails or is
 *   suspected, so use it for caches
 * - `owner`: like `hash`, but all nodes with the same list of instances agree, so use it for state. Failures, suspicions and
 *   retries move no key. It refuses `zone`, `minShare` and `stale: 'keep-last'`, and ignores the option `stale` of the
 *   registry. If the owner has a loopback address on another host, the lookup finds nothing. See `registry.owns`
 * - `first`: always the instance that this node has known longest, which puts all load on it
 */
export type Balance = 'round-robin' | 'random' | 'weighted' | 'least-pending' | 'hash' | 'owner' | 'first'

/** @internal */
export const BALANCES: readonly Balance[] = [
  'round-robin',
  'random',
  'weighted',
  'least-pending',
  'hash',
  'owner',
  'first',
]

/**
 * Which of the matching versions get calls:
 * - `highest`: only the highest one, as soon as it has `minShare` of the weight
 * - `all`: every one
 */
export type VersionPolicy = 'highest' | 'all'

/** A value that a filter of metadata can compare. */
export type MetadataValue = string | number | boolean | null

/**
 * Fields of the metadata, each with its accepted value or a list of accepted values.
 *
 * It compares only the top level of the metadata.
 */
export type MetadataFilter<Metadata = Readonly<Record<string, MetadataValue>>> = {
  readonly [Field in keyof Metadata]?:
    | Extract<Metadata[Field], MetadataValue>
    | readonly Extract<Metadata[Field], MetadataValue>[]
}

/** Conditions that an instance must meet. */
export interface FilterOptions<Service = string> {
  /** The instance is on this node, given by id or name. */
  readonly node?: string | undefined
  /** The instance lists this function, given as `name/arity`. */
  readonly function?: FunctionOf<Service> | undefined
  /** The instance is in this state. `'any'` accepts all. Default `ready`. */
  readonly state?: InstanceState | 'any' | undefined
  /** The instance has this capability in state `ready`. */
  readonly capability?: string | undefined
  /**
   * Each of these fields of the metadata has one of the given values, as in `{ region: ['eu', 'us'] }`. A single value
   * needs no list.
   */
  readonly metadata?: MetadataFilter<MetadataOf<Service>> | undefined
  /** Whether a requirement that names no pre-release matches one. Default: the option of the registry. */
  readonly prerelease?: PrereleasePolicy | undefined
}

/**
 * What a lookup returns when no instance matches:
 * - `fail-closed`: nothing
 * - `keep-last`: instances that matched less than `maxStaleMs` ago and may still work, flagged `stale`. These are instances whose
 *   nodes are silent, or that became unready. Never an instance that is known to be gone, or that is draining.
 */
export type StalePolicy = 'fail-closed' | 'keep-last'

/** What to return when no instance matches any longer. */
export interface StaleOptions {
  /** What to return when no instance matches. Default: the option of the registry. */
  readonly stale?: StalePolicy | undefined
  /**
   * With `keep-last`: how long an instance may be returned after it last matched, ms. Default: the option of the
   * registry.
   *
   * A higher value bridges longer outages, but sends calls to dead instances for longer.
   */
  readonly maxStaleMs?: number | undefined
}

export interface LookupOptions<Service = string> extends FilterOptions<Service>, StaleOptions {
  /**
   * Which of the matching versions get calls: `'highest'` or `'all'`. Default: `'all'` for `hash` and `owner` without
   * `minShare`, else `'highest'`.
   */
  readonly versions?: VersionPolicy | undefined
  /**
   * The highest version gets all calls only when it has at least this share of the weight of all matching instances, from 0 to 1.
   * Default: 0.5 for calls and `acquire`, and 0 for a plain lookup.
   *
   * Until then, all versions get calls. So a rolling upgrade moves the load as it moves the instances. If the option
   * `safeRollouts` of the registry is `true`, both defaults are 0.5. If it is `false`, both are 0.
   */
  readonly minShare?: number | undefined
  /**
   * Prefers instances in this zone.
   *
   * Falls back to all instances when the zone has fewer than `minZoneInstances`.
   */
  readonly zone?: string | undefined
  /**
   * If the zone has fewer instances than this, instances of all zones are used. Default 1.
   *
   * It is an absolute number, like the minimum cluster size of Envoy's zone-aware routing: changes in other zones do
   * not matter.
   */
  readonly minZoneInstances?: number | undefined
  /**
   * How instances share the calls: `'round-robin'`, `'random'`, `'weighted'`, `'least-pending'`, `'hash'`, `'owner'` or `'first'`.
   * Default: `'weighted'`.
   */
  readonly balance?: Balance | undefined
  /**
   * The key for the balances `hash` and `owner`, such as a tenant id.
   *
   * `ServiceSelector.next` accepts one per call.
   */
  readonly key?: string | undefined
}

/** Options of `waitFor`: those of a lookup, without stale instances. */
export interface WaitOptions<Service = string> extends Omit<LookupOptions<Service>, keyof StaleOptions> {
  readonly signal?: AbortSignal | undefined
  /** Longest wait, ms. Default: no limit. */
  readonly timeoutMs?: number | undefined
}

/** A prepared lookup. It always answers from the present state of the registry. */
export interface ServiceSelector<Service = string> {
  /**
   * Returns the same as `lookup`, but faster and without allocating.
   *
   * `key` is for the balances `hash` and `owner`. Default: the `key` of the options. Throws `ROLLCALL_INVALID_ARGUMENT` when they
   * have no key, or another balance gets one.
   */
  next(key?: string): LookupResult<Service>
  /**
   * Selects an instance and counts a call to it as in flight until the pick is released: `using pick = selector.acquire()`.
   * The count is shared by all selectors of the registry. Unlike `next`, it also selects lower versions while the highest one has
   * too little weight or fails: see the option `safeRollouts`. Throws as `next`.
   *
   * @param tried - for a retry: instances that are selected only if no other one matches, in any version or zone. The
   * balance `owner` ignores it
   */
  acquire(key?: string, tried?: readonly Pick<Instance, 'id'>[]): ServicePick<Service>
}

/** Result of a call. Report `error` only for failures of the instance, not for invalid requests. */
export type CallOutcome = 'ok' | 'error'

/**
 * What a client has seen of a call, whatever outcome it reports. All count as errors, unless `safeRollouts` is false.
 * - `server-error`: a status from 500 to 599, or its equivalent in gRPC
 * - `overdue`: the caller's own time limit ended before a response began
 * - `abandoned`: the caller aborted the call for another reason before a response began. Metrics leave it out.
 */
export type CallSymptom = 'server-error' | 'overdue' | 'abandoned'

/** A selected instance, with one call to it in flight. */
export interface ServicePick<Service = string> extends Disposable {
  readonly result: LookupResult<Service>
  /** The revision of the service at the moment of the pick. See `Snapshot.revision`. */
  readonly revision: number
  /** The incarnation of the instance's node. Undefined when nothing was found. */
  readonly incarnation: number | undefined
  /** Undefined when nothing was found; `result` says why. */
  readonly service: Instance<Service> | undefined
  /**
   * Reports the result of the call and releases the pick. After `outlierErrors` errors in a row, this process avoids the instance
   * for a while. Ignored after a release. Throws `ROLLCALL_INVALID_ARGUMENT` for an unknown outcome.
   *
   * Report successes too, because instances are compared by them. Otherwise an older version that hangs or answers only 404 can
   * look better than the highest one.
   */
  report(outcome: CallOutcome): void
  /** Ends the call without a report. Idempotent. The end of a `using` block calls it. */
  release(): void
  /** @internal Call it before `report` or `release`. */
  note(symptom: CallSymptom): void
  /** @internal A response below 500 has begun, so calls to a former outlier need not wait for its end. `isRejected`: a 4xx. */
  endTrial?(isRejected?: boolean): void
}

/** Why a lookup would or would not return an instance. */
export type ExplainReason =
  /** It is one of the instances that lookups choose from. */
  | 'returned'
  /** It does not match, but it is returned because nothing else does. See `StaleOptions`. */
  | 'stale'
  /** Its version does not match. */
  | 'version'
  /** It does not have the function. */
  | 'function'
  /** It is on another node. */
  | 'node'
  /** It is in another state. */
  | 'state'
  /** A lever has put it out of service. */
  | 'out-of-service'
  /** It does not have the capability, or the capability is not `ready`. */
  | 'capability'
  /** Its metadata does not have the requested values. */
  | 'metadata'
  /** Its metadata does not fit the schema of the definition. */
  | 'schema'
  /** Its node is on another host, and its address is loopback or a wildcard. A call would reach a program on this host. */
  | 'loopback'
  /** It is a container on a bridge of another machine. A call would reach nothing, or an unrelated container. */
  | 'bridge'
  /** It gets a share of the keys, but the given key goes to another instance. */
  | 'key'
  /** It matches, but so does an instance of a higher version. */
  | 'older'
  /** It matches, but a lever `shift` gives all lookups to other instances. */
  | 'shift'
  /** It matches, but its weight is 0, and the balance uses weights or `safeRollouts` skips its version. */
  | 'weight'
  /** It matches, but calls of this process to it failed, and there are other instances. */
  | 'outlier'
  /** It matches, but it is not in the preferred zone, which has enough instances. */
  | 'zone'
  /** It matches, but its node does not answer or exceeds a limit, and there are other instances. */
  | 'suspected'
  /** It matches, but its node goes down too often, and there are other instances. */
  | 'flapping'
  /** Its node is not up. */
  | 'down'
  /** Its node published something that is not a valid service. */
  | 'invalid'
  /** The option `authorize` refuses it. */
  | 'unauthorized'
  /** It still holds the given key, but it has ended, or a freeze hides it. */
  | 'unlisted'

export interface Explanation {
  /** Undefined for `invalid` and `unlisted`. */
  readonly instance: Instance | undefined
  readonly node: NodeId
  readonly returned: boolean
  readonly reason: ExplainReason
  /** The reason in words. */
  readonly text: string
  /** Only if it holds the given key, whether it is ready or not: since when, in ms since the epoch on the clock of its node. */
  readonly heldSince?: number
  /** Only without a given key: how many keys the instance holds, if it holds any. */
  readonly heldKeys?: number
}
