import type { NodeId } from '../../core/frame.ts'
import type { RegistryNode } from '../api/node.ts'
import type { Diff } from '../../tracker/types.ts'
import { NODE_TOPIC } from '../../tracker/membership/node-entry.ts'
import type { LeverMark } from '../api/levers.ts'
import type { Authorize } from '../api/types.ts'
import { isAddedByLever, SERVICE_TOPIC, type ServiceEntry } from '../definition/instance.ts'
import { hasForeignAddress, isPlainlyOtherHost } from '../definition/local-addresses.ts'
import { groupByNode, type ServiceChange } from '../state/service-changes.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { Observer, OutlierStep, Step } from '../state/steps.ts'
import type { Authorizer } from './authorizer.ts'
import { HeldDiffs } from './held-diffs.ts'
import { InterfaceWatch } from './interface-watch.ts'
import { ownView } from './own-view.ts'
import { validate } from './validate.ts'

/** The stage before the index. It replaces what owners wrote by what readers see. The levers implement it. */
export interface Overrides {
  /** Converts the changes of a node to those that readers see. */
  review(changes: readonly ServiceChange[]): readonly ServiceChange[]
  /** The changes of other instances that follow from those that `review` has seen. */
  settle(): readonly ServiceChange[]
  /** The entry as readers see it. Returns `before` if that is the same. */
  show(written: ServiceEntry, before: ServiceEntry): ServiceEntry
  /** The reverse of `show`. */
  writtenOf(shown: ServiceEntry): ServiceEntry
  /** The lever that demands a freeze, if any. */
  readonly freeze: LeverMark | undefined
}

export interface LineParts extends Pick<
  RegistryNode,
  'tracker' | 'clock' | 'ticks' | 'nodeInfo' | 'afterEvents'
> {
  readonly authorizer: Authorizer
  readonly overrides: Overrides
  readonly index: ServiceIndex
}

/**
 * The one way into the index: hold, validate, authorize, overrides, index, observers.
 *
 * Every cause runs in the event queue of the tracker: its own events do anyway, and all others go through `enqueue`. So
 * what a listener causes comes after the events in progress. A stage calls nobody back.
 */
export class Line {
  readonly #parts: LineParts
  readonly #held = new HeldDiffs()
  readonly #interfaces: InterfaceWatch
  #observers: readonly Observer[] = []
  #isHeld = false
  #isFrozenByCaller = false
  /** `reauthorize` was called during the hold. */
  #mustReauthorize = false

  constructor(parts: LineParts) {
    this.#parts = parts
    this.#interfaces = new InterfaceWatch(parts, () => this.enqueue(() => this.#placeAgain()))
  }

  /** While it is true, readers see nothing new of the tracker. Overrides still act. */
  get frozen(): boolean {
    return this.#isHeld
  }

  /** Reads what the tracker already holds. The observers get each cause in this order. */
  start(observers: readonly Observer[]): void {
    this.#observers = observers
    const { tracker } = this.#parts
    this.enqueue(() => {
      this.#readNodes()
      const joins = tracker.list(SERVICE_TOPIC).map((entry) => ({ entry }))
      for (const [node, ofNode] of groupByNode(joins))
        this.receive({ node, joins: ofNode.map(({ entry }) => entry), ...NO_CHANGES })
    })
  }

  stop(): void {
    this.#interfaces.stop()
    this.#held.clear()
    this.#parts.authorizer.clear()
    this.#parts.index.clear()
  }

  /** Runs a cause now, or after those that are running and waiting. Never after `close`. It must not throw. */
  enqueue(cause: () => void): void {
    const { tracker, afterEvents } = this.#parts
    afterEvents(() => {
      if (!tracker.closed) cause()
    })
  }

