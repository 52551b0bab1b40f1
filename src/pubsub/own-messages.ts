import { outsideRequests } from '../base/context.ts'
import type { Timer } from '../base/time/clock.ts'
import type { NodeId } from '../core/frame.ts'
import { BatchQueue, isHole } from './batch-queue.ts'
import { Source, type Audience } from './source.ts'

/** The messages of a node for its own subscribers. They have a queue and a limit like those for any member, but need no stream. */
export class OwnMessages {
  readonly queue = new BatchQueue()
  readonly node: NodeId
  readonly name: string
  readonly isWanted = true
  readonly way = undefined
  /** The messages below this number are the backlog of a pubsub that has closed. They are not for one that is created after it. */
  closedEnd = 0
  readonly #audience: Audience
  readonly #source: Source
  /** A batch is partly delivered, because the event loop needed a turn. The next slice continues with it. */
  #isInBatch = false
  #turn: Timer | undefined
  #isRunning = false

  constructor(audience: Audience) {
    const { id, name } = audience.local.tracker
    this.node = id
    this.name = name
    this.#audience = audience
    this.#source = new Source(audience, id)
  }

  /** The messages that no listener has got yet. */
  get undelivered(): number {
    return this.queue.end - Math.max(this.queue.first, this.#source.next)
  }

  /** Delivers what was published until now. What the listeners publish waits for the next turn, so they cannot starve the event loop. */
  deliver(): void {
    const { queue } = this
    if (this.#isRunning || queue.length === 0) return
    this.#turn?.cancel()
    if (!this.#audience.subscriptions.isDelivering) this.#deliverSlice()
    if (queue.length > 0)
      this.#turn = outsideRequests(() => this.#audience.local.clock.setTimer(() => this.deliver(), 0))
  }

  stop(): void {
    this.#turn?.cancel()
    this.queue.confirm(this.queue.end)
  }

  #deliverSlice(): void {
    const { queue } = this
    this.#isRunning = true
    for (const { end } = queue; queue.first < end;) {
      if (!this.#isInBatch) this.#begin()
      this.#isInBatch = !this.#source.deliver()
      if (this.#isInBatch) break
      queue.confirm(this.#source.next)
    }
    this.#isRunning = false
  }

  #begin(): void {
    const { queue } = this
    const first = queue.next
    const batch = queue.take()
    this.#source.begin(batch && isHole(batch) ? queue.next : first, batch?.records ?? Buffer.of())
  }
}
