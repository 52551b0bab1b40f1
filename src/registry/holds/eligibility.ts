import { isDeepStrictEqual } from 'node:util'
import { outsideRequests } from '../../base/context.ts'
import type { Timer } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import type { NodeId } from '../../core/frame.ts'
import { NODE_TOPIC } from '../../tracker/membership/node-entry.ts'
import type { Monitor } from '../../tracker/monitors/monitor.ts'
import type { LeverMark } from '../api/levers.ts'
import type { RegistryNode } from '../api/node.ts'
import { readEntry, SERVICE_TOPIC, stateOf, type ServiceEntry } from '../definition/instance.ts'
import type { Majority } from '../lookup/majority.ts'
import type { Authorizer } from '../stages/authorizer.ts'
import { ROSTER_TOPIC } from '../state/claims.ts'
import { Agreement, type AgreementParts, type Instances } from './agreement.ts'
import { KeyMap } from './key-map.ts'
import { marksIn, ownLeversOf, readRosters, placementsOf, type Roster } from './rosters.ts'

export interface EligibilityParts extends AgreementParts, Pick<RegistryNode, 'knowledge' | 'progress'> {
  readonly majority: Majority
  /** The refs of the instances of this node that are within their `observeMs`. */
  readonly observedOf: (service: string) => readonly number[]
  readonly authorizer: Pick<Authorizer, 'isRefused'>
  /** See `Overlay`. */
  readonly overrides: {
    showShared(written: ServiceEntry, marks?: readonly LeverMark[]): ServiceEntry
    addedShared(service: string): ServiceEntry[]
  }
}

/**
 * Why a node takes no keys:
 * - `paused`: it has just woken from a pause in which another node may have taken its keys
 * - `behind`: it is joining, or catches up after such a pause
 * - `minority`: it is on the smaller side of a split
 * - `partial`: it has no room for the entries of another node of the service
 */
export type Obstacle = 'paused' | 'behind' | 'minority' | 'partial'

/** All that decides whether a key is taken or moved. The waiting requests are looked at again only when it changes. */
interface Situation
  extends
    Pick<Eligibility, 'obstacle' | 'ownStates'>,
    Pick<Agreement, 'gate'>,
    Pick<Instances, 'placements'> {
  readonly isBlocked: boolean
  /** The ids of the ready instances. */
  readonly ready: ReadonlySet<string>
  readonly suspicions: ReadonlyMap<NodeId, string | undefined>
  /** The nodes to which a key may move, each with its instances that take only a sample. */
  readonly takers: ReadonlyMap<NodeId, readonly number[]>
}

/**
 * An event tells when the obstacle `behind` ends. During any other obstacle, or after a failed write of the roster, this node checks again
 * at this interval, ms.
 */
const POLL_MS = 100

/** Which keys of one service the hash gives to this node, and whether it may take them at present. */
export class Eligibility {
  readonly agreement: Agreement
  obstacle: Obstacle | undefined
  /** Why the roster could not be written. */
  failure: unknown
  /** The states of the instances of this node, without levers. */
  ownStates: readonly string[] = []
  readonly #parts: EligibilityParts
  readonly #name: string
  readonly #onDue: () => void
  #instances: Instances
  #rosters: ReadonlyMap<NodeId, Roster> = new Map()
  /** The nodes to which a key may move. */
  #takers: ReadonlySet<NodeId> = new Set()
  #longPauses: number
  /** Whether another node was up at the last review. If none was, a long pause ends no holds, because nobody could take the keys. */
  #hadPeers = false
  /** The levers that the rosters listed when `#instances` was read. If they change, it must be read again. */
  #levers: ReadonlyMap<NodeId, Roster['levers']> = new Map()
  /** Undefined: the next review counts as a change. */
  #situation: Situation | undefined
  /** From this time on, this node is on the smaller side, unless it has heard other nodes again by then. */
  #heardUntil = Infinity
  #dueAt = Infinity
  #timer: Timer | undefined

  /** @param onDue - must cause a `review` that rereads */
  constructor(parts: EligibilityParts, name: string, monitor: Monitor, onDue: () => void) {
    this.#parts = parts
    this.#name = name
    this.#onDue = onDue
    this.agreement = new Agreement(parts, name, monitor, onDue)
    this.#longPauses = parts.knowledge.state.longPauses
    this.#instances = this.#read(new Map())
  }

  get map(): KeyMap {
    return this.#instances.map
  }

