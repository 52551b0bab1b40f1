import { outsideRequests } from '../base/context.ts'
import { RollcallError, toError } from '../base/errors.ts'
import type { Timer } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { waitAtMost } from '../base/time/waits.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import { MAX_PUBSUB_ENDS, type PubSubEnd } from '../tracker/membership/node-entry.ts'
import type { Channel } from '../tracker/ports.ts'
import type { ListedEnd, PubSubDriver, PubSubLink } from '../tracker/pubsub-port.ts'
import { decodePubSubMessage, encodePubSubMessage } from '../wire/pubsub-message.ts'
import { Losses } from './losses.ts'
import { OwnMember, type Board } from './member.ts'
import { PROGRESS_LIMIT_MS } from './progress-deadline.ts'
import { Receiver } from './receiver.ts'
import type { MessageSender } from './sender.ts'

/** A member without a stream for this long is reported as unreachable. It is the time for two dials that time out, 5 s each by default. */
const UNREACHED_MS = 10_000
const MAX_NAMES = MAX_PUBSUB_ENDS / 2
const REFUSED = new Error('this node does not take the stream')
const BROKEN_RULES: ReadonlySet<string> = new Set(['ROLLCALL_FRAME_INVALID', 'ROLLCALL_FRAME_LIMIT'])

/** All pubsubs of one node. It announces their ends, follows those of other nodes, and leads each stream to its receiver. */
export class Switchboard implements PubSubDriver, Board {
  readonly members = new Map<string, OwnMember>()
  readonly losses: Losses
  readonly local: LocalNode
  readonly #ends = new Set<MessageSender | Receiver>()
  #listed: Map<string, ListedEnd[]> | undefined
  #turn: Timer | undefined
  /** For how long each member has had no stream, although its node is up and not suspected. */
  #missingMs = new Map<NodeId, number>()
  #serial = 0
  /** The ends of this node have changed. `#update` then sends one beat for all changes of the turn, without waiting for the next period. */
  #isUnsent = false
  #awaitsReadiness = false

  constructor(local: LocalNode) {
    this.local = local
    this.losses = new Losses(local)
  }

  listed(name: string): readonly ListedEnd[] {
    this.#listed ??= Map.groupBy(this.local.pubsub.ends(), (end) => end.name)
    return this.#listed.getOrInsertComputed(name, () => [])
  }

  /** Throws `ROLLCALL_LIMIT_EXCEEDED`. */
  memberOf(name: string): OwnMember {
    if (
      this.members.has(name) ||
      this.#ends
        .values()
        .filter(({ end }) => end.role === 'sender')
        .toArray().length < MAX_NAMES
    )
      return this.members.getOrInsertComputed(name, () => new OwnMember(this, name))
    const message = `a node may have pubsubs of ${MAX_NAMES} names, those that are closing included. Use topics instead`
    throw new RollcallError('ROLLCALL_LIMIT_EXCEEDED', message)
  }

  add<End extends MessageSender | Receiver>(
    name: string,
    role: PubSubEnd['role'],
    create: (end: PubSubEnd) => End,
  ): End {
    const { progress, tracker } = this.local
    const end = create({ name, role, id: `${progress.headOf(tracker.id).incarnation}.${this.#serial++}` })
    this.#ends.add(end)
    return end
  }

  remove(end: MessageSender | Receiver): void {
    end.stop()
    this.#ends.delete(end)
  }