  /** For the event `diff`. */
  receive(diff: Diff): void {
    // A node may write thousands of holds or presences a second, each in a diff of its own.
    if (diff.node === this.#parts.tracker.id && !concernsLookups(diff)) return
    if (this.#isHeld) this.#held.add(diff)
    else this.#pass(diff)
  }

  /** For an event about a node. `isLost`: it is known to be dead, or it was purged. */
  reviewNode(node: NodeId, isLost: boolean): void {
    if (this.#isHeld) return
    const { nodeInfo, index } = this.#parts
    const placed = this.#place(node)
    index.name(node, nodeInfo(node)?.name)
    this.#tell([...placed, ...this.#suspect(node), ...(isLost ? index.forgetSilent(node) : [])])
  }

  /**
   * This node has become isolated or behind, or is so no longer. Unlike a diff, that reaches the readers during a
   * freeze too.
   */
  degrade(reason: 'isolated' | 'behind', applies: boolean): void {
    const { index, clock } = this.#parts
    this.#tell(index.degrade(reason, applies ? clock.now() : undefined))
  }

  /**
   * An instance has become an outlier, or is none any more. That emits no event, so it skips the queue, and the very
   * next lookup knows it, also inside a listener.
   */
  avoid(step: OutlierStep): void {
    this.#parts.index.touch(step.service)
    this.#tell([step])
  }

  /** See `registry.freeze`. The hold begins at once, so that readers keep what they see in this moment. */
  freeze(): void {
    if (!this.#parts.tracker.closed) this.#isHeld = true
    this.enqueue(() => this.#settleFreeze(true))
  }

  unfreeze(): void {
    this.enqueue(() => this.#settleFreeze(false))
  }

  /** See `registry.reauthorize`. A new `authorize` counts for new writes at once. */
  reauthorize(authorize?: Authorize): void {
    const { authorizer, overrides, index } = this.#parts
    if (authorize !== undefined) {
      const owned = [...index.entries()].filter((entry) => !isAddedByLever(entry))
      authorizer.change(
        authorize,
        owned.map((shown) => overrides.writtenOf(shown)),
      )
    }
    this.enqueue(() => {
      this.#mustReauthorize = authorizer.isUsed
      this.#catchUp()
    })
  }

  /** The overrides have other rules, which give these changes. Call it within a cause. */
  override(changes: readonly ServiceChange[]): void {
    const { overrides, index } = this.#parts
    this.#tell([
      ...index.reviewSilent((shown) => overrides.show(overrides.writtenOf(shown), shown)),
      ...index.apply(groupByNode(changes), BY_LEVER),
    ])
    if (index.nodes.degraded.has('frozen') !== (overrides.freeze !== undefined))
      this.#settleFreeze(this.#isFrozenByCaller)
  }

  #pass(diff: Diff): void {
    const { tracker, authorizer, overrides, index } = this.#parts
    const { node, joins, updates, reason, reasons } = diff
    const facts = updates.findLast(({ entry }) => isOfNode(entry))?.entry ?? joins.findLast(isOfNode)
    const placed = facts === undefined ? [] : this.#placeAfterFactsOf(node)
    if (facts !== undefined) index.name(node, facts.key)

    const valid = validate(node === tracker.id ? ownView(diff) : diff)
    const authorized = authorizer.review(node, valid)
    const shown = overrides.review(authorized)
    const steps = index.apply(new Map([[node, shown]]), { by: 'owner', reason, reasons })
    // When a suspected node goes down, no event ends its suspicion. So the suspicion is read again with each diff.
    this.#tell([...placed, ...this.#suspect(node), ...steps])
    this.#settleOverrides()
  }

  #reauthorize(): void {
    const { authorizer, overrides, index } = this.#parts
    const shown = overrides.review(authorizer.reauthorize())
    this.#tell([
      ...index.apply(groupByNode(shown), { by: 'authorize', reason: undefined }),
      ...index.reviewSilent((before) => {
        const authorized = authorizer.reviewSilent(overrides.writtenOf(before))
        return authorized && overrides.show(authorized, before)
      }),
    ])
    this.#settleOverrides()
  }

