import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Diff, NodeInfo } from '../../tracker/types.ts'
import type { RegistryNode } from '../api/node.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'
import type { Authorizer } from '../stages/authorizer.ts'
import { MissingReports } from './missing-reports.ts'
import { keepsKeysForMs, largerForMs, notSmallerForMs, type Voters } from './vote.ts'

export interface ElectorateParts extends Pick<RegistryNode, 'tracker' | 'clock' | 'options' | 'nodeInfo'> {
  readonly authorizer: Pick<Authorizer, 'hasRefused'>
}

/** A node that is down, and whose death is not proven. */
interface Lost {
  readonly instances: readonly Entry<Json>[]
  /** The services for whose keys it still counts. `undecided` counts for all, until the next review. */
  countsFor: 'undecided' | 'all' | ReadonlySet<string>
}

const NO_SERVICES: ReadonlySet<string> = new Set()
const silenceOf = ({ self, status, silentMs }: NodeInfo): number =>
  self ? -Infinity : status === 'up' ? silentMs : Infinity
const withMissing = (silences: readonly number[], count: number): number[] => [
  ...silences,
  ...Array.from({ length: count }, () => Infinity),
]

/**
 * Knows which nodes count in the vote about the keys of a service:
 *
 * - A node that is up counts. One that has left or is proven dead does not.
 * - A silent node counts until its purge if it went down while this node was on the smaller side. Otherwise it does not count, so
 *   hosts can vanish one after the other. In an even split, that depends on the service.
 * - A node that another one misses counts, if this one has never known it.
 * - No node that is down counts once this node has heard more than half of all for a whole down period.
 */
export class Electorate {
  readonly limitMs: number
  readonly #parts: ElectorateParts
  readonly #reports: MissingReports
  readonly #lost = new Map<NodeId, Lost>()
  /** Since when this node has been on the larger side, while nodes that are down still count. */
  #largerSince: number | undefined

  constructor(parts: ElectorateParts) {
    this.limitMs = parts.options.downPeriodMs / 2
    this.#parts = parts
    this.#reports = new MissingReports(parts)
  }

  /** Returns whether the voters may have changed. */
  receive(diff: Diff): boolean {
    const { node, reason, leaves } = diff
    if (reason === 'silent') {
      const instances = leaves.filter(({ topic }) => topic === SERVICE_TOPIC)
      this.#lost.set(node, { instances, countsFor: 'undecided' })
    }
    return this.#reports.receive(diff) || reason !== undefined
  }

  noteReturn(node: NodeId): void {
    this.#lost.delete(node)
  }

  notePurge(node: NodeId): void {
    this.#reports.notePurge(node)
  }

