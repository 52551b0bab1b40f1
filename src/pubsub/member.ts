import { outsideRequests } from '../base/context.ts'
import { RollcallError } from '../base/errors.ts'
import type { NodeId } from '../core/frame.ts'
import { MAX_WAIT_MS, type Outcome } from '../core/knowledge/state.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { PubSubEnd } from '../tracker/membership/node-entry.ts'
import type { ListedEnd, PubSubLink } from '../tracker/pubsub-port.ts'
import type { DropReason, Losses } from './losses.ts'
import type { ResolvedPubSubOptions } from './options.ts'
import { Receiver } from './receiver.ts'
import { MessageSender } from './sender.ts'
import type { PubSubEvents } from './types.ts'

/** The `Switchboard`, as the members of this node see it. */
export interface Board {
  readonly local: LocalNode
  readonly losses: Losses
  /** By name. A member that is closing is no longer here, but its sender is still announced. */
  readonly members: Map<string, OwnMember>
  /** The ends of other nodes that have this name. It returns the same array until something changes. */
  listed(name: string): readonly ListedEnd[]
  /** Creates an end with a new id. Call `announce` after `add` and `remove`, so that the other nodes learn of the change. */
  add<End extends MessageSender | Receiver>(
    name: string,
    role: PubSubEnd['role'],
    create: (end: PubSubEnd) => End,
  ): End
  remove(end: MessageSender | Receiver): void
  announce(): void
  /** Calls `nodeReady` of all members when the node is ready. */
  awaitReadiness(): void
}

/** One result of `createPubSub`, as its member sees it. */
export interface User {
  readonly options: ResolvedPubSubOptions
  /** Called when this node knows all members, and they send to it. It resolves `whenReady`. */
  ready(): void
  /** Returns false if nobody listens. */
  gap(node: NodeId): boolean
  problem(event: PubSubEvents['problem'][0]): void
  membersChanged(): void
}

/** This node as a member of one name. All its pubsubs of that name share one sender and one receiver. */
export class OwnMember {
  readonly sender: MessageSender
  /** Undefined while all users only publish. */
  receiver: Receiver | undefined
  readonly #board: Board
  readonly #name: string
  readonly #users = new Set<User>()
  /** The users that wait for the node to be ready. */
  readonly #joining = new Set<User>()
  /** The messages that were dropped for each node that is still known. */
  readonly #dropped = new Map<NodeId, number>()
  /** The wait of `#findMembers`. It is kept after it has ended, so that a node without a cluster does not wait 5 s in each `flush`. */
  #searched: Promise<void> | undefined
  readonly #createdAt: number
  #hasHeld = false
  #hasLoggedWait = false

  constructor(board: Board, name: string) {
    this.#board = board
    this.#name = name
    this.#createdAt = board.local.clock.now()
    const parts = {
      listed: () => board.listed(name),
      own: () => this.receiver?.own,
      mayLackMembers: () => this.#mayLackMembers(),
      drop: this.drop,
      overflows: (node: NodeId) => this.#overflows(node),
      overloaded: () => this.#overloaded(),
    }
    this.sender = board.add(name, 'sender', (end) => new MessageSender(board.local, end, parts))
  }

  /** The other nodes that are up, and receive. */
  get others(): NodeId[] {
    return this.#receivers(() => true)
  }

  get activeOthers(): NodeId[] {
    return this.#receivers(({ idle }) => idle !== true)
  }

  subscribed(): void {
    this.sender.hasSubscribed = true
    this.#board.local.waits.wake()
  }

  setIdle(isIdle: boolean): void {
    if (this.receiver?.setFlag('idle', isIdle) === true) this.#board.announce()
  }

