import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { printValue } from '../../base/validation.ts'
import type { Outliers } from '../balance/call-tracker.ts'
import { instanceId, isOutOfService, readEntry, type ServiceEntry } from '../definition/instance.ts'
import { metadataFault } from '../definition/schema.ts'
import { describeLevers } from '../api/describe-lever.ts'
import { describeReason } from '../definition/describe-reason.ts'
import { divide, isShifted } from '../balance/lever-shares.ts'
import { hitOfKey } from '../balance/shifted.ts'
import { failingField } from './metadata-filter.ts'
import { isAboutReach, forCalls, judge, usesWeights, type Query } from './query.ts'
import type { Suspicion } from '../../tracker/types.ts'
import type { Instance } from '../api/types.ts'
import type { Balance, ExplainReason, Explanation, LookupResult } from '../api/lookups.ts'
import { compareVersions, versionOf } from '../versions/version.ts'
import type { LeverMark } from '../api/levers.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import { Answer, NO_OUTLIERS } from './answer.ts'
import { lowestVersionOf } from './groups.ts'

/** Reasons for instances on nodes that are up. */
type VisibleReason = Exclude<ExplainReason, 'down' | 'invalid' | 'unauthorized' | 'unlisted'>

interface InstanceVerdict {
  readonly instance: Instance
  readonly reason: VisibleReason
  /** The first of the instances that are chosen instead. For the reason `key`, the one that has the key. */
  readonly best?: Instance | undefined
  readonly suspicion?: Suspicion | undefined
}

/**
 * Explains each instance on nodes that are up, in the order in which lookups consider them. Then those on nodes that are
 * down: the given ones, and all that may be stale.
 *
 * @param lookUp - also knows the keys that have left a failing instance. Without it, a key goes where its hash says
 */
export function explainService(
  query: Query,
  index: ServiceIndex,
  calls: Outliers,
  down: Iterable<ServiceEntry>,
  lookUp?: (query: Query) => LookupResult,
): { readonly visible: Explanation[]; readonly hidden: Explanation[] } {
  const failures = query.isAgreed ? NO_OUTLIERS : calls
  const { returned, verdicts } = judgeVisible(query, index, failures, lookUp)
  const ofCalls = query.ofCalls && judgeVisible(forCalls(query), index, failures, lookUp).verdicts
  const hidden = new Map<string, ServiceEntry>()
  for (const entry of down) hidden.set(instanceId(entry), entry)
  for (const [entry] of index.staleInstances.hidden(query.name)) hidden.set(instanceId(entry), entry)
  // During a freeze, lookups may still find an instance whose node is down by now.
  for (const entry of index.entries(query.name)) hidden.delete(instanceId(entry))
  return {
    visible: verdicts.map((verdict, at) =>
      explainVisible(verdict, ofCalls?.[at] ?? verdict, query, failures),
    ),
    hidden: [...hidden].map(([id, entry]) => explainHidden(index.instanceOf(entry), returned.has(id))),
  }
}

/** The instances that get the calls which those with a reduced share lose. They may have a lower version, or another zone. */
function takingOver({ query, instances }: Answer, index: ServiceIndex, calls: Outliers): readonly Instance[] {
  const isReduced = (id: string): boolean => (calls.shareOf?.(id) ?? 1) < 1
  if (!instances.some(({ id }) => isReduced(id))) return []
  const isOutlier = (id: string): boolean => isReduced(id) || calls.isOutlier(id)
  const others = new Answer(query, index, { outliers: Infinity, isOutlier })
  others.refresh()
  return others.instances.filter(({ id }) => !isOutlier(id))
}

