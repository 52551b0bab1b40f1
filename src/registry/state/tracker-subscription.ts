import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { RollcallError } from '../../errors.ts'
import { NODE_TOPIC } from '../../tracker/membership/node-entry.ts'
import { throwUncaught } from '../../tracker/uncaught.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { Diff, Suspicion, NodeInfo } from '../../tracker/types.ts'
import { HeldDiffs } from '../stages/held-diffs.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'

export interface TrackerSubscriptionHandler {
  applied(diff: Diff): void
  /** The suspicion about a node changed. */
  suspicionChanged(node: NodeId): void
  /** A node that is down is known to be dead, or was purged. */
  lost(node: NodeId): void
  /** A hold has ended. `isSilent` tells which nodes are down as `silent` now. */
  settled(isSilent: (node: NodeId) => boolean): void
  /** Everything must be authorized again. */
  reauthorize(): void
  /** An isolation began or ended. Also called during a hold. */
  isolated(began: boolean): void
  /** The tracker has closed. */
  failed(error: RollcallError): void
}

/** Payload of the events about one node. */
interface NodeEvent {
  readonly node: NodeInfo
}

const SUSPICION_EVENTS = ['node_suspected', 'node_flapping', 'node_recovered'] as const
const LOSSES = ['node_dead', 'node_purged'] as const

/**
 * Follows a tracker: its diffs, the names of its nodes, and suspicions. During a hold everything stays as it is;
 * changes are delivered on release.
 */
export class TrackerSubscription {
  readonly #tracker: Tracker
  readonly #handler: TrackerSubscriptionHandler
  readonly #names = new Map<NodeId, string>()
  readonly #pending = new HeldDiffs()
  /** During a hold: the suspicions at its start. */
  #suspicions: ReadonlyMap<NodeId, Suspicion | undefined> | undefined
  #releasing = false
  /** `reauthorize` was called during a hold or a release. */
  #mustReauthorize = false
  /** Callbacks of `betweenDiffs` that wait for the end of a release. */
  readonly #afterRelease: (() => void)[] = []
  #incarnation = 0
  #detach: () => void = () => undefined

  constructor(tracker: Tracker, handler: TrackerSubscriptionHandler) {
    this.#tracker = tracker
    this.#handler = handler
  }

  /** Current incarnation of this node. */
  get incarnation(): number {
    return this.#incarnation
  }

  /** Name of a node; '' while it is not known yet. */
  nodeName(node: NodeId): string {
    return this.#names.get(node) ?? ''
  }

  suspicionOf(node: NodeId): Suspicion | undefined {
    return this.#suspicions === undefined ? this.#tracker.suspicionOf(node) : this.#suspicions.get(node)
  }

