import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { RepeatedWarnings } from '../tracker/log/repeated-warnings.ts'
import type { PubSubEnd } from '../tracker/membership/node-entry.ts'
import type { ListedEnd } from '../tracker/pubsub-port.ts'
import { Receiver } from './receiver.ts'
import type { ResolvedPubSubOptions } from './options.ts'
import { Sender } from './sender.ts'
import type { PubSubEvents } from './types.ts'

/** What all members of a node share. */
export interface Board {
  readonly local: LocalNode
  readonly warnings: RepeatedWarnings
  /** By name. A member that is closing is no longer here, but its sender is still announced. */
  readonly members: Map<string, Member>
  /** The ends of other nodes that have this name. It returns the same array until something changes. */
  listed(name: string): readonly ListedEnd[]
  /** `announce` must follow, also after `remove`. */
  add<End extends Sender | Receiver>(
    name: string,
    role: PubSubEnd['role'],
    create: (end: PubSubEnd) => End,
  ): End
  remove(end: Sender | Receiver): void
  announce(): void
}

/** One result of `createPubSub`, as its member sees it. */
export interface User {
  readonly options: ResolvedPubSubOptions
  /** Returns false if nobody listens. */
  gap(node: NodeId): boolean
  problem(event: PubSubEvents['problem'][0]): void
  membersChanged(): void
}

/** This node as a member of one name. All its pubsubs of that name share one sender and one receiver. */
export class Member {
  readonly sender: Sender
  /** Undefined while all users only publish. */
  receiver: Receiver | undefined
  readonly #board: Board
  readonly #name: string
  readonly #users = new Set<User>()

  constructor(board: Board, name: string) {
    this.#board = board
    this.#name = name
    const parts = { listed: () => board.listed(name), own: () => this.receiver?.own }
    this.sender = board.add(name, 'sender', (end) => new Sender(board.local, end, parts))
  }

  /** The other nodes that are up, and receive. */
  get others(): NodeId[] {
    const ends = this.#board
      .listed(this.#name)
      .filter(({ role, status }) => role === 'receiver' && status === 'up')
    return [...new Set(ends.map(({ node }) => node))]
  }

  /** Resolves when this node knows all members, and they send to it. Resolves with false if the node closes first. */
  async join(user: User): Promise<boolean> {
    const board = this.#board
    const { publishOnly, maxQueueBytes } = user.options
    const isNews = this.#users.size === 0 || (!publishOnly && this.receiver === undefined)
    const parts = { listed: () => board.listed(this.#name), gap: (node: NodeId) => this.#gap(node) }
    if (!publishOnly)
      this.receiver ??= board.add(this.#name, 'receiver', (end) => new Receiver(board.local, end, parts))
    const { sender, receiver } = this
    this.#users.add(user)
    sender.maxQueueBytes = Math.max(sender.maxQueueBytes, maxQueueBytes)
    if (isNews) board.announce()
    // Of two nodes that announce themselves and then exchange their entries, at least one learns of the other.
    if (!(await board.local.readiness.wait(true))) return false
    await board.local.catchingUp.exchanged()
    sender.knowsMembers()
    await receiver?.knowsMembers()
    return true
  }

  async flush(): Promise<void> {
    if (this.sender.isHolding) await this.#board.local.catchingUp.exchanged()
    await this.sender.flush()
  }

  /** Waits until the other members have all messages. A user that comes meanwhile goes on with the same streams, and so in order. */
  async leave(user: User): Promise<void> {
    const board = this.#board
    const { receiver } = this
    this.#users.delete(user)
    const endsReceiver =
      receiver !== undefined && this.#users.values().every(({ options }) => options.publishOnly)
    if (endsReceiver) {
      board.remove(receiver)
      this.receiver = undefined
    }
    await this.flush()
    const isLast = this.#users.size === 0 && board.members.get(this.#name) === this
    if (isLast) {
      board.members.delete(this.#name)
      await this.sender.finish()
      board.remove(this.sender)
    }
    if (isLast || endsReceiver) board.announce()
  }

  changed(): void {
    for (const user of this.#users) user.membersChanged()
  }

  unreached(problem: PubSubEvents['problem'][0]): void {
    if (!this.#board.listed(this.#name).some(({ node }) => node === problem.where)) return
    for (const user of [...this.#users]) user.problem(problem)
  }

  #gap(node: NodeId): void {
    const { local, warnings } = this.#board
    local.pubsub.counts.gaps++
    const users = [...this.#users].filter(({ options }) => !options.publishOnly)
    if (users.map((user) => user.gap(node)).includes(true)) return
    const name = local.nodeInfo(node)?.name
    const text = `the pubsub ${JSON.stringify(this.#name)} may have missed messages of the node ${name === undefined ? node : `${name} (${node})`}. Listen to its event gap to handle that`
    warnings.warn({ kind: 'gap', where: `${this.#name} ${node}`, text: () => text })
  }
}