  /** Without a service: all nodes that count for any, of which none has an instance. */
  votersOf(service?: string, nodes: readonly NodeInfo[] = this.#parts.tracker.nodes()): Voters {
    const voters = nodes.filter((node) => this.#counts(node, service))
    const strangers = this.#reports.strangers(nodes, service)
    const all = withMissing(voters.map(silenceOf), strangers.count)
    if (service === undefined) return { all, withInstance: [] }
    const own = this.#withInstance(voters, service)
    const unknown = strangers.withInstance - own.filter(this.#isMissed).length
    return { all, withInstance: withMissing(own.map(silenceOf), Math.max(0, unknown)) }
  }

  /** The time until all nodes that are missed now have been purged, ms. */
  purgedInMs(service: string): number {
    const nodes = this.#parts.tracker.nodes()
    const missed = nodes.filter((node) => this.#counts(node, service) && this.#isMissed(node))
    return Math.max(this.#purgedInMs(missed), this.#reports.strangers(nodes, service).purgedInMs)
  }

  /**
   * Decides which of the nodes that are down still count, and reports those that this node misses. Returns the time after which
   * it must be called again even without an event, ms.
   */
  review(): number {
    const { tracker, clock, options, nodeInfo } = this.#parts
    for (const node of this.#lost.keys()) if (nodeInfo(node)?.reason !== 'silent') this.#lost.delete(node)
    const nodes = tracker.nodes()
    const isLarger = largerForMs(this.votersOf(undefined, nodes), this.limitMs) > 0
    const missed = isLarger ? [] : nodes.filter((node) => this.#counts(node) && this.#isMissed(node))
    const services = isLarger ? [] : this.#servicesOf(missed)
    const voters = services.map((service) => [service, this.votersOf(service, nodes)] as const)

    const smaller = voters.flatMap(([service, each]) =>
      notSmallerForMs(each, this.limitMs) > 0 ? [] : service,
    )
    const countsFor = this.#isSmallerForAll(nodes) ? 'all' : new Set(smaller)
    for (const lost of this.#lost.values()) if (lost.countsFor === 'undecided') lost.countsFor = countsFor

    const givenUp = voters.flatMap(([service, each]) =>
      keepsKeysForMs(each, this.limitMs) > 0 ? [] : service,
    )
    const counts = new Map(givenUp.map((service) => [service, this.#withInstance(missed, service).length]))
    const ids = missed.map(({ id }) => id)
    const isWritten = this.#reports.write(ids, counts, this.#purgedInMs(missed))

    const countsDown =
      nodes.some((node) => node.status === 'down' && this.#counts(node)) || !this.#reports.isEmpty
    this.#largerSince = isLarger && countsDown ? (this.#largerSince ?? clock.now()) : undefined
    if (clock.now() >= (this.#largerSince ?? Infinity) + options.downPeriodMs) {
      for (const lost of this.#lost.values()) lost.countsFor = NO_SERVICES
      this.#reports.dropOrphans(Infinity)
      this.#largerSince = undefined
    }
    // No event tells that a silence has become too long, or that it has ended.
    const isInDoubt = nodes.some(
      (node) => node.status === 'up' && (node.suspicion !== undefined || this.#isMissed(node)),
    )
    if (isInDoubt || !isWritten || this.#largerSince !== undefined) return options.broadcastPeriodMs
    // A split can cost another service its keys, when one of its instances drains on this side.
    return isLarger || !countsDown ? Infinity : this.limitMs
  }

  readonly #isMissed = (node: NodeInfo): boolean => silenceOf(node) >= this.limitMs

  /** Without a service: whether it counts for any. */
  #counts({ id, status, reason }: NodeInfo, service?: string): boolean {
    if (status === 'up' || reason !== 'silent') return status === 'up'
    const countsFor = this.#lost.get(id)?.countsFor ?? 'undecided'
    if (typeof countsFor === 'string') return true
    return service === undefined ? countsFor.size > 0 : countsFor.has(service)
  }

  /** Whether this node is on the smaller side even without the nodes that count only for some services. */
  #isSmallerForAll(nodes: readonly NodeInfo[]): boolean {
    // No service has an empty name.
    return notSmallerForMs({ all: this.votersOf('', nodes).all, withInstance: [] }, this.limitMs) <= 0
  }

  #withInstance(nodes: readonly NodeInfo[], service: string): NodeInfo[] {
    const { tracker, authorizer } = this.#parts
    const isInstance = (entry: Entry<Json>): boolean => entry.key === service && !authorizer.hasRefused(entry)
    const shown = new Set(
      tracker.getByKey(SERVICE_TOPIC, service).flatMap((each) => (isInstance(each) ? each.node : [])),
    )
    return nodes.filter(({ id }) => shown.has(id) || this.#lost.get(id)?.instances.some(isInstance) === true)
  }

  /** The services that these nodes offer, and those that others report. */
  #servicesOf(missed: readonly NodeInfo[]): string[] {
    const ids = new Set(missed.map(({ id }) => id))
    const entries = [
      ...this.#parts.tracker.list(SERVICE_TOPIC).filter(({ node }) => ids.has(node)),
      ...missed.flatMap(({ id }) => this.#lost.get(id)?.instances ?? []),
    ]
    return [...new Set([...entries.map(({ key }) => key), ...this.#reports.services])].sort()
  }

  #purgedInMs(missed: readonly NodeInfo[]): number {
    const { permdownPeriodMs } = this.#parts.options
    return Math.max(0, ...missed.map(({ silentMs }) => permdownPeriodMs - silentMs))
  }
}