/** The ids of all instances that the query returns, and a verdict on each instance on a node that is up. */
function judgeVisible(
  query: Query,
  index: ServiceIndex,
  calls: Outliers,
  lookUp: ((query: Query) => LookupResult) | undefined,
): { readonly returned: ReadonlySet<string>; readonly verdicts: readonly InstanceVerdict[] } {
  const answer = new Answer(query, index, calls)
  answer.refresh()
  const returned = new Set([...answer.instances, ...takingOver(answer, index, calls)].map(({ id }) => id))
  const { nodes } = index
  const chosen = answer.isStale ? [] : answer.instances
  const lowestVersion = lowestVersionOf(query, answer.groups)
  const peersOf = sharePeers(query, index, returned)
  const verdicts = (index.get(query.name)?.slots ?? []).map((slot) => {
    const { entry } = slot
    const { service: instance } = index.hitOf(slot)
    const peers = peersOf?.get(instance.id)
    const best = peers?.best ?? chosen[0]
    const lowest = peers?.lowest ?? lowestVersion
    const verdict = judge(query, entry, versionOf(entry.meta.version), nodes)
    const suspicion = query.isAgreed ? undefined : nodes.suspicionOf(entry.node)
    let reason: VisibleReason
    if (verdict === 'state' && entry.meta.state === 'unready' && isOutOfService(entry))
      reason = 'out-of-service'
    else if (verdict !== 'eligible') reason = answer.isStale && returned.has(instance.id) ? 'stale' : verdict
    else if (returned.has(instance.id)) reason = 'returned'
    else if (suspicion !== undefined && best !== undefined && nodes.suspicionOf(best.node) === undefined) {
      reason = suspicion === 'flapping' ? 'flapping' : 'suspected'
    } else if (usesWeights(query) && instance.weight === 0 && (best?.weight ?? 0) > 0) reason = 'weight'
    else if (peersOf !== undefined && peers === undefined)
      reason = calls.isOutlier(instance.id) ? 'outlier' : 'shift'
    else
      reason =
        best !== undefined && compareVersions(instance.version, lowest ?? best.version) >= 0
          ? whyNotChosen(instance, best, query, calls)
          : 'older'
    return { instance, reason, best, suspicion }
  })
  const holder = holderOutOfReach(query, index, verdicts) ?? holderOfKey(answer, lookUp)
  if (holder === undefined) return { returned, verdicts }
  return { returned: new Set([holder.id]), verdicts: verdicts.map((verdict) => withKey(verdict, holder)) }
}

/** A held key stays with its holder even if this host cannot reach it. The lookup then finds nothing. */
function holderOutOfReach(
  { name, key, isAgreed }: Query,
  index: ServiceIndex,
  verdicts: readonly InstanceVerdict[],
): Instance | undefined {
  const [claim] = isAgreed && key !== undefined ? index.claimsOf(name, key) : []
  return verdicts.find(
    ({ instance, reason }) =>
      instance.id === claim?.instance &&
      !claim.isEnding &&
      instance.state === 'ready' &&
      isAboutReach(reason),
  )?.instance
}

/** Undefined if the query has no key, or nothing matches. */
function holderOfKey(
  { query, parts, isStale }: Answer,
  lookUp: ((query: Query) => LookupResult) | undefined,
): Instance | undefined {
  if (query.key === undefined) return undefined
  // A lookup that returns a stale instance would cause an event.
  const result = isStale ? undefined : lookUp?.(query)
  return (result?.ok === true ? result : hitOfKey(parts, query.key))?.service
}

/** Of the instances that share the keys, only one is returned for a given key. */
function withKey(verdict: InstanceVerdict, holder: Instance): InstanceVerdict {
  if (verdict.instance.id !== holder.id)
    return isReturned(verdict) ? { ...verdict, reason: 'key', best: holder } : verdict
  // An instance that most calls avoid may still have this key.
  return verdict.reason === 'stale' || isAboutReach(verdict.reason)
    ? verdict
    : { ...verdict, reason: 'returned' }
}

const isReturned = ({ reason }: InstanceVerdict): boolean => reason === 'returned' || reason === 'stale'