  /**
   * Returns whether anything has changed that decides about a key.
   *
   * @param rereads - the instances may have changed, and not only the rosters
   */
  review(rereads: boolean): boolean {
    const { tracker, clock, majority, knowledge } = this.#parts
    // A long pause ends the holds even if other nodes are heard right after it. Their messages may have waited during the pause, so they do
    // not show that this node has stayed up there.
    const wasPaused = this.#wasPaused
    this.#longPauses = knowledge.state.longPauses
    this.#hadPeers = tracker.count(NODE_TOPIC) > 1
    const rosters = (this.#rosters = readRosters(tracker.getByKey(ROSTER_TOPIC, this.#name)))
    const levers = new Map(
      [...rosters].flatMap(([node, each]) => (each.levers.length > 0 ? [[node, each.levers]] : [])),
    )
    if (rereads || !isDeepStrictEqual(levers, this.#levers)) this.#instances = this.#read(rosters)
    this.#levers = levers
    const now = clock.now()
    if (!wasPaused && (rereads || now >= this.#heardUntil))
      this.#heardUntil = now + majority.leftMs(this.#name)
    this.obstacle = wasPaused ? 'paused' : now >= this.#heardUntil ? 'minority' : this.#otherObstacle()
    try {
      this.failure = undefined
      this.agreement.review(this.#instances, rosters, this.obstacle === undefined)
    } catch (error) {
      this.failure = error
    }
    const isBlocked = this.obstacle !== undefined || this.failure !== undefined
    const mustPoll = this.failure !== undefined || (isBlocked && this.obstacle !== 'behind')
    this.#reviewAt(mustPoll ? now + POLL_MS : Math.min(this.#heardUntil, this.agreement.dueAt))
    const takers = isBlocked ? [] : [tracker.id, ...this.agreement.sureNodes]
    this.#takers = new Set(takers.filter((node) => tracker.suspicionOf(node) === undefined))

    const before = this.#situation
    this.#situation = {
      ...{ obstacle: this.obstacle, isBlocked, gate: this.agreement.gate, ownStates: this.ownStates },
      placements: this.#instances.placements,
      ready: new Set(this.map.ready.keys()),
      suspicions: new Map(this.#instances.nodes.values().map((node) => [node, tracker.suspicionOf(node)])),
      takers: new Map(this.#takers.values().map((node) => [node, this.#observedOf(node)])),
    }
    return !isDeepStrictEqual(before, this.#situation)
  }

  /** Whether a change of the node's knowledge calls for a review. */
  get followsKnowledge(): boolean {
    const isBehind = this.#otherObstacle() === 'behind'
    return (
      isBehind !== (this.obstacle === 'behind') || this.#parts.knowledge.state.longPauses !== this.#longPauses
    )
  }

  /** After a pause, the program may ask for a key before any timer has fired. This blocks all keys until the next review. */
  noticePause(): void {
    const { knowledge, clock } = this.#parts
    const isOutdated = knowledge.state.longPauses !== this.#longPauses || this.loss !== undefined
    if (this.obstacle !== undefined || !isOutdated) return
    this.obstacle = 'behind'
    this.#situation = undefined
    this.#reviewAt(Math.min(this.#dueAt, clock.now()))
  }

  /** Why the holds must end, even if the timer that would notice has not fired yet. Undefined: they need not. */
  get loss(): 'paused' | 'minority' | undefined {
    const { clock, majority } = this.#parts
    if (this.obstacle === 'paused' || this.#wasPaused) return 'paused'
    if (this.obstacle === 'minority') return 'minority'
    return clock.now() >= this.#heardUntil && !majority.keepsKeys(this.#name) ? 'minority' : undefined
  }

  /** Which of the keys that the hash gives to an instance may move there now. */
  movesTo({ node, ref }: ServiceEntry): 'all' | 'sample' | 'none' {
    if (this.obstacle !== undefined || !this.#takers.has(node)) return 'none'
    return this.#observedOf(node).includes(ref) ? 'sample' : 'all'
  }

  /** Whether another node takes no keys. */
  isOut(node: NodeId): boolean {
    return !this.#instances.placements.has(node) || this.#rosters.get(node)?.state === 'out'
  }

  stop(): void {
    this.#timer?.cancel()
  }

  get #wasPaused(): boolean {
    return this.#parts.knowledge.state.longPauses !== this.#longPauses && this.#hadPeers
  }

  #observedOf(node: NodeId): readonly number[] {
    return node === this.#parts.tracker.id
      ? this.#instances.observed
      : (this.#rosters.get(node)?.observed ?? [])
  }

  /** It reads the tracker and not the index, because a freeze or a lever for one node must not change who gets a key. */
  #read(rosters: ReadonlyMap<NodeId, Roster>): Instances {
    const { tracker, authorizer, overrides, observedOf } = this.#parts
    const written = tracker.getByKey(SERVICE_TOPIC, this.#name).flatMap((entry) => {
      const service = readEntry(entry)
      return typeof service === 'string' || authorizer.isRefused(entry) ? [] : service
    })
    const nodes = new Set(written.map(({ node }) => node))
    const isOwn = ({ node }: ServiceEntry): boolean => node === tracker.id
    const shown = [...written, ...overrides.addedShared(this.#name)].map((entry) =>
      overrides.showShared(
        entry,
        nodes.has(entry.node) && !isOwn(entry) ? marksIn(rosters.get(entry.node), entry) : undefined,
      ),
    )
    const map = new KeyMap(this.#parts, this.#name, shown)
    // An instance that a lever has added has no node.
    const placements = new Map(
      placementsOf(map)
        .entries()
        .filter(([node]) => nodes.has(node)),
    )
    this.ownStates = written.filter(isOwn).map(({ meta }) => stateOf(meta))
    return {
      nodes,
      map,
      placements,
      ownLevers: ownLeversOf(shown.filter(isOwn)),
      observed: observedOf(this.#name),
    }
  }

  #otherObstacle(): Obstacle | undefined {
    const { knowledge, progress } = this.#parts
    if (!knowledge.has('lookups', this.#name) || knowledge.state.pause?.long !== undefined) return 'behind'
    return this.#instances.nodes.values().some(progress.lacksEntriesOf) ? 'partial' : undefined
  }

  #reviewAt(dueAt: number): void {
    const clock = inBackground(this.#parts.clock)
    this.#timer?.cancel()
    this.#dueAt = dueAt
    if (dueAt < Infinity)
      this.#timer = outsideRequests(() =>
        clock.setTimer(this.#onDue, Math.max(1, Math.ceil(dueAt - clock.now()))),
      )
  }
}
