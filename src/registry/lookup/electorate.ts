import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Diff, NodeInfo } from '../../tracker/types.ts'
import type { RegistryNode } from '../api/node.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'
import type { Authorizer } from '../stages/authorizer.ts'
import { MissingReports, type Strangers } from './missing-reports.ts'
import { isLarger, keepsKeys, lastsMs, type Voter } from './vote.ts'

export interface ElectorateParts extends Pick<RegistryNode, 'tracker' | 'clock' | 'options' | 'nodeInfo'> {
  readonly authorizer: Pick<Authorizer, 'hasRefused'>
}

/** Within this time, a node that has only changed sides gives up too, also if it has the longest down period of the profiles. */
const LEAST_REJOIN_MS = 30_000

/** A node that is down, and whose death is not proven. */
interface Lost {
  /** Those of which it has an instance. */
  readonly services: ReadonlySet<string>
  /** The services for whose keys it still counts. Until the next review, it counts for all. */
  countsFor: Set<string> | undefined
}

/** `node` is undefined for one that only others have met. */
type KnownVoter = Voter & { readonly node?: NodeInfo }

/** The nodes of one moment. */
interface Census {
  readonly nodes: readonly NodeInfo[]
  readonly strangersOf: (service?: string) => Strangers
}

const silenceOf = ({ self, status, silentMs }: NodeInfo): number =>
  self ? -Infinity : status === 'up' ? silentMs : Infinity

/**
 * Knows which nodes count in the vote about the keys of a service:
 *
 * - A node that is up counts. One that has left or is proven dead does not.
 * - A silent node counts only if this one had to give up those keys when it went down. So hosts can vanish one after the other.
 * - A node that another one misses counts, if this one has started during the split, and has never known it.
 * - These two kinds count until their purge, or until this node has been back with the working side for a while.
 */
export class Electorate {
  readonly limitMs: number
  readonly #parts: ElectorateParts
  readonly #reports: MissingReports
  readonly #lost = new Map<NodeId, Lost>()
  /** The nodes that have come back while they counted as lost. */
  readonly #returned = new Set<NodeId>()
  /** Since when this node has been back with the working side, by service. Undefined stands for all. */
  #rejoinedAt = new Map<string | undefined, number>()

  constructor(parts: ElectorateParts) {
    this.limitMs = parts.options.downPeriodMs / 2
    this.#parts = parts
    this.#reports = new MissingReports(parts)
  }

