import { outsideRequests } from '../base/context.ts'
import { Emitter } from '../base/emitter.ts'
import { RollcallError } from '../base/errors.ts'
import { subscription, type Subscription } from '../base/subscription.ts'
import { argumentError, checkOptions } from '../base/validation.ts'
import type { NodeId } from '../core/frame.ts'
import { checkName } from '../tracker/arguments.ts'
import { localNodeOf, type LocalNode } from '../tracker/local-node.ts'
import { monitorsOfSubscription } from '../tracker/monitors/listeners.ts'
import type { PubSubDriver } from '../tracker/pubsub-port.ts'
import type { Tracker } from '../tracker/tracker.ts'
import type { AnyTopics, MetaOf } from '../tracker/types.ts'
import { WIRE_LIMITS } from '../wire/limits.ts'
import type { OwnMember, User } from './member.ts'
import { resolvePubSubOptions, type PubSubOptions } from './options.ts'
import { draftOf } from './records.ts'
import type { Listener, Subscriber } from './topic-listeners.ts'
import { Switchboard } from './switchboard.ts'
import type { Payload, PublishOptions, PubSubEvents, PubSubMessage } from './types.ts'

const PUBLISH_OPTIONS = ['event', 'to']

/**
 * Sends messages to the subscribers of a topic on all members. Nothing is stored. A message arrives at most once, and in the order
 * of its sender. A loss causes the event `gap`.
 *
 * @typeParam Topics - the type of the payloads of each topic, as in `{ [room: string]: Line }`. Nothing checks it at run time
 */
export class PubSub<Topics = AnyTopics> extends Emitter<PubSubEvents> {
  readonly #local: LocalNode
  readonly #member: OwnMember
  readonly #user: User
  readonly #subscriber: Subscriber = { ends: new Set(), ownFirst: 0, ownEnd: Infinity }
  readonly #watchers = new Set<() => void>()
  readonly #ready: PromiseWithResolvers<boolean> = Promise.withResolvers()
  readonly #detach: () => void
  #closing: Promise<void> | undefined
  /** `delivering`: it closes, but its subscribers still get the last messages of this node, and may answer them. */
  #state: 'open' | 'delivering' | 'left' = 'open'
  #isClosedByProgram = false

  /** @internal Use `createPubSub`. */
  constructor(local: LocalNode, given: PubSubOptions) {
    super(['gap', 'problem', 'close'])
    const options = resolvePubSubOptions(given)
    this.#local = local
    if (local.tracker.closed) throw closedError()
    // The driver may come from another copy of this package, so `instanceof Switchboard` cannot check it.
    const board = (local.pubsub.driver ??= new Switchboard(local)) as PubSubDriver &
      Pick<Switchboard, 'memberOf'>
    this.#member = board.memberOf(options.name)
    this.#user = {
      options,
      ready: () => this.#ready.resolve(true),
      gap: (node) => this.closed || this.dispatch('gap', { node }),
      problem: (event) => this.closed || this.dispatch('problem', event),
      membersChanged: () => this.#watchers.forEach((watcher) => watcher()),
    }
    local.closeHooks.add(this.#onNodeClosing)
    // A node that finds its id in use by another process closes without running `closeHooks`. The pubsub must close then too.
    this.#detach = local.tracker.attach({ close: () => this.#close() })
    this.#member.join(this.#user)
    this.#subscriber.ownFirst = this.#member.receiver?.own.closedEnd ?? 0
  }

