import { firstKnowledge } from '../../src/core/knowledge/step.ts'
import type { NodeId, SignedHead, Write } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'
import { VirtualClock } from '../../src/testing/virtual-clock.ts'
import { KnownNodes } from '../../src/tracker/membership/known-nodes.ts'
import { resolveTrackerOptions, type TrackerOptions } from '../../src/tracker/options.ts'
import { Members } from '../../src/tracker/membership/members.ts'
import { OwnerEntries } from '../../src/tracker/membership/owner-entries.ts'
import { Reconciler } from '../../src/tracker/sync/reconciler.ts'
import type { Report, TrackerEvents } from '../../src/tracker/types.ts'
import type { AssembledFrame } from '../../src/wire/chunk-assembler.ts'
import type { ReceivedBeat } from '../../src/wire/gossip.ts'
import { Leaves } from '../../src/tracker/trust/leaves.ts'
import type { OfferedHead } from '../../src/wire/sync-message.ts'
import { hashWrites, type HashedFrame } from '../../src/wire/writes.ts'
import { signHead, StubTransport } from './stub-transport.ts'

/** The periods in the tests of Phoenix.Tracker. */
export const PERIODS = {
  broadcastPeriodMs: 100,
  maxSilentPeriods: 2,
  downPeriodMs: 400,
  permdownPeriodMs: 1_500,
} as const

/** A node without a network. Tests pass it messages of `RemoteNode`s, and read the events that it reports. */
export class Observer {
  readonly clock = new VirtualClock()
  readonly transport: StubTransport
  readonly known: KnownNodes
  readonly members: Members
  readonly entries: OwnerEntries
  readonly reconciler: Reconciler
  readonly events: [event: keyof TrackerEvents, ...payload: unknown[]][] = []
  /** Owners with missing writes, and the peers that have these writes. */
  readonly behind: [owner: NodeId, via: NodeId][] = []
  /** Nodes that this one asked for a beat. */
  readonly asked: NodeId[] = []
  readonly answersPings = new Set<NodeId>()
  /** Later incarnations of this node that peers have proven. */
  readonly refuted: number[] = []

  constructor(id: NodeId, options: Partial<TrackerOptions> = {}) {
    this.transport = new StubTransport(id)
    const { clock, transport } = this
    const resolved = resolveTrackerOptions({ ...PERIODS, clock, transport, ...options })
    const report: Report = (event, ...payload) => this.events.push([event, ...payload])
    this.known = new KnownNodes(resolved, report)
    this.known.replica.receive(id, { incarnation: 1, from: 0, to: 0, writes: [] })
    this.known.replica.show(id)
    const behind = (owner: NodeId, via: NodeId) => this.behind.push([owner, via])
    const { known } = this
    this.members = new Members(resolved, known, {
      requests: { isOpen: false, send: () => undefined },
      runTime: (at) => at,
      load: { stretch: 1 },
      ages: {
        cover: () => false,
        livedAt: () => -Infinity,
        silentSince: () => Infinity,
        areManyOverdue: () => false,
      },
      changed: () => undefined,
      started: () => undefined,
      weighed: () => undefined,
      report,
      behind,
      prober: {
        check: () => undefined,
        pingIndirectly: () => Promise.resolve(false),
        pingThrough: (_, node) => Promise.resolve(this.answersPings.has(node)),
      },
      challenges: { extraWaitMs: 0, send: (node) => this.asked.push(node) },
      hints: {
        answerMs: resolved.probeTimeoutMs,
        areAsksFrequent: false,
        lastAt: () => -Infinity,
        send: (node, { kind }) => {
          if (kind === 'late') this.asked.push(node)
        },
      },
    })
    this.entries = new OwnerEntries(resolved, known, this.members, { report, behind })
    this.reconciler = new Reconciler(resolved, known, this.members, this.entries, {
      head: () => new RemoteNode(id, 1).head(0).head,
      knowledge: () => ({ ...firstKnowledge(0), firstSyncAt: 0, newUntil: 0 }),
      refute: (incarnation) => this.refuted.push(incarnation),
    })
  }