  join(user: User): void {
    const board = this.#board
    const { publishOnly, maxQueueBytes } = user.options
    const isNews = this.#users.size === 0 || (!publishOnly && this.receiver === undefined)
    const parts = { listed: () => board.listed(this.#name), gap: this.#gap }
    if (!publishOnly)
      this.receiver ??= board.add(this.#name, 'receiver', (end) => new Receiver(board.local, end, parts))
    this.#users.add(user)
    this.#joining.add(user)
    this.sender.maxQueueBytes = Math.max(this.sender.maxQueueBytes, maxQueueBytes)
    if (this.#followUsers() || isNews) board.announce()
    board.awaitReadiness()
  }

  async nodeReady(): Promise<void> {
    const { receiver } = this
    const users = [...this.#joining]
    if (users.length === 0) return
    this.#joining.clear()
    // Of two nodes that announce themselves and then exchange their entries, at least one learns of the other.
    await this.#board.local.deliveries.exchanged()
    void this.#stopHolding()
    await receiver?.knowsMembers()
    this.#followUsers()
    for (const user of users) user.ready()
  }

  /** The program may exit right after `flush`. So it warns, once, if messages are still held because the node has not joined. */
  async flush(only?: NodeId): Promise<void> {
    await Promise.all([this.#flush(only), only === undefined && this.receiver?.knownToSenders()])
    if (this.#hasLoggedWait || !this.sender.isHolding || this.#board.local.knowledge.has('pubsub')) return
    this.#hasLoggedWait = true
    this.#board.losses.logNotJoined(this.#name)
  }

  async #flush(only?: NodeId): Promise<void> {
    if (this.sender.isHolding) {
      this.#hasHeld = true
      await this.#findMembers()
    }
    await this.sender.flush(only)
    if (!this.sender.isHoldingForLate || !this.#awaitsLateMembers()) return
    this.#hasHeld = true
    await this.#findLateMembers()
    await this.sender.flush(only)
  }

  /**
   * Waits until the other members have all messages. A pubsub of this name that is created meanwhile takes over the sender and its
   * streams, so its messages cannot overtake the earlier ones.
   */
  async leave(user: User): Promise<void> {
    const board = this.#board
    const { receiver } = this
    this.#users.delete(user)
    this.#joining.delete(user)
    const endsReceiver =
      receiver !== undefined && this.#users.values().every(({ options }) => options.publishOnly)
    if (endsReceiver) {
      // Queue what the last listeners have published while the receiver exists. Otherwise it could count as dropped for `no-member`.
      this.sender.seal()
      board.remove(receiver)
      this.receiver = undefined
    }
    if (this.#followUsers()) board.announce()
    await this.#flush()
    const isLast = this.#users.size === 0 && board.members.get(this.#name) === this
    if (isLast) {
      board.members.delete(this.#name)
      await this.sender.finish()
      if (this.#hasHeld && this.others.length > 0 && (this.#mayLackMembers() || this.#awaitsLateMembers()))
        board.losses.logLoneSeed(this.#name)
      board.remove(this.sender)
    }
    if (isLast || endsReceiver) board.announce()
  }

  changed(): void {
    for (const node of this.#dropped.keys())
      if (this.#board.local.nodeInfo(node) === undefined) this.#dropped.delete(node)
    for (const user of this.#users) user.membersChanged()
  }

  links(): PubSubLink[] {
    const now = this.#board.local.clock.now()
    const queues = [...this.sender.links.values(), ...(this.receiver ? [this.receiver.own] : [])]
    const byNode = new Map(queues.map((each) => [each.node, each]))
    const nodes = new Set([...byNode.keys(), ...this.#board.listed(this.#name).map(({ node }) => node)])
    return Array.from(nodes, (node) => {
      const { queue, way } = byNode.get(node) ?? {}
      return {
        name: this.#name,
        node,
        waiting: queue?.length ?? 0,
        waitingBytes: queue?.recordBytes ?? 0,
        behindMs: Math.round(now - (queue?.oldestAt ?? now)),
        dropped: this.#dropped.get(node) ?? 0,
        way: way ?? this.receiver?.links.values().find((inbox) => inbox.node === node)?.way,
      }
    })
  }

  unreached(problem: PubSubEvents['problem'][0]): void {
    if (this.#board.listed(this.#name).some(({ node }) => node === problem.where)) this.#tell(problem)
  }

  readonly drop = (reason: DropReason, count: number, node?: NodeId): void => {
    if (count === 0) return
    if (node !== undefined) this.#dropped.set(node, count + (this.#dropped.get(node) ?? 0))
    this.#board.losses.add({ name: this.#name, node, side: 'sender', reason, count })
  }

  /** Sets what the receiver asks for, and how it is listed. Returns whether the listing has changed. */
  #followUsers(): boolean {
    const { receiver } = this
    if (receiver === undefined) return false
    const users = [...this.#users].filter(({ options }) => !options.publishOnly)
    const subscribedOnly = users.every(({ options }) => options.subscribedOnly)
    // Interests begin only when the receiver is ready. So the first one has all topics that the program subscribed to during its start.
    outsideRequests(() => receiver.interests.enable(subscribedOnly && receiver.readyAt !== undefined))
    return receiver.setFlag('subscribedOnly', subscribedOnly)
  }

  #receivers(isMeant: (end: ListedEnd) => boolean): NodeId[] {
    const ends = this.#board
      .listed(this.#name)
      .filter((end) => end.role === 'receiver' && end.status === 'up' && isMeant(end))
    return [...new Set(ends.map(({ node }) => node))]
  }

  /**
   * Whether there may be members that this node has not found. That is so until a sync has named the other nodes. It is also unclear if
   * the node has met only a seed that knows nobody: the cluster may be new, or the seed has restarted and the others have yet to dial it.
   * A restart is assumed if the seeds were down before, or if this member never subscribed (a "job") and knows no receiver.
   */
  #mayLackMembers(): boolean {
    const [{ knowledge, tracker }, isJob] = [this.#board.local, !this.sender.hasSubscribed]
    if (!knowledge.has('pubsub')) return true
    const { firstSyncAt = -Infinity, hasInformedPeer, wereSeedsDown } = knowledge.state
    if (hasInformedPeer || this.#createdAt >= firstSyncAt + MAX_WAIT_MS || tracker.nodes().length > 2)
      return false
    return wereSeedsDown || (isJob && this.others.length === 0)
  }

  /**
   * Dials the seeds often while members may be missing, for at most 5 s, and only at the first call. Then it exchanges entries with the
   * neighbours, to learn of members that have just joined.
   */
  async #findMembers(): Promise<void> {
    const { waits, seedSearch, deliveries, views } = this.#board.local
    const found = (): Outcome | undefined =>
      this.sender.isWaitingForMembers && this.#mayLackMembers() ? undefined : 'assumed'
    await (this.#searched ??= waits.until(found).then(seedSearch.begin()))
    if (views.neighbours().length > 0) await deliveries.exchanged()
  }

  /** Whether this is a job whose seed has started less than 5 s ago. If that was a restart, further members are about to dial the seed. */
  #awaitsLateMembers(): boolean {
    const { knowledge } = this.#board.local
    return !this.sender.hasSubscribed && knowledge.has('pubsub') && !knowledge.has('job')
  }

  async #findLateMembers(): Promise<void> {
    const { waits, deliveries } = this.#board.local
    await waits.until(() => (this.#awaitsLateMembers() ? undefined : 'assumed'))
    await deliveries.exchanged()
  }

  async #stopHolding(): Promise<void> {
    const { local } = this.#board
    if (this.#mayLackMembers()) await this.#findMembers()
    if (this.#awaitsLateMembers()) {
      // A new subscriber must not get old messages. So only unknown nodes that started before this one get them. If a wrong wall clock
      // makes such a node look younger, it reports a gap instead.
      const known = new Set(local.tracker.nodes().map(({ id }) => id))
      const lifeOf = (node: NodeId): number => local.nodeInfo(node)?.incarnation ?? Infinity
      this.sender.stopHolding((node) => !known.has(node) && lifeOf(node) < lifeOf(local.tracker.id))
      await this.#findLateMembers()
    }
    this.sender.stopHolding()
  }

  #overflows(node: NodeId): void {
    const message = `more than ${this.sender.maxQueueBytes} bytes (maxQueueBytes) wait for the member ${node}, so its oldest messages are dropped`
    this.#tell({ where: node, error: new RollcallError('ROLLCALL_LIMIT_EXCEEDED', message) })
  }

  #overloaded(): void {
    const message = `the messages of one turn of the event loop exceeded ${this.sender.maxQueueBytes} bytes (maxQueueBytes), so the rest was dropped. Await flush() within a burst`
    const where = this.#board.local.tracker.id
    this.#tell({ where, error: new RollcallError('ROLLCALL_LIMIT_EXCEEDED', message) })
  }

  #tell(problem: PubSubEvents['problem'][0]): void {
    for (const user of [...this.#users]) user.problem(problem)
  }

  readonly #gap = (node: NodeId, count: number): void => {
    this.#board.local.pubsub.counts.gaps++
    this.#board.losses.add({ name: this.#name, node, side: 'receiver', reason: 'gap', count })
    const users = [...this.#users].filter(({ options }) => !options.publishOnly)
    if (!users.map((user) => user.gap(node)).includes(true)) this.#board.losses.logGap(this.#name, node)
  }
}
