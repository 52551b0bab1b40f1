import type { NodeId } from '../../../core/frame.ts'
import { entrySizeOf } from '../../../core/heap-size.ts'
import type { Clock } from '../../../tracker/ports.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import type { NodeInfo, Suspicion } from '../../../tracker/types.ts'
import { incarnationOf, ownerOf, type ServiceEntry } from '../../definition/instance.ts'
import type { DegradedReason } from '../../api/events.ts'
import type { Lever, LeverAuthor, LeverEndReason } from '../../api/levers.ts'
import type { Cause } from '../../observers/announcer.ts'
import type { ServiceChange } from '../../state/service-changes.ts'
import type { ServiceIndex } from '../../state/service-index.ts'
import { BoundedLog } from './bounded-log.ts'
import { sizeOfChanges, STEP_BYTES, VERDICT_EVENTS } from './steps.ts'
import type { NodeVerdict, Note, Stamp, Step } from './steps.ts'

/** Notes have their own part of the memory. So many changes of services cannot push them out, nor the reverse. */
const NOTE_SHARE = 1 / 4

export interface JournalPorts {
  readonly tracker: Tracker
  readonly clock: Clock
  readonly index: ServiceIndex
  readonly maxJournalBytes: number
  /** The incarnation of this node. */
  readonly incarnation: () => number
}

/** The payload of the events in `VERDICT_EVENTS`. */
interface VerdictEvent {
  readonly node: NodeInfo
  readonly reason?: NodeVerdict['reason']
}

/**
 * Keeps the last steps of what lookups see, and the last verdicts and levers. It makes one object for each diff, none for
 * an entry, and no text. `history.ts` and `why.ts` read it.
 */
export class Journal {
  readonly #ports: JournalPorts
  readonly #steps: BoundedLog<Step>
  readonly #notes: BoundedLog<Note>
  /** The suspicions after the last step. */
  readonly #suspicions = new Map<NodeId, Suspicion>()
  readonly #degraded = new Set<DegradedReason>()
  #horizon: Pick<Stamp, 'at' | 'revision'>
  #order = 0
  #unfollow: () => void = () => undefined

