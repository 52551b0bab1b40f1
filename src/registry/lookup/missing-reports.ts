import { BoundedMap } from '../../base/bounded-map.ts'
import { RollcallError } from '../../base/errors.ts'
import { isRecord } from '../../base/validation.ts'
import type { NodeId } from '../../core/frame.ts'
import { utf8Length } from '../../core/name.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import type { Diff, NodeInfo } from '../../tracker/types.ts'
import type { RegistryNode } from '../api/node.ts'
import { hashText } from '../balance/hash.ts'

const TOPIC = '$missing'
const KEY = 'nodes'
/** So many purged nodes are remembered. */
const MAX_PURGED = 4_096
/** The most that one tag takes in a report, and all other fields of a report without services. */
const BYTES = { tag: 10, rest: 64 }
/** Versions of the library that write no report. */
const WITHOUT_REPORTS = /^0\.13\./

/** What a node on the smaller side of a split tells the nodes that start there. They have never heard of the other side. */
type Report = {
  /** The tags of the nodes that it has met and now misses. */
  readonly nodes: readonly string[]
  /** For each service whose keys it must give up, how many of these nodes have an instance. Null if the list is too long. */
  readonly services: Readonly<Record<string, number>> | null
  /** When it will have purged them, ms since the epoch. */
  readonly until: number
}

interface Received extends Pick<Report, 'nodes' | 'services'> {
  /** By `clock.now()`. */
  readonly purgeAt: number
  /** Its author has left or is down. It still counts, because the other side is still there after a restart on this one. */
  isOrphan: boolean
  /** The services for which it counts no more. */
  ended: Set<string> | 'all'
}

/** The nodes that others miss, and that this one has never known. */
export interface Strangers {
  readonly count: number
  /** The most nodes with an instance of the service that one of the others misses. */
  readonly withInstance: number
  readonly purgedInMs: number
}

const isReport = (meta: unknown): meta is Report =>
  isRecord(meta) &&
  Array.isArray(meta['nodes']) &&
  typeof meta['until'] === 'number' &&
  (meta['services'] === null ||
    (isRecord(meta['services']) && Object.values(meta['services']).every(Number.isSafeInteger)))

const lists = ({ services }: Received, service: string): boolean =>
  services === null || Object.hasOwn(services, service)

/** An id has 52 characters, and a report may name hundreds. */
const tagOf = (node: NodeId): string => hashText(node, 0).toString(36)

/** Writes the report of this node, and reads those of the others. */
export class MissingReports {
  readonly #node: Pick<RegistryNode, 'tracker' | 'clock' | 'options'>
  readonly #monitor = new Monitor()
  /** By author. */
  readonly #received = new Map<NodeId, Received>()
  /**
   * The nodes that came up within a down period of the first one. Only their reports count. A laptop that returns after an hour
   * misses all nodes that have left meanwhile, and must not stop the holds of a healthy cluster.
   */
  readonly #firstNodes = new Set<NodeId>()
  #firstMetAt: number | undefined
  /** For the same reason, a node that was purged here does not count again. */
  readonly #purged = new BoundedMap<string, true>(MAX_PURGED)
  #written: string | undefined

  constructor(node: Pick<RegistryNode, 'tracker' | 'clock' | 'options'>) {
    this.#node = node
  }

  /** Returns whether the diff has a report. */
  receive({ node, joins, leaves, updates, reason }: Diff): boolean {
    const { tracker, clock, options } = this.#node
    if (node === tracker.id || this.#received.size + tracker.count(TOPIC) === 0) return false
    const entry = [...joins, ...updates.map((each) => each.entry)].find(({ topic }) => topic === TOPIC)
    const known = this.#received.get(node)
    if (entry !== undefined && isReport(entry.meta)) {
      const { nodes, services, until } = entry.meta
      const purgeAt = clock.now() + Math.min(until - clock.wallNow(), options.permdownPeriodMs)
      this.#received.set(node, { nodes, services, purgeAt, isOrphan: false, ended: new Set() })
    } else if (known === undefined || !leaves.some(({ topic }) => topic === TOPIC)) return false
    else if (reason === undefined) this.#received.delete(node)
    else known.isOrphan = true
    return true
  }

  noteUp(node: NodeId): void {
    const { clock, options } = this.#node
    if (clock.now() <= (this.#firstMetAt ??= clock.now()) + options.downPeriodMs) this.#firstNodes.add(node)
  }

  notePurge(node: NodeId): void {
    this.#purged.set(tagOf(node), true)
  }

  /** The present reports count no more for this service, or for any. */
  end(service?: string): void {
    for (const report of this.#received.values()) {
      if (service === undefined) report.ended = 'all'
      else if (report.ended !== 'all') report.ended.add(service)
    }
  }

  /** Whether a node with a registry would say so if it had to give up these keys, and does not. */
  keepsKeys({ id, library }: NodeInfo, service: string): boolean {
    const report = this.#received.get(id)
    return (
      !WITHOUT_REPORTS.test(library) && (report === undefined || report.isOrphan || !lists(report, service))
    )
  }

  /** Returns a function that tells the strangers that count for a service, or for any. */
  strangersBeside(known: readonly NodeInfo[]): (service?: string) => Strangers {
    const now = this.#node.clock.now()
    for (const [node, { isOrphan, purgeAt }] of this.#received)
      if (isOrphan && purgeAt <= now) this.#received.delete(node)
    const believed = [...this.#received].filter(([node]) => this.#firstNodes.has(node))
    const knownTags = new Set(believed.length === 0 ? [] : known.map(({ id }) => tagOf(id)))
    const reports = believed.flatMap(([, report]) => {
      const unknown = report.nodes.filter((tag) => !knownTags.has(tag) && !this.#purged.has(tag))
      return unknown.length === 0 ? [] : { report, unknown }
    })
    return (service) => {
      const tags = new Set<string>()
      let [withInstance, purgedInMs] = [0, 0]
      for (const { report, unknown } of reports) {
        const { services, ended, purgeAt } = report
        if (ended === 'all' || (service !== undefined && (ended.has(service) || !lists(report, service))))
          continue
        for (const tag of unknown) tags.add(tag)
        if (service !== undefined) withInstance = Math.max(withInstance, services?.[service] ?? Infinity)
        purgedInMs = Math.max(purgedInMs, purgeAt - now)
      }
      return { count: tags.size, withInstance, purgedInMs }
    }
  }

  /** Without services, it withdraws the report. Returns false if this node has no room for it. */
  write(missed: readonly NodeId[], counts: ReadonlyMap<string, number>, purgedInMs: number): boolean {
    const { tracker, clock, options } = this.#node
    if (counts.size === 0) {
      tracker.untrack(this.#monitor)
      this.#written = undefined
      return true
    }
    const room = options.maxMetaBytes - BYTES.rest
    const nodes = missed.slice(0, Math.max(1, room / BYTES.tag)).map(tagOf)
    const all = Object.fromEntries(counts)
    const services = utf8Length(JSON.stringify([nodes, all])) <= room ? all : null
    const text = JSON.stringify([nodes, services])
    if (text === this.#written) return true
    const report: Report = { nodes, services, until: Math.round(clock.wallNow() + purgedInMs) }
    try {
      if (this.#written === undefined) tracker.track(this.#monitor, TOPIC, KEY, report)
      else tracker.update(this.#monitor, TOPIC, KEY, report)
    } catch (error) {
      if (error instanceof RollcallError) return false
      throw error
    }
    this.#written = text
    return true
  }
}
