import { outsideRequests } from '../base/context.ts'
import type { Timer } from '../base/time/clock.ts'
import { sleep } from '../base/time/waits.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { PubSubEnd } from '../tracker/membership/node-entry.ts'
import type { ListedEnd } from '../tracker/pubsub-port.ts'
import { BatchParts } from './batch-parts.ts'
import { BatchQueue, isHole, type Batch } from './batch-queue.ts'
import { BatchWriter } from './batch-writer.ts'
import type { DropReason } from './losses.ts'
import { Outbox } from './outbox.ts'
import type { OwnMessages } from './own-messages.ts'
import type { Draft } from './records.ts'

export interface MessageSenderParts {
  /** The ends of other nodes. The same array until they change. */
  readonly listed: () => readonly ListedEnd[]
  /** Undefined if this node only publishes. */
  readonly own: () => OwnMessages | undefined
  readonly mayLackMembers: () => boolean
  /** Calls no code of the program. */
  readonly drop: (reason: DropReason, count: number, node?: NodeId) => void
  /** The queue of this member has begun to overflow. Never called from within `publish`. */
  readonly overflows: (node: NodeId) => void
  /** The turn that has just ended had more messages than a queue holds. */
  readonly overloaded: () => void
}

interface Addressee {
  readonly node: NodeId
  readonly name: string | undefined
}

/** The batches that a new sender holds for members that it has yet to learn of. Each such member gets them when it appears. */
interface Early {
  readonly queue: BatchQueue
  /** The receivers that have got these batches, by `keyOf`. One that is forgotten and returns must not get them again. */
  readonly served: Map<string, Outbox>
  isForOthers: boolean
}

/** The same batches, kept longer for the members that a restarted seed has yet to hear from. */
interface Late extends Early {
  readonly isFor: (node: NodeId) => boolean
}