  /** True after `close`, and when the node is closing. A listener that gets the last messages still sees false, because it may answer. */
  get closed(): boolean {
    return (this.#state !== 'open' || this.#local.tracker.closed) && !this.#isAnswering
  }

  /** @internal The id of this node. */
  get id(): NodeId {
    return this.#local.tracker.id
  }

  /** @internal The other nodes to which a message goes now. */
  get members(): readonly NodeId[] {
    return this.#member.others
  }

  /** @internal The `members` that have not called `setIdle(true)`. */
  get activeMembers(): readonly NodeId[] {
    return this.#member.activeOthers
  }

  /** @internal Tells the other nodes whether the program has stopped using this member. It changes no delivery. */
  setIdle(isIdle: boolean): void {
    if (!this.closed) outsideRequests(() => this.#member.setIdle(isIdle))
  }

  /** @internal Calls back whenever `members` may have changed. A member that stops cleanly leaves after its last message. */
  watchMembers(listener: () => void): () => void {
    this.#watchers.add(listener)
    return () => void this.#watchers.delete(listener)
  }

  /**
   * Resolves with true when the node is ready, and the other members send to it. From then on, a subscription gets all that they
   * publish. It waits at most 5 s for a member that cannot connect. Resolves with false if the pubsub closes first. Never rejects.
   *
   * A seed that finds no other node for 10 s counts as ready, as in `serve`. `publish` and `subscribe` need not wait for it.
   */
  async whenReady(): Promise<boolean> {
    if (!(await this.#ready.promise)) return false
    await this.#member.receiver?.knownToSenders()
    return !this.closed
  }

  /**
   * Calls the listener with each message of the topic. It counts at once. With the option `subscribedOnly`, it counts for the
   * messages of other nodes after the next `flush` or `whenReady`. If the listener throws, the other subscribers
   * still get the message, and the error surfaces as `uncaughtException`. Nothing waits for an async listener.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_LIMIT_EXCEEDED` and `ROLLCALL_CLOSED`.
   *
   * @param options - `until`: the subscription ends with this socket, monitor or `AbortSignal`, or whatever else `Monitor.of` follows
   * @example
   * pubsub.subscribe('room:lobby', ({ json }) => socket.send(json), { until: socket })
   */
  subscribe<Topic extends string>(
    topic: Topic,
    listener: (message: PubSubMessage<MetaOf<Topics, Topic, Payload>>) => void,
    options: { readonly until?: object | undefined } = {},
  ): Subscription {
    checkOptions(options, ['until'])
    checkName('topic', topic, WIRE_LIMITS.maxKeyBytes)
    if (typeof (listener as unknown) !== 'function')
      throw argumentError('The listener', listener, 'must be a function')
    const until = monitorsOfSubscription(listener, options.until)
    if (until.some(({ closed }) => closed)) return subscription(() => undefined)
    if (this.closed) throw closedError()
    const { receiver } = this.#member
    if (receiver === undefined || this.#user.options.publishOnly)
      throw argumentError('The topic', topic, 'a pubsub with the option publishOnly cannot subscribe')
    this.#member.subscribed()
    return subscription(receiver.subscriptions.add(topic, listener as Listener, until, this.#subscriber))
  }

  /**
   * Sends a message to the subscribers of a topic on all members, this node included. It never waits, and calls no listener. The
   * payload is copied at once.
   *
   * A payload is a `Uint8Array` or JSON, of at most 4 MiB. Fields that are `undefined` are left out, and `toJSON` is called. What
   * JSON would change, such as `NaN` or a `Map`, is refused.
   *
   * Throws only for a mistake of the caller: `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_LIMIT_EXCEEDED` for a long payload, and
   * `ROLLCALL_CLOSED` after `close`. What cannot be sent after a stop of the node is dropped, counted and logged.
   *
   * @returns false if the messages of this turn of the event loop exceed `maxQueueBytes`. This message and the rest of the turn are
   * then dropped, with the events `problem` and `gap`. Await `flush` before you go on. True does not mean that the message will arrive
   */
  publish<Topic extends string>(
    topic: Topic,
    payload: MetaOf<Topics, Topic, Payload | object>,
    options?: PublishOptions,
  ): boolean {
    if (options !== undefined) checkOptions(options, PUBLISH_OPTIONS)
    const { event, to } = options ?? {}
    checkName('topic', topic, WIRE_LIMITS.maxKeyBytes)
    if (event !== undefined) checkName('event', event, WIRE_LIMITS.maxKeyBytes)
    if (to !== undefined) checkName('to', to, WIRE_LIMITS.maxKeyBytes)
    // Encoding runs the getters and `toJSON` of the payload, which may call `publish` or `close`. So the state is read only after it.
    const draft = draftOf(topic, event ?? 'message', payload)
    if (this.#isClosedByProgram && !this.#isAnswering) throw closedError()
    if (this.#state !== 'left') return this.#member.sender.publish(draft, to)
    this.#member.drop('stopped', 1)
    return true
  }

  /** @internal As `flush`, but it waits only for this member. */
  flushTo(node: NodeId): Promise<void> {
    return this.#closing ?? this.#member.flush(node)
  }

  /**
   * Resolves when the listeners of each member have had all that was published until now. A fast sender awaits it now and then, so
   * that no queue overflows. A member that makes no progress for 5 s is not awaited until it does again. Never rejects.
   *
   * With the option `subscribedOnly`, it also waits until each sender knows the present subscriptions. One that is silent for 5 s is
   * not awaited, and causes a `gap` if it has left out messages.
   */
  flush(): Promise<void> {
    return this.#closing ?? this.#member.flush()
  }

  /**
   * Gives the subscribers the last messages of this node, and ends the subscriptions. Until then, only their listeners may publish.
   * Resolves when the other members have these messages too, with the limit of `flush`. The node stays open. A pubsub also closes with
   * its node. Idempotent. Never rejects.
   */
  close(): Promise<void> {
    this.#isClosedByProgram = true
    return this.#close()
  }

  /** For `using`, which does not wait for the other members. */
  [Symbol.dispose](): void {
    void this.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #isAnswering(): boolean {
    return this.#state === 'delivering' && this.#member.receiver?.subscriptions.isDelivering === true
  }

  readonly #onNodeClosing = (): { readonly work: Promise<void> } => ({ work: this.#close() })

  #close(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing
    // A listener may call `close` again, before `#leave` has returned.
    const { promise, resolve }: PromiseWithResolvers<void> = outsideRequests(() => Promise.withResolvers())
    this.#closing = promise
    resolve(outsideRequests(() => this.#leave()))
    return promise
  }

  async #leave(): Promise<void> {
    const member = this.#member
    const own = this.#subscriber.ends.size > 0 ? member.receiver?.own : undefined
    this.#state = 'delivering'
    this.#ready.resolve(false)
    member.sender.seal()
    if (own !== undefined) this.#subscriber.ownEnd = own.closedEnd = own.queue.end
    const delivered = own?.queue.emptied()
    own?.deliver()
    // `deliver` has usually finished a short backlog. Then nothing is awaited, so the subscriptions end before `close` returns.
    if (own?.queue.awaited !== 0 && delivered !== undefined) await delivered
    this.#state = 'left'
    for (const end of this.#subscriber.ends) end()
    await member.leave(this.#user)
    this.#local.closeHooks.delete(this.#onNodeClosing)
    this.#detach()
    this.dispatch('close')
  }
}

const closedError = (): RollcallError =>
  new RollcallError('ROLLCALL_CLOSED', 'the pubsub or its node is closed')

/**
 * Creates a pubsub on a tracker or a registry. One serves all topics of a process. Several of one name on one node share their
 * streams, and the largest `maxQueueBytes` counts.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_INVALID_OPTION` and `ROLLCALL_CLOSED`. Throws `ROLLCALL_LIMIT_EXCEEDED` above 32
 * names on one node.
 *
 * @example
 * const pubsub = createPubSub<{ [room: string]: Line }>(registry)
 */
export function createPubSub<Topics = AnyTopics>(
  node: Tracker | { readonly tracker: Tracker },
  options: PubSubOptions = {},
): PubSub<Topics> {
  return outsideRequests(() => new PubSub<Topics>(localNodeOf(node), options))
}
