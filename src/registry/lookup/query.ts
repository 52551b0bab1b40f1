import { BALANCES } from '../api/lookups.ts'
import type { NodeId } from '../../core/frame.ts'
import { labelFault } from '../../core/name.ts'
import { argumentError, checkOptions, isRecord, MAX_TIMER_MS } from '../../base/validation.ts'
import { isOnForeignBridge, type Addressed } from '../definition/bridges.ts'
import { toServiceRef } from '../definition/definition.ts'
import { hasCapability, hasFunction, metadataOf, stateOf } from '../definition/instance.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import { isLocalAddress } from '../definition/local-addresses.ts'
import { metadataFault } from '../definition/schema.ts'
import type { MetadataSchema, ServiceRef } from '../api/types.ts'
import type { Requirement, Requirements } from '../versions/requirement.ts'
import { functionNameFault, MAX_NAME_BYTES, numberFault, stateFault } from '../definition/validation.ts'
import type { Fault } from '../definition/validation.ts'
import { isAgreed, usesKey } from '../balance/balancer.ts'
import { failingField, filterFault, readFilter, type MetadataRules } from './metadata-filter.ts'
import type { Balance, LookupOptions, PrereleasePolicy, StalePolicy, VersionPolicy } from '../api/lookups.ts'
import type { SemVer } from '../versions/version.ts'
import type { NodeView } from '../state/node-states.ts'

/** When lower versions are chosen beside the highest one, or in its place. */
interface VersionRules {
  readonly minShare: number
  /** A version does not count as the highest one if all its instances are outliers or have the weight 0. */
  readonly skipsUnusable: boolean
}

/** The checked arguments of a lookup, with all defaults filled in. */
export interface Query extends VersionRules {
  readonly name: string
  /** The requirement as text. Undefined: any version. */
  readonly text: string | undefined
  readonly requirement: Requirement
  readonly node: string | undefined
  readonly zone: string | undefined
  readonly minZoneInstances: number
  readonly function: string | undefined
  readonly state: string
  readonly capability: string | undefined
  readonly metadata: MetadataRules | undefined
  readonly schema: MetadataSchema | undefined
  readonly prerelease: PrereleasePolicy | undefined
  readonly versions: VersionPolicy
  /** The program itself has set `versions: 'all'`. */
  readonly asksForAll: boolean
  /** The option `minShare`, without its default. */
  readonly givenMinShare: number | undefined
  /** The rules of `acquire`. Undefined if they are those of a plain lookup. */
  readonly ofCalls: VersionRules | undefined
  readonly balance: Balance
  /** See `isAgreed`. */
  readonly isAgreed: boolean
  /** Default key for the balances `hash` and `owner`. */
  readonly key: string | undefined
  readonly stale: StalePolicy
  /** 0 unless `stale` is `keep-last`. */
  readonly maxStaleMs: number
}

/** Defaults that the registry sets for all lookups. */
export interface QueryContext {
  readonly requirements: Requirements
  readonly safeRollouts: boolean | undefined
  readonly prerelease: PrereleasePolicy | undefined
  readonly stale: StalePolicy
  readonly maxStaleMs: number
}

export const FILTER_FIELDS = ['node', 'function', 'state', 'capability', 'metadata', 'prerelease'] as const
export const STALE_FIELDS = ['stale', 'maxStaleMs'] as const
/** Options of lookups that never return stale instances. */
export const PRESENT_FIELDS = [
  ...FILTER_FIELDS,
  'versions',
  'minShare',
  'zone',
  'minZoneInstances',
  'balance',
  'key',
] as const
export const LOOKUP_FIELDS = [...PRESENT_FIELDS, ...STALE_FIELDS] as const

const POLICIES: readonly PrereleasePolicy[] = ['include', 'exclude']
const VERSIONS: readonly VersionPolicy[] = ['highest', 'all']
export const STALE_POLICIES: readonly StalePolicy[] = ['fail-closed', 'keep-last']
const NO_OPTIONS: LookupOptions = Object.freeze({})

export const LOOKUP_DEFAULTS = {
  state: 'ready',
  versions: 'highest',
  balance: 'weighted',
  minZoneInstances: 1,
} as const satisfies LookupOptions

/** If the highest version took all keys, nearly all of them would move at once in the middle of each rollout. */
export const defaultVersions = ({ balance, minShare }: LookupOptions): VersionPolicy =>
  usesKey(balance) && minShare === undefined ? 'all' : LOOKUP_DEFAULTS.versions

