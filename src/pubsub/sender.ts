import { outsideRequests } from '../base/context.ts'
import type { Timer } from '../base/time/clock.ts'
import { sleep } from '../base/time/waits.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { PubSubEnd } from '../tracker/membership/node-entry.ts'
import type { ListedEnd } from '../tracker/pubsub-port.ts'
import { BatchQueue, type Batch } from './batch-queue.ts'
import { Outbox } from './outbox.ts'
import type { OwnMessages } from './own-messages.ts'
import { writeRecord, type Draft } from './records.ts'

const BATCH_BYTES = 64 * 1024

export interface SenderParts {
  /** The ends of other nodes. The same array until they change. */
  readonly listed: () => readonly ListedEnd[]
  /** Undefined if this node only publishes. */
  readonly own: () => OwnMessages | undefined
}

/** Collects the messages of one turn of the event loop in batches, and gives those to the outbox of each member. */
export class Sender {
  readonly end: PubSubEnd
  /** By `keyOf` of their receivers. */
  readonly links = new Map<string, Outbox>()
  maxQueueBytes = 0
  readonly #local: LocalNode
  readonly #parts: SenderParts
  #listed: readonly ListedEnd[] | undefined
  /** All batches so far, for members that this node has yet to learn of. Undefined once it knows them all. */
  #early: BatchQueue | undefined = new BatchQueue()
  /** The receivers that have got them. One that is forgotten and returns must not get them again. */
  readonly #served = new Set<string>()
  /** When the last batch was made. */
  #publishedAt: number | undefined
  #series = 0
  /** The batch that is being filled. */
  #scratch: Buffer | undefined
  #length = 0
  #count = 0
  #to: NodeId | undefined
  #turn: Timer | undefined
  #isStopped = false

  constructor(local: LocalNode, end: PubSubEnd, parts: SenderParts) {
    this.#local = local
    this.end = end
    this.#parts = parts
  }

  publish(draft: Draft, to: NodeId | undefined): void {
    if (to !== this.#to || this.#length + draft.mostBytes > BATCH_BYTES) this.seal()
    this.#to = to
    this.#local.pubsub.counts.sent++
    if (draft.mostBytes > BATCH_BYTES / 2) {
      this.seal()
      const records = Buffer.allocUnsafeSlow(draft.mostBytes)
      this.#hand({ records: records.subarray(0, writeRecord(draft, records, 0)), count: 1, to })
    } else {
      this.#length = writeRecord(draft, (this.#scratch ??= Buffer.allocUnsafeSlow(BATCH_BYTES)), this.#length)
      this.#count++
    }
    this.#writeSoon()
  }

  /** Ends the batch that is being filled. */
  seal(): void {
    if (this.#count === 0) return
    // A part of Node's pool would keep all of the pool in memory, and the limit of a queue would not hold.
    const records = Buffer.allocUnsafeSlow(this.#length)
    this.#scratch?.copy(records, 0, 0, this.#length)
    const count = this.#count
    this.#length = this.#count = 0
    this.#hand({ records, count, to: this.#to })
  }

  /** Whether messages wait for members that are still unknown. */
  get isHolding(): boolean {
    return this.#early !== undefined && this.#early.end + this.#count > 0
  }

  /** This node knows all members now. */
  knowsMembers(): void {
    this.update()
    this.#early = undefined
    this.#served.clear()
  }

  /** Resolves when each known member has all messages so far, or makes no progress. */
  async flush(): Promise<void> {
    this.seal()
    this.update()
    const waits = [
      // Otherwise a loop of `publish` and `flush` would starve the event loop while nobody receives.
      this.#turn && sleep(this.#local.clock, 0),
      ...this.links.values().map((outbox) => outbox.flushed()),
      this.#parts.own()?.queue.emptied(),
    ].filter((wait) => wait !== undefined)
    if (waits.length > 0) this.#writeSoon()
    await Promise.all(waits)
  }

  /** Ends each stream with its mark, also those of members that come meanwhile. */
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

  /** Follows the receivers that other nodes list. It calls no code of the program, so `publish` may call it. */
  update(): void {
    const listed = this.#parts.listed()
    if (listed !== this.#listed && !this.#isStopped)
      outsideRequests(() => this.#follow((this.#listed = listed)))
  }

  stop(): void {
    this.#isStopped = true
    this.#turn?.cancel()
    this.#turn = undefined
    for (const outbox of this.links.values()) {
      // A member that has been cut off for the whole life of this sender cannot know of the loss.
      if (outbox.unconfirmed > 0)
        this.#local.warn(
          `the pubsub ${JSON.stringify(this.end.name)} has closed, and the node ${outbox.node} has not confirmed its last ${outbox.unconfirmed} messages`,
        )
      outbox.giveUp('closed', true)
    }
    this.links.clear()
    this.#early = undefined
  }

  #follow(listed: readonly ListedEnd[]): void {
    const receivers = new Map(
      listed.filter(({ role }) => role === 'receiver').map((end) => [keyOf(end), end]),
    )
    for (const [key, outbox] of this.links) {
      if (receivers.has(key)) continue
      outbox.giveUp('closed', false)
      this.links.delete(key)
    }
    for (const [key, end] of receivers) {
      if (end.status === 'up') this.links.getOrInsertComputed(key, () => this.#newOutbox(end)).connect()
      else this.links.get(key)?.giveUp('down', true)
    }
  }

  #newOutbox({ node, id }: ListedEnd): Outbox {
    const ids = { sender: this.end.id, receiver: id, series: this.#series++ }
    const key = keyOf({ node, id })
    const early = this.#served.has(key) ? undefined : this.#early
    if (early !== undefined) this.#served.add(key)
    const outbox = new Outbox(this.#local, node, ids, early ? undefined : this.#publishedAt, early?.first)
    for (const batch of early?.toArray() ?? []) if (isFor(batch, node)) outbox.push(batch, this.maxQueueBytes)
    return outbox
  }

  #hand(batch: Batch): void {
    const { maxQueueBytes } = this
    const { clock, tracker, pubsub } = this.#local
    this.update()
    for (const outbox of this.links.values()) if (isFor(batch, outbox.node)) outbox.push(batch, maxQueueBytes)
    if (isFor(batch, tracker.id))
      pubsub.counts.dropped += this.#parts.own()?.queue.push(batch, maxQueueBytes) ?? 0
    this.#publishedAt = clock.now()
    this.#early?.push(batch, maxQueueBytes)
  }

  #writeSoon(): void {
    this.#turn ??= outsideRequests(() => this.#local.clock.setTimer(this.#write, 0))
  }

  readonly #write = (): void => {
    this.#turn = undefined
    this.seal()
    for (const outbox of this.links.values()) outbox.write()
    this.#parts.own()?.deliver()
  }
}

const isFor = ({ to }: Batch, node: NodeId): boolean => to === undefined || to === node

/** Names an end in the whole cluster. Each node chooses its own ids, and no node id has a line feed. */
export const keyOf = ({ node, id }: Pick<ListedEnd, 'node' | 'id'>): string => `${node}\n${id}`