  /** The connection to the node breaks, and a dial finds this. */
  lose(node: NodeId, found: 'refused' | 'replaced'): void {
    this.members.weigh(node, { is: 'disconnected', hasTimedOut: false })
    this.members.redialled(node, found)
  }

  /** The node itself offers its head in a sync, and answers the ping that follows. */
  async meet(node: RemoteNode): Promise<void> {
    this.answersPings.add(node.id)
    this.reconciler.compareHeads(node.id, [node.head(0)])
    await this.clock.advance(0)
  }

  /** Does what a sync does with a complete frame. */
  receiveFrame(via: NodeId, frame: AssembledFrame): void {
    this.reconciler.receiveFrame(via, frame)
    this.reconciler.bringUp(via, frame)
  }

  /** Keys of the visible entries, sorted. */
  list(): string[] {
    return this.known.replica
      .list('lobby')
      .map(({ key }) => key)
      .sort()
  }

  /** The events since the last call. A diff is shown as `+key`, `-key` and `~key`, and other events with their node. */
  reported(): string[] {
    return this.events.splice(0).flatMap(([event, payload]) => {
      if (event === 'isolated' || event === 'isolation_ended') return [event]
      if (event !== 'diff') {
        const { node, from, reason, code } = payload as {
          node?: { id: NodeId }
          from?: NodeId
          reason?: string
          code?: string
        }
        return [[event, node?.id ?? from, reason ?? code].filter((part) => part !== undefined).join(' ')]
      }
      const { joins, leaves, updates } = payload as TrackerEvents['diff'][0]
      return [
        ...joins.map(({ key }) => `+${key}`),
        ...leaves.map(({ key }) => `-${key}`),
        ...updates.map(({ entry }) => `~${entry.key}`),
      ]
    })
  }
}

/** The fields of a signed head that do not describe the entries. */
type Facts = Partial<Pick<SignedHead, 'beat' | 'promiseMs' | 'left'>>

/** Another node. It only creates messages, and receives none. */
export class RemoteNode {
  readonly id: NodeId
  readonly incarnation: number
  readonly #writes: Write<Json>[] = []
  #beat = 0

  constructor(id: NodeId, incarnation = 10) {
    this.id = id
    this.incarnation = incarnation
  }

  get version(): number {
    return this.#writes.length
  }

  join(key: string, meta: Json = null, topic = 'lobby'): number {
    const version = this.version + 1
    this.#writes.push({ kind: 'put', version, ref: version, topic, key, meta })
    return version
  }

  leave(ref: number): void {
    this.#writes.push({ kind: 'remove', version: this.version + 1, ref })
  }

  frame(from: number, to = this.version): HashedFrame {
    const { incarnation } = this
    const removed = new Set(
      this.#writes.slice(0, to).map((write) => (write.kind === 'remove' ? write.ref : -1)),
    )
    const writes = this.#writes
      .slice(from, to)
      .filter((write) => (write.kind === 'put' ? !removed.has(write.ref) : from > 0))
    return { incarnation, from, to, ...hashWrites(writes) }
  }

  /** The next beat, with the writes after version `from`. Default: no writes. */
  beat(from = this.version, facts: Facts = {}): ReceivedBeat {
    this.#beat++
    return { ...this.frame(from), head: this.#sign(facts) }
  }

  goodbye(): ReceivedBeat {
    return this.beat(this.version, { left: true })
  }

  /** The head that a peer offers in a sync, if it last heard this node `silentMs` ago. */
  head(silentMs: number, facts: Facts = {}): OfferedHead {
    return { owner: this.id, head: this.#sign(facts), silentMs }
  }

  /** The frame that a peer sends in a sync, with the writes after version `from`. */
  sent(from: number): AssembledFrame {
    return { owner: this.id, frame: this.frame(from), head: this.#sign() }
  }

  #sign(facts: Facts = {}): SignedHead {
    const { incarnation, version } = this
    const digest = Leaves.of(this.frame(0)).digest
    const head = { incarnation, version, beat: this.#beat, promiseMs: 200, left: false, digest, ...facts }
    return signHead(this.id, head)
  }
}