export const defaultStale = ({ balance }: LookupOptions, context: QueryContext): StalePolicy =>
  isAgreed(balance) ? 'fail-closed' : context.stale

/** With this share, an instance of a new version gets at most twice its usual load. */
const SAFE_MIN_SHARE = 0.5

/** Calls use lower versions too, unless the program forbids that. A plain lookup does so only if the program asks for it. */
function versionRulesOf(
  balance: Balance,
  versions: VersionPolicy,
  minShare: number | undefined,
  { safeRollouts }: QueryContext,
): VersionRules & Pick<Query, 'ofCalls'> {
  const plain = { minShare: minShare ?? 0, skipsUnusable: false }
  if (safeRollouts === false || versions === 'all' || isAgreed(balance))
    return { ...plain, ofCalls: undefined }
  const safe = { minShare: minShare ?? SAFE_MIN_SHARE, skipsUnusable: true }
  return safeRollouts === true || plain.minShare > 0
    ? { ...safe, ofCalls: undefined }
    : { ...plain, ofCalls: safe }
}

/** The query that `acquire` answers. It is the same object if the rules are the same. */
export const forCalls = (query: Query): Query =>
  query.ofCalls === undefined ? query : { ...query, ...query.ofCalls, ofCalls: undefined }

export const usesWeights = ({ balance }: Query): boolean => balance === 'weighted' || usesKey(balance)

const isDescribed = (service: ServiceRef): service is Exclude<ServiceRef, string> => isRecord(service)

/** The name of a service. A value that is no object is returned as it is, for the error message. */
export const nameOf = (service: ServiceRef): string => (isDescribed(service) ? service.name : service)

export const schemaOf = (service: ServiceRef): MetadataSchema | undefined =>
  isDescribed(service) ? service.schema : undefined

/** A definition stands for its own version, as a bare version. */
export const requirementOf = (service: ServiceRef, given: string | undefined): string | undefined =>
  given === undefined && isDescribed(service) ? service.version : given

/** npm's requirement for any version. */
const ANY_VERSION = '*'

/**
 * Checks the arguments of a lookup. Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_INVALID_REQUIREMENT` or
 * `ROLLCALL_LIMIT_EXCEEDED`.
 */
export function readQuery(
  context: QueryContext,
  named: ServiceRef,
  given: string | undefined,
  options: LookupOptions = NO_OPTIONS,
): Query {
  const service = toServiceRef(named)
  const name = nameOf(service)
  checkName('The name of the service', name)
  checkOptions(options, LOOKUP_FIELDS)
  const {
    node,
    zone,
    minZoneInstances = LOOKUP_DEFAULTS.minZoneInstances,
    function: fn,
    state = LOOKUP_DEFAULTS.state,
    capability,
    metadata,
    prerelease = context.prerelease,
    versions = defaultVersions(options),
    minShare,
    balance = LOOKUP_DEFAULTS.balance,
    key,
    stale = defaultStale(options, context),
    maxStaleMs,
  } = options
  const faults = {
    node: node === undefined ? undefined : labelFault(node, MAX_NAME_BYTES),
    zone: zone === undefined ? undefined : labelFault(zone, MAX_NAME_BYTES),
    minZoneInstances: minZoneFault(minZoneInstances),
    function: fn === undefined ? undefined : functionNameFault(fn),
    state: state === 'any' ? undefined : stateFault(state),
    capability: capability === undefined ? undefined : labelFault(capability, MAX_NAME_BYTES),
    prerelease:
      prerelease === undefined || POLICIES.includes(prerelease)
        ? undefined
        : `must be one of ${POLICIES.join(', ')}`,
    metadata: metadata === undefined ? undefined : filterFault(metadata),
    versions: VERSIONS.includes(versions) ? undefined : `must be one of ${VERSIONS.join(', ')}`,
    minShare: minShare === undefined ? undefined : minShareFault(versions, minShare),
    balance: BALANCES.includes(balance) ? undefined : `must be one of ${BALANCES.join(', ')}`,
    key: key === undefined ? undefined : keyFault(balance, key),
    stale: STALE_POLICIES.includes(stale) ? undefined : `must be one of ${STALE_POLICIES.join(', ')}`,
    maxStaleMs: maxStaleMs === undefined ? undefined : maxStaleFault(stale, maxStaleMs),
  }
  for (const option of LOOKUP_FIELDS) {
    const fault = faults[option] ?? (isAgreed(balance) ? ownerFault(option, options[option]) : undefined)
    if (fault !== undefined) throw argumentError(`The option ${option}`, options[option], fault)
  }
  const text = requirementOf(service, given)
  const requirement = context.requirements.compile(text === undefined ? ANY_VERSION : text, prerelease)
  return {
    name,
    text,
    requirement,
    node,
    zone,
    minZoneInstances,
    function: fn,
    state,
    capability,
    metadata: metadata && readFilter(metadata),
    schema: schemaOf(service),
    prerelease,
    versions,
    asksForAll: options.versions === 'all',
    givenMinShare: minShare,
    ...versionRulesOf(balance, versions, minShare, context),
    balance,
    isAgreed: isAgreed(balance),
    key,
    stale,
    maxStaleMs: stale === 'keep-last' ? (maxStaleMs ?? context.maxStaleMs) : 0,
  }
}

