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

/** What a node on the smaller side of a split tells the nodes that start there. They have never heard of the other side. */
type Report = {
  /** The tags of the nodes that it has met and now misses. */
  readonly nodes: readonly string[]
  /** For each service whose keys it must give up, how many of these nodes have an instance. Null if the list is too long. */
  readonly services: Readonly<Record<string, number>> | null
  /** When it will have purged them, ms since the epoch. */
  readonly until: number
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

/** An id has 52 characters, and a report may name hundreds. */
const tagOf = (node: NodeId): string => hashText(node, 0).toString(36)

/** Writes the report of this node, and reads those of the others. */
export class MissingReports {
  readonly #node: Pick<RegistryNode, 'tracker' | 'clock' | 'options'>
  readonly #monitor = new Monitor()
  /** By author. A report outlasts its author, because the other side is still there after a restart on this one. */
  readonly #received = new Map<
    NodeId,
    { readonly report: Report; readonly purgeAt: number; isOrphan: boolean }
  >()
  /** A node that returns from a split may still miss those that have left meanwhile. They must not count again here. */
  readonly #purged = new BoundedMap<string, true>(MAX_PURGED)
  #written: string | undefined

  constructor(node: Pick<RegistryNode, 'tracker' | 'clock' | 'options'>) {
    this.#node = node
  }

  get isEmpty(): boolean {
    return this.#received.size === 0
  }

  get services(): string[] {
    return [...this.#received.values()].flatMap(({ report }) => Object.keys(report.services ?? {}))
  }

  /** Returns whether the diff has a report. */
  receive({ node, joins, leaves, updates, reason }: Diff): boolean {
    const { tracker, clock, options } = this.#node
    if (node === tracker.id || (this.isEmpty && tracker.count(TOPIC) === 0)) return false
    const entry = [...joins, ...updates.map((each) => each.entry)].find(({ topic }) => topic === TOPIC)
    const known = this.#received.get(node)
    if (entry !== undefined && isReport(entry.meta)) {
      const leftMs = Math.min(entry.meta.until - clock.wallNow(), options.permdownPeriodMs)
      this.#received.set(node, { report: entry.meta, purgeAt: clock.now() + leftMs, isOrphan: false })
    } else if (known === undefined || !leaves.some(({ topic }) => topic === TOPIC)) return false
    else if (reason === undefined) this.#received.delete(node)
    else known.isOrphan = true
    return true
  }

  notePurge(node: NodeId): void {
    this.#purged.set(tagOf(node), true)
  }

  /** Forgets the reports of nodes that are gone, unless they last beyond this time of `clock.now()`. */
  dropOrphans(until: number): void {
    for (const [node, { isOrphan, purgeAt }] of this.#received)
      if (isOrphan && purgeAt <= until) this.#received.delete(node)
  }

  /** Of the reports that list the service. Without one, of all reports. */
  strangers(known: readonly NodeInfo[], service?: string): Strangers {
    const now = this.#node.clock.now()
    this.dropOrphans(now)
    const knownTags = new Set(this.isEmpty ? [] : known.map(({ id }) => tagOf(id)))
    const tags = new Set<string>()
    let [withInstance, purgedInMs] = [0, 0]
    for (const { report, purgeAt } of this.#received.values()) {
      const { nodes, services } = report
      const unknown = nodes.filter((tag) => !knownTags.has(tag) && !this.#purged.has(tag))
      const isForAll = services === null || service === undefined
      if (unknown.length === 0 || !(isForAll || Object.hasOwn(services, service))) continue
      for (const tag of unknown) tags.add(tag)
      withInstance = Math.max(
        withInstance,
        Math.min(nodes.length, isForAll ? Infinity : (services[service] ?? 0)),
      )
      purgedInMs = Math.max(purgedInMs, purgeAt - now)
    }
    return { count: tags.size, withInstance, purgedInMs }
  }

  /** Without nodes or services, it withdraws the report. Returns false if this node has no room for it. */
  write(missed: readonly NodeId[], counts: ReadonlyMap<string, number>, purgedInMs: number): boolean {
    const { tracker, clock, options } = this.#node
    if (missed.length === 0 || counts.size === 0) {
      tracker.untrack(this.#monitor)
      this.#written = undefined
      return true
    }
    const room = options.maxMetaBytes - BYTES.rest
    const nodes = missed.slice(0, Math.max(1, room / BYTES.tag)).map(tagOf)
    const services = Object.fromEntries(counts)
    const text = JSON.stringify([nodes, services])
    if (text === this.#written) return true
    const until = Math.round(clock.wallNow() + purgedInMs)
    const report: Report = { nodes, services: utf8Length(text) <= room ? services : null, until }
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