  announce(): void {
    this.#isUnsent = true
    this.changed()
    this.local.pubsub.parts.announce(Array.from(this.#ends, ({ end }) => end))
  }

  /** All members share one wait for the node. It cannot be cancelled, so on a node that never joins, a wait for each would leak. */
  awaitReadiness(): void {
    if (this.#awaitsReadiness) return
    this.#awaitsReadiness = true
    void this.local.knowledge.wait('serving').then((outcome) => {
      this.#awaitsReadiness = false
      if (outcome !== undefined) for (const member of this.members.values()) void member.nodeReady()
    })
  }

  links(): PubSubLink[] {
    return [...this.members.values()].flatMap((member) => member.links())
  }

  changed(): void {
    this.#listed = undefined
    this.#turn ??= outsideRequests(() => this.local.clock.setTimer(() => this.#update(), 0))
  }

  described(ends: readonly ListedEnd[]): void {
    for (const end of ends) this.members.get(end.name)?.receiver?.expect(end)
    this.changed()
  }

  accept(peer: NodeId, channel: Channel): void {
    this.#serve(peer, channel).then(
      () => channel.abort(REFUSED),
      (error: unknown) => {
        channel.abort(toError(error))
        if (error instanceof RollcallError && BROKEN_RULES.has(error.code))
          this.local.pubsub.parts.report('rejected', { from: peer, code: error.code, message: error.message })
      },
    )
  }

  tick(): void {
    const { tracker, options, pubsub } = this.local
    const before = this.#missingMs
    const failures = new Map<NodeId, Error | undefined>()
    for (const end of this.#ends) {
      for (const link of end.links.values()) {
        if ('tick' in link) link.tick()
        if (link.isMissing && tracker.suspicionOf(link.node) === undefined)
          failures.set(link.node, failures.get(link.node) ?? ('failure' in link ? link.failure : undefined))
      }
    }
    this.#missingMs = new Map(
      failures.keys().map((node) => [node, (before.get(node) ?? 0) + options.broadcastPeriodMs]),
    )
    for (const node of pubsub.unreached) if (!failures.has(node)) pubsub.unreached.delete(node)
    for (const [node, ms] of this.#missingMs)
      if (ms > UNREACHED_MS * pubsub.parts.load.stretch && !pubsub.unreached.has(node))
        this.#reportUnreached(node, failures.get(node))
  }

  stop(): void {
    for (const { sender, receiver, drop } of this.members.values()) {
      sender.seal()
      drop('unconfirmed', receiver?.own.undelivered ?? 0, this.local.tracker.id)
    }
    for (const end of this.#ends) this.remove(end)
    this.#turn?.cancel()
    this.losses.stop()
  }

  #update(): void {
    this.#turn = undefined
    if (this.#isUnsent) this.local.tracker.flush()
    this.#isUnsent = false
    for (const end of this.#ends) end.update()
    const links = [...this.#ends].flatMap((end) => [...end.links.values()])
    const peers = new Set(links.filter(({ isWanted }) => isWanted).map(({ node }) => node))
    this.local.pubsub.parts.transport.keepConnected?.([...peers])
    for (const member of this.members.values()) member.changed()
  }

  #reportUnreached(node: NodeId, cause: Error | undefined): void {
    const { unreached, parts } = this.local.pubsub
    const why = parts.transport.neighbours().includes(node)
      ? `they are connected, but no stream opens (${cause?.message ?? 'the other node opens none'}). A transport of your own must carry channels of the purpose pubsub`
      : 'neither can connect to the other. Check the option listen of both nodes, and the firewall between them'
    const message = `no published message passes between this node and ${node}: ${why}`
    const problem = {
      where: node,
      error: new RollcallError('ROLLCALL_PUBSUB_UNREACHABLE', message, { cause }),
    }
    unreached.add(node)
    parts.report('problem', problem)
    for (const member of this.members.values()) member.unreached(problem)
  }

  async #serve(peer: NodeId, channel: Channel): Promise<void> {
    const reader = channel.messages[Symbol.asyncIterator]()
    const timer = setDeadline(this.local.clock, () => channel.abort(REFUSED), PROGRESS_LIMIT_MS)
    const first = await reader.next().finally(() => timer.cancel())
    const message = first.done === true ? undefined : decodePubSubMessage(first.value)
    if (message?.$case !== 'hello') return
    const hello = message.value
    const receiver = this.#ends.values().find(({ end }) => end.id === hello.receiver)
    if (receiver instanceof Receiver && !(await receiver.accept(peer, { hello, channel, reader }))) return
    await channel.send(encodePubSubMessage({ $case: 'closed', value: true }))
    // An abort from this side could discard `closed` before the sender has read it. So wait for the sender to abort the stream.
    await waitAtMost(this.local.clock, PROGRESS_LIMIT_MS, reader.next())
  }
}