/** Why this balance does not accept this key; undefined when it does. */
export function keyFault(balance: Balance, key: unknown): Fault {
  if (!usesKey(balance))
    return key === undefined
      ? undefined
      : "must be left out: it works with the balances 'hash' and 'owner' only"
  return typeof key === 'string' && key !== ''
    ? undefined
    : `must be a non-empty string, because the balance is '${balance}'`
}

function ownerFault(option: keyof LookupOptions, value: unknown): Fault {
  const isRefused =
    option === 'stale'
      ? value === 'keep-last'
      : (option === 'zone' || option === 'minShare') && value !== undefined
  return isRefused
    ? "must be left out: with the balance 'owner', all callers must choose the same instance for a key"
    : undefined
}

const minZoneFault = (min: number): Fault =>
  Number.isSafeInteger(min) && min >= 1 ? undefined : 'must be a whole number, at least 1'

const minShareFault = (versions: VersionPolicy, share: number): Fault =>
  versions === 'all' && share !== 0
    ? "must be left out: it works with the versions 'highest' only"
    : numberFault(share, 0, 1)

const maxStaleFault = (stale: StalePolicy, ms: number): Fault =>
  stale === 'keep-last'
    ? numberFault(ms, 1, MAX_TIMER_MS)
    : "must be left out: it works with the stale policy 'keep-last' only"

/** Throws `ROLLCALL_INVALID_ARGUMENT` unless `name` is a legal name. `what` starts the message. */
export function checkName(what: string, name: string): void {
  const fault = labelFault(name, MAX_NAME_BYTES)
  if (fault !== undefined) throw argumentError(what, name, fault)
}

/** The first condition that an instance fails, in the order of `LookupError`; or `eligible`. */
export type Verdict =
  | 'version'
  | 'function'
  | 'node'
  | 'state'
  | 'capability'
  | 'metadata'
  | 'schema'
  | 'loopback'
  | 'bridge'
  | 'eligible'

/**
 * Decides whether an instance matches a query. This is the only place that does. Zone, weight and suspicions are
 * preferences, so they are not considered here.
 */
export function judge(query: Query, entry: ServiceEntry, version: SemVer, nodes: NodeView): Verdict {
  if (!query.requirement.matches(version)) return 'version'
  if (query.function !== undefined && !hasFunction(entry.meta, query.function)) return 'function'
  if (query.node !== undefined && query.node !== entry.node && query.node !== nodes.nameOf(entry.node))
    return 'node'
  if (query.state !== 'any' && query.state !== stateOf(entry.meta)) return 'state'
  if (query.capability !== undefined && !hasCapability(entry.meta, query.capability)) return 'capability'
  const metadata = metadataOf(entry.meta)
  if (query.schema !== undefined && metadataFault(query.schema, metadata) !== undefined) return 'schema'
  if (query.metadata !== undefined && failingField(query.metadata, metadata) !== undefined) return 'metadata'
  return whyOutOfReach(entry.node, entry.meta, nodes) ?? 'eligible'
}

/** Why the address of an instance on this node would lead a caller to another machine than that of the instance. */
export function whyOutOfReach(
  node: NodeId,
  instance: Addressed,
  nodes: NodeView,
): 'loopback' | 'bridge' | undefined {
  if (nodes.isOnOtherHost(node) && isLocalAddress(instance.address)) return 'loopback'
  return isOnForeignBridge(instance) ? 'bridge' : undefined
}

/** Whether a verdict comes from `whyOutOfReach`. */
export const isAboutReach = (verdict: string): boolean => verdict === 'loopback' || verdict === 'bridge'