/** @param ofCalls - the verdict of `acquire` on the same instance */
function explainVisible(
  verdict: InstanceVerdict,
  ofCalls: InstanceVerdict,
  query: Query,
  calls: Outliers,
): Explanation {
  const { instance, reason } = verdict
  const returned = isReturned(verdict)
  const text =
    describe(verdict, query) +
    (returned === isReturned(ofCalls) ? '' : describeCalls(ofCalls, query)) +
    describeShare(isReturned(ofCalls) ? ofCalls.reason : reason, calls.shareOf?.(instance.id)) +
    describeLevers(instance)
  return { instance, node: instance.node, returned, reason, text }
}

const describeCalls = (verdict: InstanceVerdict, query: Query): string =>
  isReturned(verdict)
    ? '. Calls and acquire use it too, while the newer version has too little weight or fails'
    : `. Calls and acquire skip it: ${describe(verdict, query, 'it')}`

function describeShare(reason: VisibleReason, share = 1): string {
  if (share === 1 || (reason !== 'returned' && reason !== 'outlier')) return ''
  const percent = share < 0.01 ? 'under 1' : Math.round(100 * share)
  return `. It fails more calls than its peers, so its share is ${percent} % of the usual one`
}

/** Why an entry fails a filter of the query. */
export function describeMismatch(
  reason: VisibleReason,
  entry: ServiceEntry,
  query: Query,
  index: ServiceIndex,
): string {
  const instance = index.instanceOf(entry)
  return describe({ instance, reason }, query) + describeLevers(instance)
}

/** The chosen instances that have one share of the lookups. */
interface Peers {
  readonly best: Instance
  /** Their lowest version. */
  readonly lowest: string
}

/**
 * Under a lever `shift`: for each matching instance, by id, the chosen ones of its share. An instance is missing if its
 * part gets no lookups. Undefined without such a lever.
 */
function sharePeers(
  query: Query,
  index: ServiceIndex,
  chosen: ReadonlySet<string>,
): ReadonlyMap<string, Peers> | undefined {
  const all = new Answer({ ...query, stale: 'fail-closed' }, index)
  all.refresh()
  const matching = all.instances
  if (!matching.some(isShifted)) return undefined
  const peers = new Map<string, Peers>()
  for (const { items } of divide(matching, (instance) => instance)) {
    const [best, ...others] = items.filter(({ id }) => chosen.has(id))
    if (best === undefined) continue
    const ofPart = { best, lowest: (others.at(-1) ?? best).version }
    for (const { id } of items) peers.set(id, ofPart)
  }
  return peers
}

/** Adds the lever `freeze` to explanations. It acts on all instances, so none of them has its mark. */
export function withFreeze(
  explanations: readonly Explanation[],
  mark: LeverMark | undefined,
): readonly Explanation[] {
  if (mark === undefined) return explanations
  const note = describeLevers({ levers: [mark] })
  return explanations.map((explanation) => ({ ...explanation, text: explanation.text + note }))
}

/** Explains entries under the name of the service that are not valid services. */
export function explainInvalid(entries: readonly Entry<Json>[]): Explanation[] {
  return entries.flatMap((entry) => {
    const fault = readEntry(entry)
    if (typeof fault !== 'string') return []
    const text = `${entry.node} published something that is not a service: ${fault}`
    return [{ instance: undefined, node: entry.node, returned: false, reason: 'invalid', text }]
  })
}

/** Explains instances that the option `authorize` refused. */
export const explainRefused = (instances: readonly Instance[]): Explanation[] =>
  instances.map((instance) => {
    const { name, version, node, nodeName } = instance
    const text = `${name} ${version} on ${nodeName || node} is not authorized: the option authorize refuses it`
    return { instance, node, returned: false, reason: 'unauthorized', text }
  })

function explainHidden(instance: Instance, returned: boolean): Explanation {
  const { name, version, node, nodeName } = instance
  const text = `${name} ${version} is on ${nodeName || node}, which is not up here${returned ? AS_STALE : ''}`
  return { instance, node, returned, reason: returned ? 'stale' : 'down', text }
}