  #settleOverrides(): void {
    const { tracker, overrides, index } = this.#parts
    const changes = tracker.closed ? [] : overrides.settle()
    if (changes.length > 0) this.#tell(index.apply(groupByNode(changes), BY_LEVER))
  }

  /** A freeze lasts while the caller or a lever wants it. */
  #settleFreeze(isFrozenByCaller: boolean): void {
    const { tracker, clock, overrides, index } = this.#parts
    if (tracker.closed) return
    const wasHeld = this.#isHeld
    this.#isFrozenByCaller = isFrozenByCaller
    this.#isHeld = isFrozenByCaller || overrides.freeze !== undefined
    this.#tell(index.degrade('frozen', this.#isHeld ? clock.now() : undefined))
    if (!wasHeld || !this.#isOpen()) return
    this.#readNodes()
    this.#catchUp()
    if (this.#isOpen()) this.#forgetNodes()
    // The time of the levers has stood still.
    if (this.#isOpen()) this.#settleOverrides()
  }

  /** Passes on what was held back, until a listener freezes or closes the registry. */
  #catchUp(): void {
    while (this.#isOpen()) {
      const diff = this.#held.shift()
      if (diff !== undefined) this.#pass(diff)
      else if (this.#mustReauthorize) {
        this.#mustReauthorize = false
        this.#reauthorize()
      } else return
    }
  }

  #isOpen(): boolean {
    return !this.#isHeld && !this.#parts.tracker.closed
  }

  #readNodes(): void {
    for (const { id } of this.#parts.tracker.nodes()) this.reviewNode(id, false)
  }

  /** Makes up for the events about lost nodes that came during a hold. */
  #forgetNodes(): void {
    const { nodeInfo, index } = this.#parts
    for (const node of new Set([...index.nodes.names.keys(), ...index.staleInstances.nodes()]))
      this.reviewNode(node, nodeInfo(node)?.reason !== 'silent')
  }

  /** If this node has other addresses, the verdict on each other node may change. */
  #placeAfterFactsOf(node: NodeId): Step[] {
    const { tracker, index } = this.#parts
    return (node === tracker.id ? [...index.nodes.names.keys()] : [node]).flatMap((each) => this.#place(each))
  }

  #place(node: NodeId): Step[] {
    const { tracker, nodeInfo, index } = this.#parts
    const info = nodeInfo(node)
    const isOther = info?.self === false && isPlainlyOtherHost(info.addresses, tracker.addresses)
    if (isOther && !index.nodes.isOnOtherHost(node)) this.#interfaces.doubt()
    return index.place(node, isOther)
  }

  /**
   * This machine has other addresses, so some nodes may turn out to be on it. It must have all addresses of such a node, because each
   * host gains 172.17.0.1 when a container starts. The end of a hold reads all nodes anyway.
   */
  #placeAgain(): void {
    const { index, tracker, nodeInfo } = this.#parts
    const others = this.#isHeld ? [] : [...index.nodes.onOtherHosts.keys()]
    const isForeign = hasForeignAddress(tracker.addresses)
    const here = others.filter((node) => !isForeign(nodeInfo(node)?.addresses ?? []))
    this.#tell([...here.flatMap((node) => this.#place(node)), ...index.reviewAddresses(tracker.id)])
  }

  #suspect(node: NodeId): Step[] {
    const { tracker, index } = this.#parts
    return index.suspect(node, index.nodes.names.has(node) ? tracker.suspicionOf(node) : undefined)
  }

  #tell(steps: readonly Step[]): void {
    if (steps.length > 0) for (const observer of this.#observers) observer.observe(steps)
  }
}

const isOfNode = ({ topic }: { readonly topic: string }): boolean => topic === NODE_TOPIC

const isForLookups = (entry: { readonly topic: string }): boolean =>
  entry.topic === SERVICE_TOPIC || isOfNode(entry)

const concernsLookups = ({ joins, leaves, updates }: Diff): boolean =>
  joins.some(isForLookups) || leaves.some(isForLookups) || updates.some(({ entry }) => isForLookups(entry))

const NO_CHANGES = { leaves: [], updates: [], reason: undefined } as const
const BY_LEVER = { by: 'lever', reason: undefined } as const