  constructor(ports: JournalPorts) {
    const { maxJournalBytes, clock } = ports
    this.#ports = ports
    this.#horizon = { at: clock.wallNow(), revision: 0 }
    this.#notes = new BoundedLog(maxJournalBytes * NOTE_SHARE)
    this.#steps = new BoundedLog(maxJournalBytes * (1 - NOTE_SHARE), ({ at, revision }) => {
      this.#horizon = { at, revision }
    })
  }

  /** The earliest state that the steps lead back to. */
  get horizon(): Pick<Stamp, 'at' | 'revision'> {
    return this.#horizon
  }

  /** The present suspicions, as lookups see them. */
  get suspicions(): ReadonlyMap<NodeId, Suspicion> {
    return this.#suspicions
  }

  /** The present reasons for `degraded`. */
  get degraded(): ReadonlySet<DegradedReason> {
    return this.#degraded
  }

  /** A new list, oldest first. */
  steps(): Step[] {
    return this.#steps.list()
  }

  /** A new list, oldest first. */
  notes(): Note[] {
    return this.#notes.list()
  }

  /** Keeps the verdicts of the tracker, until `stop`. */
  start(): void {
    const { tracker } = this.#ports
    const listeners = VERDICT_EVENTS.map((kind) => {
      const listener = (event: VerdictEvent): void => this.#judged(kind, event)
      tracker.on(kind, listener)
      return { kind, listener }
    })
    this.#unfollow = () => {
      for (const { kind, listener } of listeners) tracker.off(kind, listener)
    }
  }

  /** Drops everything. */
  stop(): void {
    this.#unfollow()
    this.#steps.clear()
    this.#notes.clear()
    this.#suspicions.clear()
    this.#horizon = this.#stamp(0)
  }

  /** The index has applied these changes of one node. Cost: one pass over them. */
  applied(node: NodeId, changes: readonly ServiceChange[], cause: Cause): void {
    // A suspicion ends without an event when its node goes down.
    this.reviewSuspicion(node)
    if (changes.length === 0) return
    const { index, maxJournalBytes } = this.#ports
    const { reason, reasons, isLever = false } = cause
    const { order, at, revision, bytes } = this.#stamp(sizeOfChanges(changes, cause, maxJournalBytes))
    const nodeName = index.nodes.nameOf(node)
    // Field by field: `...` is slower, and a diff as the cause would keep its lists alive.
    this.#steps.add({
      kind: 'services',
      order,
      at,
      revision,
      bytes,
      node,
      nodeName,
      changes,
      reason,
      reasons,
      isLever,
    })
  }

  /** The suspicion about a node may have changed. A node that is forgotten has none. */
  reviewSuspicion(node: NodeId): void {
    const { nodes } = this.#ports.index
    const before = this.#suspicions.get(node)
    const after = nodes.nameOf(node) === '' ? undefined : nodes.suspicionOf(node)
    if (after === before) return
    if (after === undefined) this.#suspicions.delete(node)
    else this.#suspicions.set(node, after)
    this.#steps.add({ kind: 'suspicion', node, before, ...this.#stamp(STEP_BYTES) })
  }

  /** The instances of a silent node can no longer be returned as stale ones. */
  staleEnded(node: NodeId): void {
    this.#steps.add({ kind: 'stale_ended', node, ...this.#stamp(STEP_BYTES) })
  }

  /** A rule of this node changed an instance of a silent node, or dropped it. */
  staleReplaced(entry: ServiceEntry, by: ServiceEntry | undefined): void {
    this.#steps.add({ kind: 'stale_replaced', entry, by, ...this.#stamp(STEP_BYTES + entrySizeOf(entry)) })
  }

  /** This process began or ended to avoid an instance, given by its id. */
  outlierChanged(service: string, instance: string, isOutlier: boolean): void {
    const node = ownerOf(instance)
    this.#steps.add({
      kind: isOutlier ? 'outlier' : 'outlier_ended',
      service,
      instance,
      node,
      nodeName: this.#ports.index.nodes.nameOf(node),
      incarnation: incarnationOf(instance),
      ...this.#stamp(STEP_BYTES + service.length + instance.length),
    })
  }

  /** An isolation or a freeze began or ended. */
  degradedChanged(kind: 'degraded' | 'restored', reason: DegradedReason): void {
    const { tracker, incarnation } = this.#ports
    if (kind === 'degraded') this.#degraded.add(reason)
    else this.#degraded.delete(reason)
    const self = { node: tracker.id, nodeName: tracker.name, incarnation: incarnation() }
    this.#steps.add({ kind, reason, ...self, ...this.#stamp(STEP_BYTES) })
  }

  /** A lever came into force, or it ended for this reason. */
  leverChanged(lever: Lever, { id: node, name: nodeName }: LeverAuthor, reason?: LeverEndReason): void {
    this.#notes.add({
      kind: reason === undefined ? 'lever_pulled' : 'lever_ended',
      lever,
      reason,
      node,
      nodeName,
      incarnation: this.#ports.tracker.nodeInfo(node)?.incarnation ?? 0,
      ...this.#stamp(STEP_BYTES + 2 * JSON.stringify(lever).length),
    })
  }

  #judged(kind: NodeVerdict['kind'], { node: info, reason }: VerdictEvent): void {
    const { id: node, name: nodeName, incarnation, silentMs } = info
    const { order, at, revision, bytes } = this.#stamp(STEP_BYTES + nodeName.length)
    this.#notes.add({ kind, order, at, revision, bytes, node, nodeName, incarnation, reason, silentMs })
  }

  #stamp(bytes: number): Stamp {
    const { clock, index } = this.#ports
    return { order: ++this.#order, at: clock.wallNow(), revision: index.revision, bytes }
  }
}