/** Gives the batches of this node to the outbox of each member. */
export class MessageSender {
  readonly end: PubSubEnd
  /** By `keyOf` of their receivers. */
  readonly links = new Map<string, Outbox>()
  maxQueueBytes = 0
  /** Whether this member has ever had a subscription. If not, its messages are only for other nodes, and are lost if none gets them. */
  hasSubscribed = false
  readonly #local: LocalNode
  readonly #parts: MessageSenderParts
  readonly #self: Addressee
  readonly #batches: BatchWriter
  /** The members whose queues have begun to overflow in this turn. */
  readonly #overflowing: NodeId[] = []
  #listed: readonly ListedEnd[] | undefined
  /** Undefined once this node knows all members. */
  #early: Early | undefined = {
    queue: new BatchQueue(),
    served: new Map(),
    isForOthers: false,
  }
  #late: Late | undefined
  /** When the last batch was made. */
  #publishedAt: number | undefined
  #series = 0
  #turn: Timer | undefined
  #isStopped = false

  constructor(local: LocalNode, end: PubSubEnd, parts: MessageSenderParts) {
    this.#local = local
    this.end = end
    this.#parts = parts
    this.#self = { node: local.tracker.id, name: local.tracker.name }
    this.#batches = new BatchWriter(local.clock, {
      hand: (batch) => this.#hand(batch),
      memberOf: (to) => [this.#self, ...this.links.values()].find(({ name }) => name === to)?.node ?? to,
    })
  }

  /** Returns false if the message does not fit into this turn. */
  publish(draft: Draft, to: string | undefined): boolean {
    if (this.#isStopped) {
      this.#parts.drop('stopped', 1)
      return true
    }
    const fits = this.#batches.add(draft, to, this.maxQueueBytes)
    const held = this.#early ?? this.#late
    if (held !== undefined) held.isForOthers ||= to !== this.#self.node
    this.#local.pubsub.counts.sent++
    this.#writeSoon()
    return fits
  }

  /** Puts all that was published until now into the queues. */
  seal(): void {
    this.#batches.sealAll()
  }

  /** Whether messages wait for members that are still unknown. */
  get isHolding(): boolean {
    return this.#early?.isForOthers === true
  }

  get isHoldingForLate(): boolean {
    return (this.#early ?? this.#late)?.isForOthers === true
  }

  get isWaitingForMembers(): boolean {
    return this.#early !== undefined
  }

  /**
   * Keeps no more messages for unknown members, and counts those that nobody has got.
   *
   * @param isLate - until the next call, it still keeps them for the members on these nodes
   */
  stopHolding(isLate?: (node: NodeId) => boolean): void {
    this.seal()
    this.update()
    const held = this.#early ?? this.#late
    this.#late = isLate && held && { ...held, isFor: isLate }
    if (this.#early === undefined) return
    const { queue, served } = this.#early
    const { hasSubscribed } = this
    this.#early = undefined
    const reached = [...served.values()].filter(({ isUnserved }) => !isUnserved)
    const isFound = !this.#parts.mayLackMembers() || reached.length > 0
    const isGiven = (batch: Batch): boolean =>
      reached.some((each) => this.#isFor(batch, each)) ||
      (hasSubscribed && (isFound || batch.to !== undefined) && this.#isFor(batch, this.#self))
    let count = reached.length > 0 || (isFound && hasSubscribed) ? 0 : queue.first
    const members = [...served.values(), ...(this.#parts.own() ? [this.#self] : [])]
    for (const batch of queue.toArray()) {
      if (!isHole(batch)) count += isGiven(batch) ? 0 : batch.count
      // `#give` has counted a hole as dropped for each member that got it. A hole that no member got is counted here.
      else if (!members.some((each) => this.#isFor(batch, each))) this.#parts.drop('burst', batch.count)
    }
    this.#parts.drop(isFound ? 'no-member' : 'not-joined', count)
  }

  /** Resolves when each known member has all messages so far, or makes no progress. With `only`, it waits just for that node. */
  async flush(only?: NodeId): Promise<void> {
    this.seal()
    this.update()
    const isAsked = ({ node }: Addressee): boolean => only === undefined || node === only
    const waits = outsideRequests(() => [
      // Wait for the next turn. With no receiver to wait for, a loop of `publish` and `await flush()` would starve the event loop.
      this.#turn && sleep(this.#local.clock, 0),
      ...this.links.values().map((outbox) => (isAsked(outbox) ? outbox.flushed() : undefined)),
      isAsked(this.#self) ? this.#parts.own()?.queue.emptied() : undefined,
    ]).filter((wait) => wait !== undefined)
    if (waits.length > 0) this.#writeSoon()
    await Promise.all(waits)
  }

  /** Sends the end mark to each receiver, also to those that appear meanwhile. Resolves when each has it, or makes no progress. */
  async finish(): Promise<void> {
    const ended = new Set<Outbox>()
    this.seal()
    for (;;) {
      this.update()
      const rest = new Set(this.links.values()).difference(ended)
      if (rest.size === 0) return
      for (const outbox of rest) ended.add(outbox)
      await Promise.all(rest.values().map(async (outbox) => outbox.end()))
    }
  }

  /** Matches the outboxes to the receivers that other nodes list. It calls no code of the program, so `publish` may call it. */
  update(): void {
    const listed = this.#parts.listed()
    if (listed !== this.#listed && !this.#isStopped)
      outsideRequests(() => this.#follow((this.#listed = listed)))
  }

  stop(): void {
    this.#isStopped = true
    this.stopHolding()
    this.#turn?.cancel()
    this.#turn = undefined
    // Count and log the loss here (M3). A member that was cut off for the whole life of this sender cannot report a gap.
    for (const outbox of this.links.values()) this.#parts.drop('unconfirmed', outbox.stop(), outbox.node)
    this.links.clear()
  }

  #follow(listed: readonly ListedEnd[]): void {
    const receivers = new Map(
      listed.filter(({ role }) => role === 'receiver').map((end) => [keyOf(end), end]),
    )
    for (const [key, outbox] of this.links) {
      if (receivers.has(key)) continue
      outbox.giveUp('closed')
      this.links.delete(key)
    }
    for (const [key, end] of receivers) {
      const isUp = end.status === 'up'
      const outbox = isUp
        ? this.links.getOrInsertComputed(key, () => this.#newOutbox(end))
        : this.links.get(key)
      this.#parts.drop('down', (isUp ? outbox?.returned() : outbox?.giveUp('down')) ?? 0, end.node)
    }
  }

  #newOutbox({ node, id }: ListedEnd): Outbox {
    const ids = { sender: this.end.id, receiver: id, series: this.#series++ }
    const key = keyOf({ node, id })
    const held = this.#early ?? (this.#late?.isFor(node) === true ? this.#late : undefined)
    const early = held?.served.has(key) === false ? held : undefined
    const outbox = new Outbox(this.#local, node, ids, early ? undefined : this.#publishedAt)
    if (early === undefined) return outbox
    early.served.set(key, outbox)
    outbox.queue.skip(early.queue.first)
    this.#parts.drop('overflow', early.queue.first, node)
    for (const batch of early.queue.toArray()) this.#give(batch, outbox)
    return outbox
  }

  #hand(batch: Batch): void {
    this.update()
    const own = this.#parts.own()
    let isGiven = own !== undefined && this.#give(batch, own)
    // A message with `to` is never left out: it may be a reply, and the request may have arrived before the interest in the reply's topic.
    // A hole is never left out either, because its topics are unknown.
    const mayLeaveOut = batch.to === undefined && !isHole(batch)
    let parts: BatchParts | undefined
    for (const outbox of this.links.values()) {
      const buckets = mayLeaveOut ? outbox.buckets : undefined
      const part = buckets === undefined ? batch : (parts ??= new BatchParts(batch)).partFor(buckets)
      outbox.leftOut += batch.count - (part?.count ?? 0)
      if (part === undefined || this.#give(part, outbox)) isGiven = true
    }
    this.#publishedAt = batch.at
    if (isGiven)
      for (const outbox of this.links.values())
        if (!outbox.isWanted && this.#isFor(batch, outbox)) outbox.missed += batch.count
    const held = this.#early ?? this.#late
    held?.queue.push(batch, this.maxQueueBytes)
    if (this.#early === undefined && !isGiven) this.#parts.drop('no-member', batch.count)
  }

  /** Returns whether the batch now waits for this member. */
  #give(batch: Batch, member: Outbox | OwnMessages): boolean {
    if (!this.#isFor(batch, member)) return false
    const { queue, node } = member
    if (!member.isWanted) {
      queue.skip(batch.count)
      return false
    }
    const { isOverflowing } = queue
    this.#parts.drop('overflow', queue.push(batch, this.maxQueueBytes), node)
    if (isHole(batch)) this.#parts.drop('burst', batch.count, node)
    if (queue.isOverflowing && !isOverflowing) this.#overflowing.push(node)
    return true
  }

  /** `to` is an id or a name, and a known id wins. So a node that takes another node's id as its name does not get that node's messages. */
  #isFor({ to }: Batch, { node, name }: Addressee): boolean {
    return to === undefined || to === node || (to === name && this.#local.nodeInfo(to) === undefined)
  }

  #writeSoon(): void {
    this.#turn ??= outsideRequests(() => this.#local.clock.setTimer(this.#write, 0))
  }

  readonly #write = (): void => {
    this.#turn = undefined
    const wasFull = this.#batches.endTurn()
    for (const outbox of this.links.values()) outbox.write()
    this.#parts.own()?.deliver()
    for (const node of this.#overflowing.splice(0)) this.#parts.overflows(node)
    if (wasFull) this.#parts.overloaded()
  }
}

/** Names an end in the whole cluster. Each node chooses its own ids, and no node id has a line feed. */
export const keyOf = ({ node, id }: Pick<ListedEnd, 'node' | 'id'>): string => `${node}\n${id}`