  /** Returns whether the voters may have changed. */
  receive(diff: Diff): boolean {
    const { node, reason, leaves } = diff
    if (reason === 'silent') {
      const services = new Set(leaves.filter(this.#isInstance).map(({ key }) => key))
      this.#lost.set(node, { services, countsFor: undefined })
    }
    return this.#reports.receive(diff) || reason !== undefined
  }

  noteUp(node: NodeId): void {
    if ((this.#lost.get(node)?.countsFor?.size ?? 0) > 0) this.#returned.add(node)
    this.#lost.delete(node)
    this.#reports.noteUp(node)
  }

  notePurge(node: NodeId): void {
    this.#returned.delete(node)
    this.#reports.notePurge(node)
  }

  /** Without a service: all nodes that count for any. */
  votersOf(service?: string, { nodes, strangersOf }: Census = this.#census()): KnownVoter[] {
    const shown = service === undefined ? [] : this.#parts.tracker.getByKey(SERVICE_TOPIC, service)
    const offering = new Set(shown.filter(this.#isInstance).map(({ node }) => node))
    const known = nodes
      .filter((node) => this.#counts(node, service))
      .map((node) => {
        const hasInstance =
          offering.has(node.id) || this.#lost.get(node.id)?.services.has(service ?? '') === true
        return { node, silentMs: silenceOf(node), hasInstance }
      })
    const { count, withInstance } = strangersOf(service)
    if (count === 0) return known
    const unknown = withInstance - known.filter((voter) => voter.hasInstance && this.#isMissed(voter)).length
    return [
      ...known,
      ...Array.from({ length: count }, (_, at) => ({ silentMs: Infinity, hasInstance: at < unknown })),
    ]
  }

  /** The time until all nodes that are missed now have been purged, ms. */
  purgedInMs(service: string): number {
    const census = this.#census()
    return Math.max(
      this.#purgedInMs(this.#missed(this.votersOf(service, census))),
      census.strangersOf(service).purgedInMs,
    )
  }

  /**
   * Decides which of the nodes that are down still count, and reports those that this node misses. Returns the time after which
   * it must be called again even without an event, ms.
   */
  review(): number {
    const { options, nodeInfo } = this.#parts
    for (const node of this.#lost.keys()) if (nodeInfo(node)?.reason !== 'silent') this.#lost.delete(node)
    const census = this.#census()
    const everyone = this.votersOf(undefined, census)
    const hearsMost = lastsMs(isLarger, everyone, this.limitMs) > 0
    /** For each service whose keys are given up, the missed nodes with an instance. */
    const counts = new Map<string, number>()
    const rejoined: (string | undefined)[] = []
    for (const service of hearsMost ? [] : this.#services()) {
      const voters = this.votersOf(service, census)
      if (lastsMs(keepsKeys, voters, this.limitMs) > 0) continue
      counts.set(service, this.#missed(voters.filter(({ hasInstance }) => hasInstance)).length)
      if (voters.some((voter) => this.#isOfWorkingSide(voter, service))) rejoined.push(service)
    }
    for (const lost of this.#lost.values()) lost.countsFor ??= new Set(counts.keys())
    const missed = this.#missed(everyone)
    const ids = missed.map(({ id }) => id)
    const isWritten = this.#reports.write(ids, counts, this.#purgedInMs(missed))

    const countsDown = this.votersOf(undefined, census).some(({ silentMs }) => silentMs === Infinity)
    if (!countsDown) this.#returned.clear()
    this.#rejoin(hearsMost && countsDown ? [undefined] : rejoined)
    // No event tells that a silence has become too long, or that it has ended.
    const isInDoubt = everyone.some(
      (voter) => voter.node?.status === 'up' && (voter.node.suspicion !== undefined || this.#isMissed(voter)),
    )
    if (isInDoubt || !isWritten || this.#rejoinedAt.size > 0) return options.broadcastPeriodMs
    // Nor does one tell that an instance has started or ended on this side.
    return countsDown ? this.limitMs : Infinity
  }

  /** Stops counting the nodes that are down, for those services that have been in this list for long enough. */
  #rejoin(services: readonly (string | undefined)[]): void {
    const { clock, options } = this.#parts
    const now = clock.now()
    this.#rejoinedAt = new Map(services.map((service) => [service, this.#rejoinedAt.get(service) ?? now]))
    for (const [service, since] of this.#rejoinedAt) {
      if (now < since + Math.max(options.downPeriodMs, LEAST_REJOIN_MS)) continue
      this.#reports.end(service)
      for (const { countsFor } of this.#lost.values()) {
        if (service === undefined) countsFor?.clear()
        else countsFor?.delete(service)
      }
    }
  }

  /** Whether it is heard, and keeps the keys. A process with only a tracker never gives them up, so not every node can tell. */
  #isOfWorkingSide(voter: KnownVoter, service: string): boolean {
    const { node, hasInstance } = voter
    if (node === undefined || node.self || this.#isMissed(voter)) return false
    return (hasInstance || this.#returned.has(node.id)) && this.#reports.keepsKeys(node, service)
  }

  #census(): Census {
    const nodes = this.#parts.tracker.nodes()
    return { nodes, strangersOf: this.#reports.strangersBeside(nodes) }
  }

  /** Without a service: whether it counts for any. */
  #counts({ id, status, reason }: NodeInfo, service: string | undefined): boolean {
    if (reason !== 'silent') return status === 'up'
    const countsFor = this.#lost.get(id)?.countsFor
    return countsFor === undefined || (service === undefined ? countsFor.size > 0 : countsFor.has(service))
  }

  readonly #isInstance = (entry: Entry<Json>): boolean =>
    entry.topic === SERVICE_TOPIC && !this.#parts.authorizer.hasRefused(entry)

  #isMissed({ silentMs }: Voter): boolean {
    return silentMs >= this.limitMs
  }

  /** Of those that this node has met. */
  #missed(voters: readonly KnownVoter[]): NodeInfo[] {
    return voters.flatMap((voter) => (this.#isMissed(voter) && voter.node) || [])
  }

  #services(): string[] {
    const shown = this.#parts.tracker.list(SERVICE_TOPIC).map(({ key }) => key)
    const hidden = [...this.#lost.values()].flatMap(({ services }) => [...services])
    return [...new Set([...shown, ...hidden])].sort()
  }

  #purgedInMs(missed: readonly NodeInfo[]): number {
    const { permdownPeriodMs } = this.#parts.options
    return Math.max(0, ...missed.map(({ silentMs }) => permdownPeriodMs - silentMs))
  }
}
