import { outsideRequests } from '../base/context.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { PubSubEnd } from '../tracker/membership/node-entry.ts'
import type { ListedEnd } from '../tracker/pubsub-port.ts'
import { Inbox, type InboxOwner, type Incoming } from './inbox.ts'
import { OwnMessages } from './own-messages.ts'
import { keyOf } from './sender.ts'
import { Interests } from './interests.ts'
import { TopicListeners } from './topic-listeners.ts'

export interface ReceiverParts {
  /** The ends of other nodes. */
  readonly listed: () => readonly ListedEnd[]
  readonly gap: (node: NodeId, count: number) => void
}

/** Takes the messages of all senders of one name, also those of this node, and gives them to the subscribers. */
export class Receiver implements InboxOwner {
  readonly local: LocalNode
  /** As the node lists it. */
  end: PubSubEnd
  readonly interests: Interests
  readonly subscriptions: TopicListeners
  /** By `keyOf` of their senders. */
  readonly links = new Map<string, Inbox>()
  readonly own: OwnMessages
  readyAt: number | undefined
  readonly #parts: ReceiverParts
  readonly #ready: PromiseWithResolvers<void> = Promise.withResolvers()
  #knowsMembers = false
  #isStopped = false

  constructor(local: LocalNode, end: PubSubEnd, parts: ReceiverParts) {
    this.local = local
    this.end = end
    this.#parts = parts
    this.interests = new Interests(local.clock, (interest) =>
      this.links.forEach((inbox) => inbox.tell(interest)),
    )
    this.subscriptions = new TopicListeners(this.interests)
    this.own = new OwnMessages(this)
  }

  /** Call it when this node knows all members. Resolves when each sender has opened a stream or has not within 5 s, and at `stop`. */
  knowsMembers(): Promise<void> {
    this.#knowsMembers = true
    this.update()
    return this.#ready.promise
  }

  /** Resolves when each sender has confirmed the subscriptions of this moment, has gone, or has been silent for 5 s. */
  async knownToSenders(): Promise<void> {
    const waits = this.links.values().map(({ answers }) => answers.known())
    await Promise.all(outsideRequests(() => waits.filter((wait) => wait !== undefined).toArray()))
  }

  /** Returns whether `end` has changed. A flag that is false is left out, because each node stores the ends of all others. */
  setFlag(flag: 'subscribedOnly' | 'idle', isSet: boolean): boolean {
    const { [flag]: wasSet = false, ...rest } = this.end
    this.end = isSet ? { ...rest, [flag]: true } : rest
    return isSet !== wasSet
  }

  gap(node: NodeId, count: number): void {
    if (!this.#isStopped) this.#parts.gap(node, count)
  }

  /**
   * While this node catches up after a pause, it may learn in one turn that a sender has come and gone. `update` would never see that
   * sender, and report no gap (M3). So its inbox is created at once.
   */
  expect(end: ListedEnd): void {
    const wasPaused = this.readyAt !== undefined && !this.local.knowledge.has('caughtUp')
    if (wasPaused && end.role === 'sender' && end.status !== 'down')
      this.links.getOrInsertComputed(keyOf(end), () => new Inbox(this, end.node))
  }

  /** Matches the inboxes to the senders that other nodes list. The receiver becomes ready here, once no first stream is awaited. */
  update(): void {
    if (this.#isStopped) return
    const senders = new Map(
      this.#parts
        .listed()
        .filter(({ role }) => role === 'sender')
        .map((end) => [keyOf(end), end]),
    )
    for (const [key, { node, status }] of senders)
      if (status === 'up') this.links.getOrInsertComputed(key, () => new Inbox(this, node)).isThere()
    for (const [key, inbox] of this.links) {
      const sender = senders.get(key)
      if ((sender?.status ?? 'down') === 'down' && inbox.wentAway() && sender === undefined)
        this.links.delete(key)
    }
    if (!this.#knowsMembers || this.links.values().some(({ isAwaited }) => isAwaited)) return
    this.readyAt ??= this.local.clock.now()
    this.#ready.resolve()
  }

  /** Ignores a sender that is not listed here, or not up. That one tries again. Otherwise as `Inbox.read`. */
  async accept(node: NodeId, incoming: Incoming): Promise<boolean> {
    this.update()
    // If the node has restarted, the stream of its old sender may still be open. End it, so that its gap comes before the new messages.
    for (const old of this.links.values()) if (old.node === node && !old.isUp) old.stop()
    this.update()
    const inbox = this.links.get(keyOf({ node, id: incoming.hello.sender }))
    return inbox?.isUp === true && inbox.read(incoming)
  }

  stop(): void {
    this.#isStopped = true
    this.own.stop()
    this.interests.stop()
    for (const inbox of this.links.values()) inbox.stop()
    this.links.clear()
    this.#ready.resolve()
  }
}
