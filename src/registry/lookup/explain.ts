import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Outliers } from '../balance/call-tracker.ts'
import { findCandidates, findEligible } from './candidates.ts'
import { isOutOfService, readEntry } from '../definition/instance.ts'
import { metadataFault } from '../definition/schema.ts'
import { describeLevers } from '../api/describe-lever.ts'
import type { Order } from '../operations/levers/order-book.ts'
import { toRule } from '../operations/levers/rules.ts'
import { divide, isShifted } from '../balance/shares.ts'
import { failingField } from './metadata-filter.ts'
import { judge } from './query.ts'
import type { NodeView, Query } from './query.ts'
import type { ServiceRecord } from '../state/service-record.ts'
import type { Suspicion } from '../../tracker/types.ts'
import type { Instance } from '../api/types.ts'
import type { Balance, ExplainReason, Explanation, LookupHit } from '../api/lookups.ts'
import { compareVersions, versionOf } from '../versions/version.ts'

/** Reasons for instances on nodes that are up. */
type VisibleReason = Exclude<ExplainReason, 'down' | 'invalid' | 'unauthorized'>

const NOBODY: ReadonlySet<string> = new Set()

/**
 * Explains each instance on nodes that are up, in the order in which lookups consider them. `staleInstances`: ids
 * that a lookup would return as stale.
 */
export function explainInstances(
  query: Query,
  record: ServiceRecord,
  nodes: NodeView,
  calls: Outliers,
  staleInstances: ReadonlySet<string> = NOBODY,
): Explanation[] {
  const { hits, lowestVersion } = findCandidates(query, record, nodes, calls)
  const peersOf = sharePeers(query, record, nodes, hits)
  const chosen = new Set(hits.map(({ service }) => service.id))
  return record.entries.map((entry, at) => {
    const instance = record.instance(at)
    const peers = peersOf?.get(instance.id)
    const best = peers?.best ?? hits[0]?.service
    const lowest = peers?.lowest ?? lowestVersion
    const verdict = judge(query, entry, versionOf(entry.meta.version), nodes)
    const suspicion = nodes.suspicionOf(entry.node)
    let reason: VisibleReason
    if (verdict === 'state' && entry.meta.state === 'unready' && isOutOfService(entry))
      reason = 'out-of-service'
    else if (verdict !== 'eligible') reason = staleInstances.has(instance.id) ? 'stale' : verdict
    else if (chosen.has(instance.id)) reason = 'returned'
    else if (suspicion !== undefined && best !== undefined && nodes.suspicionOf(best.node) === undefined) {
      reason = suspicion === 'flapping' ? 'flapping' : 'suspected'
    } else if (peersOf !== undefined && peers === undefined)
      reason = calls.isOutlier(instance.id) ? 'outlier' : 'shift'
    else
      reason =
        best !== undefined && compareVersions(instance.version, lowest ?? best.version) >= 0
          ? whyNotChosen(instance, best, query, calls)
          : 'older'
    return {
      instance,
      node: entry.node,
      returned: reason === 'returned' || reason === 'stale',
      reason,
      text: describe(reason, instance, query, best, suspicion) + describeLevers(instance),
    }
  })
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
  record: ServiceRecord,
  nodes: NodeView,
  hits: readonly LookupHit[],
): ReadonlyMap<string, Peers> | undefined {
  const matching = record.entries.some(isShifted) ? findEligible(query, record, nodes) : []
  if (!matching.some(isShifted)) return undefined
  const chosen = new Set(hits.map(({ service }) => service.id))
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
  order: Order | undefined,
): readonly Explanation[] {
  if (order === undefined) return explanations
  const note = describeLevers({ levers: [toRule(order).mark] })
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

/** Explains instances on nodes that are not up. */
export const explainHidden = (
  instances: readonly Instance[],
  staleInstances: ReadonlySet<string> = NOBODY,
): Explanation[] =>
  instances.map((instance) => {
    const returned = staleInstances.has(instance.id)
    const { name, version, node, nodeName } = instance
    const text = `${name} ${version} is on ${nodeName || node}, which is not up here${returned ? AS_STALE : ''}`
    return { instance, node, returned, reason: returned ? 'stale' : 'down', text }
  })

const AS_STALE = '. It is returned as a stale instance, because nothing else matches'

/** How the instances share the calls, by balance. */
const SHARING: Readonly<Record<Balance, string>> = {
  'round-robin': ', in turn with the others',
  random: ' at random, like the others',
  weighted: ' in proportion to its weight',
  'least-pending': ' when no other has fewer calls in flight',
  hash: ' for its share of the keys',
  first: ' unless an older registration matches',
}

/** Why another instance of a version that gets calls is preferred. */
function whyNotChosen(
  instance: Instance,
  best: Instance,
  { balance }: Query,
  calls: Outliers,
): VisibleReason {
  const usesWeights = balance === 'weighted' || balance === 'hash'
  if (usesWeights && instance.weight === 0 && best.weight > 0) return 'weight'
  return calls.isOutlier(instance.id) ? 'outlier' : 'zone'
}

function describe(
  reason: VisibleReason,
  instance: Instance,
  query: Query,
  best: Instance | undefined,
  suspicion: Suspicion | undefined,
): string {
  const { name, version, node, nodeName, zone, state, metadata } = instance
  const subject = `${name} ${version} on ${nodeName || node}`
  switch (reason) {
    case 'returned':
      return `${subject} is returned${SHARING[query.balance]}`
    case 'stale':
      return `${subject} is ${state === query.state ? 'not ready for the requested capability' : state}${AS_STALE}`
    case 'version':
      return `${subject} does not match the version ${JSON.stringify(query.requirement.text)}`
    case 'function':
      return `${subject} does not have the function ${query.function ?? ''}`
    case 'node':
      return `${subject} is not on ${query.node ?? ''}`
    case 'state':
      return `${subject} is ${state}, not ${query.state}`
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
    case 'older':
      return `${subject} matches, but ${best?.version ?? 'another version'} is newer`
    case 'suspected':
      return suspicion === 'flooding'
        ? `${subject} matches, but its node writes too fast, and others do not`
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