const AS_PRERELEASE = ", which leaves out pre-releases without prerelease: 'include'"
const AS_STALE = '. It is returned as a stale instance, because nothing else matches'

/** How the instances share the calls, by balance. */
const SHARING: Readonly<Record<Balance, string>> = {
  'round-robin': ', in turn with the others',
  random: ' at random, like the others',
  weighted: ' in proportion to its weight',
  'least-pending': ' when no other has fewer calls in flight',
  hash: ' for its share of the keys',
  owner: ' for the keys that it owns',
  first: ' unless an older registration matches',
}

/** Why `best` is preferred, although the version of the instance is high enough. */
function whyNotChosen(instance: Instance, best: Instance, query: Query, calls: Outliers): VisibleReason {
  const isSkippedVersion = query.skipsUnusable && compareVersions(instance.version, best.version) > 0
  if (isSkippedVersion && instance.weight === 0 && best.weight > 0) return 'weight'
  return calls.isOutlier(instance.id) ? 'outlier' : 'zone'
}

const placeOf = ({ version, node, nodeName, address }: Instance): string =>
  `${version} on ${nodeName || node}${address === undefined ? '' : ` at ${address}`}`

function describe(
  { instance, reason, best, suspicion }: InstanceVerdict,
  query: Query,
  subject = `${instance.name} ${instance.version} on ${instance.nodeName || instance.node}`,
): string {
  const { version, zone, state, metadata } = instance
  switch (reason) {
    case 'returned':
      return `${subject} is returned${query.key === undefined ? SHARING[query.balance] : ` for the key ${printValue(query.key)}`}`
    case 'key':
      return `${subject} gets other keys: ${printValue(query.key)} goes to ${best === undefined ? 'another instance' : placeOf(best)}`
    case 'stale':
      return `${subject} is ${state === query.state ? 'not ready for the requested capability' : state}${AS_STALE}`
    case 'version':
      return `${subject} does not match the version ${JSON.stringify(query.requirement.text)}${query.requirement.leavesOut(versionOf(version)) ? AS_PRERELEASE : ''}`
    case 'function':
      return `${subject} does not have the function ${query.function ?? ''}`
    case 'node':
      return `${subject} is not on ${query.node ?? ''}`
    case 'state':
      return `${subject} is ${state}, not ${query.state}${describeReason(instance)}`
    case 'out-of-service':
      return `${subject} is out of service`
    case 'shift':
      return `${subject} matches, but a lever gives all lookups to others`
    case 'capability':
      return `${subject} is not ready for ${query.capability ?? ''}`
    case 'metadata':
      return `${subject} has another ${(query.metadata && failingField(query.metadata, metadata)) ?? ''} in its metadata`
    case 'schema':
      return `${subject} has metadata that does not fit the schema: ${(query.schema && metadataFault(query.schema, metadata)) ?? ''}`
    case 'loopback':
      return `${subject} runs on another host, but has a loopback or wildcard address, which would lead to this host`
    case 'bridge':
      return `${subject} is a container on a bridge of another machine: publish its port, or set the label rollcall.routed=true if the bridge is routed`
    case 'older':
      return `${subject} matches, but ${best?.version ?? 'another version'} is newer`
    case 'suspected':
      return suspicion === 'flooding'
        ? `${subject} matches, but its node exceeds a limit, and others do not`
        : `${subject} matches, but its node does not answer, and others do`
    case 'flapping':
      return `${subject} matches, but its node keeps going down, and others do not`
    case 'weight':
      return `${subject} matches, but its weight is 0, and others have more`
    case 'outlier':
      return `${subject} matches, but calls to it failed, so this process avoids it for a while`
    case 'zone':
      return `${subject} matches, but it is in ${zone === undefined ? 'no zone' : `zone ${zone}`}, and others are in ${query.zone ?? ''}`
  }
}