  get #isHeld(): boolean {
    return this.#suspicions !== undefined
  }

  /** Delivers what the tracker already holds, then every change. */
  start(): void {
    const tracker = this.#tracker
    const onDiff = (diff: Diff): void => this.#receive(diff)
    const onUp = ({ node: { id, name } }: NodeEvent): void => {
      if (!this.#isHeld) this.#names.set(id, name)
    }
    const onLost = ({ node: { id } }: NodeEvent): void => {
      if (!this.#isHeld) this.#handler.lost(id)
    }
    const onPurged = ({ node: { id } }: NodeEvent): void => {
      if (!this.#isHeld) this.#names.delete(id)
    }
    const onSuspicion = ({ node: { id } }: NodeEvent): void => {
      if (!this.#isHeld) this.#handler.suspicionChanged(id)
    }
    const onIsolated = (): void => this.#handler.isolated(true)
    const onIsolationEnded = (): void => this.#handler.isolated(false)
    const onError = (error: RollcallError): void => {
      // An `error` event without listeners is thrown. Our own listener must not prevent that.
      if (tracker.listenerCount('error') === 1) throwUncaught(error)
      this.#handler.failed(error)
    }
    const onClose = (): void => this.#handler.failed(new RollcallError('ROLLCALL_CLOSED'))
    tracker.on('diff', onDiff).on('node_up', onUp).on('node_purged', onPurged)
    for (const event of LOSSES) tracker.on(event, onLost)
    for (const event of SUSPICION_EVENTS) tracker.on(event, onSuspicion)
    tracker.on('isolated', onIsolated).on('isolation_ended', onIsolationEnded)
    tracker.on('error', onError).on('close', onClose)
    this.#detach = () => {
      tracker.off('diff', onDiff).off('node_up', onUp).off('node_purged', onPurged)
      for (const event of LOSSES) tracker.off(event, onLost)
      for (const event of SUSPICION_EVENTS) tracker.off(event, onSuspicion)
      tracker.off('isolated', onIsolated).off('isolation_ended', onIsolationEnded)
      tracker.off('error', onError).off('close', onClose)
    }
    this.#replay()
  }

  stop(): void {
    this.#detach()
    this.#pending.clear()
  }

  /** Calls the handler between two diffs: now, after the events that are being dispatched, or when the hold ends. */
  reauthorize(): void {
    this.#tracker.afterEvents(() => {
      if (this.#isHeld || this.#releasing) this.#mustReauthorize = true
      else this.#handler.reauthorize()
    })
  }

  /** Calls back between two diffs, also during a hold: now, or after the events that are being dispatched. */
  betweenDiffs(callback: () => void): void {
    this.#tracker.afterEvents(() => {
      if (this.#releasing) this.#afterRelease.push(callback)
      else callback()
    })
  }

  /** Holds back all changes until `release`. */
  hold(): void {
    this.#suspicions = new Map(this.#tracker.nodes().map(({ id }) => [id, this.suspicionOf(id)]))
  }

  /** Delivers the changes that were held back. A handler may call `hold` again; then the rest is held back again. */
  release(): void {
    const suspicions = this.#suspicions
    this.#suspicions = undefined
    this.#readNodes(suspicions ?? new Map())
    // Called by a handler during a release: the outer call continues.
    if (this.#releasing) return
    this.#releasing = true
    while (!this.#isHeld) {
      const diff = this.#pending.shift()
      if (diff !== undefined) this.#deliver(diff)
      else if (this.#mustReauthorize) {
        this.#mustReauthorize = false
        this.#handler.reauthorize()
      } else break
    }
    this.#releasing = false
    if (!this.#isHeld) this.#forgetNodes()
    for (const callback of this.#afterRelease.splice(0)) this.betweenDiffs(callback)
  }

  #receive(diff: Diff): void {
    if (diff.node === this.#tracker.id) this.#readIncarnation(diff)
    // Changes that handlers cause during a release are delivered after the others.
    if (this.#isHeld || this.#releasing) this.#pending.add(diff)
    else this.#deliver(diff)
  }

  #deliver(diff: Diff): void {
    for (const entry of diff.joins) this.#readName(entry)
    for (const { entry } of diff.updates) this.#readName(entry)
    this.#handler.applied(diff)
  }

  /** Reads the names and suspicions of the present nodes. */
  #readNodes(suspicions: ReadonlyMap<NodeId, Suspicion | undefined>): void {
    for (const { id, name } of this.#tracker.nodes()) {
      this.#names.set(id, name)
      if (suspicions.get(id) !== this.#tracker.suspicionOf(id)) this.#handler.suspicionChanged(id)
    }
  }

  /** Forgets nodes that disappeared during the hold. */
  #forgetNodes(): void {
    const known = new Map(this.#tracker.nodes().map(({ id, reason }) => [id, reason]))
    for (const id of this.#names.keys()) if (!known.has(id)) this.#names.delete(id)
    this.#handler.settled((id) => known.get(id) === 'silent')
  }

  #replay(): void {
    for (const { id, name, self, incarnation } of this.#tracker.nodes()) {
      this.#names.set(id, name)
      if (self) this.#incarnation = incarnation
    }
    const byNode = new Map<NodeId, Entry<Json>[]>()
    for (const entry of this.#tracker.list(SERVICE_TOPIC)) {
      const entries = byNode.get(entry.node)
      if (entries === undefined) byNode.set(entry.node, [entry])
      else entries.push(entry)
    }
    for (const [node, joins] of byNode) {
      this.#handler.applied({ node, joins, leaves: [], updates: [], reason: undefined })
    }
  }

  #readName({ node, topic, key }: Entry<Json>): void {
    if (topic === NODE_TOPIC) this.#names.set(node, key)
  }

  #readIncarnation({ joins, updates }: Diff): void {
    for (const { incarnation } of joins) this.#incarnation = incarnation
    for (const { entry } of updates) this.#incarnation = entry.incarnation
  }
}
