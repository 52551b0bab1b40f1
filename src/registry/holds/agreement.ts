import { isDeepStrictEqual } from 'node:util'
import type { NodeId } from '../../core/frame.ts'
import type { Monitor } from '../../tracker/monitors/monitor.ts'
import type { RegistryNode } from '../api/node.ts'
import { isShifted } from '../balance/lever-shares.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import { ROSTER_TOPIC } from '../state/claims.ts'
import { KeyMap, type KeyMapParts } from './key-map.ts'
import { stampOf, type OwnLever, type Roster } from './rosters.ts'

export interface AgreementParts
  extends KeyMapParts, Pick<RegistryNode, 'tracker' | 'clock' | 'deliveries' | 'nodeInfo' | 'options'> {
  readonly log: Pick<RegistryLog, 'keysAssumed'>
  /** Sends the writes of this node when this turn of the event loop ends. */
  readonly flushSoon: () => void
}

/** The instances of a service on nodes that are up. */
export interface Instances {
  /** The nodes that have an instance, in any state. */
  readonly nodes: ReadonlySet<NodeId>
  readonly map: KeyMap
  /** The placement of each node that has a ready instance. */
  readonly placements: ReadonlyMap<NodeId, string>
  readonly ownLevers: readonly OwnLever[]
  /** The refs of the instances of this node that are within their `observeMs`. */
  readonly observed: readonly number[]
}

/** What keeps a key from being taken. The numbers are those of the rules of `Agreement`. */
export type Awaited =
  /** Rule 1: this node is not yet sure that it knows all instances. That wait ends by itself. */
  | { readonly is: 'first answers' }
  /** `news` (rule 2): `node` knows an instance that is unknown here. `answer` (rules 3 and 4): `node` is a rival. */
  | { readonly is: 'news' | 'answer'; readonly node: NodeId }

/** Whether this node may take the free keys that the hash gives it. */
export type Gate =
  | { readonly is: 'closed'; readonly awaited: Awaited }
  /** It may, except for the keys that a rival could have taken. `rivals` has the stamps in the roster of each. */
  | { readonly is: 'open'; readonly stamp: string; readonly rivals: ReadonlyMap<NodeId, string | undefined> }

const FIRST_ANSWERS: Awaited = { is: 'first answers' }

/**
 * For this long after an epoch begins, this node takes no key while it has any rival, so that the rivals can update their rosters, ms. One
 * that has not done so by then may hang. So it then delays only the keys that it could have taken (rule 3).
 */
const ANSWER_MS = 200

/**
 * Decides when this node may take a free key that the hash gives it, without asking anybody.
 *
 * Each node lists the stamps of the ready nodes in its roster. The writes of a node arrive in order. So if its roster has the stamp
 * of this node, all its earlier claims are known here, and it has left the keys of this node alone since then. Any other ready node
 * is a rival, unless it takes no keys. A key waits:
 *
 * 1. until this node is sure that it knows all instances: a node that is sure has listed it, or it has heard from all nodes.
 *    Once it has been sure, an exchange with its neighbours is enough
 * 2. while a roster that lists this node has a stamp that is unknown here
 * 3. while a rival could have taken it: among that rival and the nodes in its roster, the hash gives the key to the rival
 * 4. until half of the nodes agree. This node may be behind a new split, and nodes on the other side may have changed their placements
 *    too. After half of the down period this wait ends, because `Majority` then knows whether this node is on the smaller side
 */
export class Agreement {
  /** `awaited` gives the same answers for as long as this stays equal. */
  gate: Gate = { is: 'closed', awaited: FIRST_ANSWERS }
  /** The other nodes that agree with this one, and are sure. */
  sureNodes: readonly NodeId[] = []
  /** When to call `review` again if nothing happens, by `clock.now()`. */
  dueAt = Infinity
  readonly #parts: AgreementParts
  readonly #name: string
  readonly #monitor: Monitor
  readonly #onSynced: () => void
  #placement: string | undefined
  #epoch = 0
  #epochBeganAt = 0
  #epochWallMs = 0
  #isSure = false
  #wasSure = false
  /** The wait until all nodes have been heard (rule 1). It runs only once, and later epochs share it. */
  #asked: Promise<void> | undefined
  /** Whether half of the nodes that take keys have agreed at some time in this epoch. */
  #hasHalf = false
  #published: Roster | undefined
  /** The stamps that are known here (rule 2): the present ones, and past ones that some roster still lists. */
  #known = new Set<string>()
  #rivals: readonly { readonly node: NodeId; readonly couldTake: (key: string) => boolean }[] = []

  constructor(parts: AgreementParts, name: string, monitor: Monitor, onSynced: () => void) {
    this.#parts = parts
    this.#name = name
    this.#monitor = monitor
    this.#onSynced = onSynced
  }

  /** Undefined: this node may take the key. */
  awaited(key: string): Awaited | undefined {
    if (this.gate.is === 'closed') return this.gate.awaited
    const rival = this.#rivals.find(({ couldTake }) => couldTake(key))
    return rival && { is: 'answer', node: rival.node }
  }

  /**
   * Writes the roster of this node. Throws as `tracker.track`, and then allows no key.
   *
   * @param takesKeys - false while this node may have missed writes of the others
   */
  review(instances: Instances, rosters: ReadonlyMap<NodeId, Roster>, takesKeys: boolean): void {
    const { tracker, clock, options } = this.#parts
    const placements = new Map(instances.placements)
    if (!takesKeys) placements.delete(tracker.id)
    if (this.#epoch === 0 || placements.get(tracker.id) !== this.#placement)
      this.#beginEpoch(placements.get(tracker.id))
    const epochOf = (node: NodeId): number | undefined =>
      node === tracker.id ? this.#epoch : rosters.get(node)?.spell
    const stamps = new Map([...placements].map(([node, text]) => [node, stampOf(text, epochOf(node))]))
    const own = stamps.get(tracker.id)

    // Most rosters are equal, so each text is read once.
    const sets = new Map<string, ReadonlySet<string>>()
    const listOf = ({ stamps: text }: Roster): ReadonlySet<string> =>
      sets.getOrInsertComputed(text, () => new Set(text.split(' ')))
    const [rivals, sureNodes]: [NodeId[], NodeId[]] = [[], []]
    const now = clock.now()
    const voteAt = this.#epochBeganAt + Math.max(ANSWER_MS, options.downPeriodMs / 2)
    let agreeing = 1
    for (const node of instances.nodes) {
      if (node === tracker.id) continue
      const roster = rosters.get(node)
      const list = roster && listOf(roster)
      const knowsThis = own !== undefined && list?.has(own) === true
      // A roster that says `out` may be outdated: behind a new split, its node may have begun to take keys, and still see this one as out. So
      // that node stays a rival until its roster has the stamp of this one, or until `voteAt`.
      const staysOut = roster?.state === 'out' && (knowsThis || now >= voteAt)
      if (knowsThis && list.has(stamps.get(node) ?? '')) {
        agreeing++
        if (roster?.state === 'sure') sureNodes.push(node)
      } else if (stamps.has(node) && !staysOut) rivals.push(node)
    }
    this.sureNodes = sureNodes
    this.#isSure ||= sureNodes.length > 0
    this.#wasSure ||= this.#isSure
    this.#hasHalf ||= agreeing >= rivals.length

    const lists = [...sets.values()]
    const past = takesKeys ? [...this.#known].filter((stamp) => lists.some((list) => list.has(stamp))) : []
    // A full node may have dropped the roster of another node, and then lists that node with the epoch 0. Such a stamp counts as known, or
    // rule 2 would delay all keys.
    const withoutRoster = placements.values().map((text) => stampOf(text))
    this.#known = new Set([...stamps.values(), ...withoutRoster, ...past])
    const news = lists.find((list) => list.has(own ?? '') && !list.isSubsetOf(this.#known))
    const informed = news && rosters.entries().find(([, roster]) => sets.get(roster.stamps) === news)?.[0]
    const answersAt = this.#hasHalf ? this.#epochBeganAt + ANSWER_MS : voteAt
    const awaitsAnswers = rivals.length > 0 && now < answersAt
    this.dueAt = [answersAt, voteAt].find((at) => rivals.length > 0 && now < at) ?? Infinity
    const [rival] = awaitsAnswers ? rivals : []
    const ofRival: Awaited = rival === undefined ? FIRST_ANSWERS : { is: 'answer', node: rival }
    this.gate = { is: 'closed', awaited: informed === undefined ? ofRival : { is: 'news', node: informed } }

    const state = own === undefined ? 'out' : this.#isSure ? 'sure' : 'new'
    const listed = [...stamps.values()].sort().join(' ')
    const { ownLevers: levers, observed } = instances
    const since = this.#epochWallMs
    this.#publish({
      spell: this.#epoch,
      state,
      stamps: listed,
      levers,
      since,
      ...(observed.length > 0 && { observed }),
    })
    if (own === undefined || !this.#isSure || news !== undefined || awaitsAnswers) return
    this.gate = {
      is: 'open',
      stamp: own,
      rivals: new Map(rivals.map((node) => [node, rosters.get(node)?.stamps])),
    }
    this.#rivals = rivals.map((rival) => {
      const roster = rosters.get(rival)
      const isListed = (node: NodeId): boolean =>
        roster === undefined ? node !== tracker.id : listOf(roster).has(stamps.get(node) ?? '')
      let map: KeyMap | undefined
      const couldTake = (key: string): boolean =>
        (map ??= this.#mapOf(rival, instances, isListed)).ownerOf(key)?.node === rival
      return { node: rival, couldTake }
    })
  }

  /** Where the hash sends each key among the instances that a rival is known to see. Under a `shift`, only its own instances count. */
  #mapOf(rival: NodeId, { map }: Instances, isListed: (node: NodeId) => boolean): KeyMap {
    const ready = [...map.ready.values()]
    const isShift = ready.some(isShifted)
    const known = ready.filter(({ node }) => node === rival || (!isShift && isListed(node)))
    return new KeyMap(this.#parts, this.#name, known)
  }

  #beginEpoch(placement: string | undefined): void {
    const epoch = ++this.#epoch
    this.#placement = placement
    this.#epochBeganAt = this.#parts.clock.now()
    this.#epochWallMs = this.#parts.clock.wallNow()
    this.#isSure = this.#hasHalf = false
    if (placement === undefined) return
    const isFirst = this.#asked === undefined
    this.#asked ??= this.#askAll()
    void Promise.all([this.#asked, isFirst || this.#parts.deliveries.exchanged()]).then(() => {
      if (epoch !== this.#epoch) return
      this.#isSure = true
      this.#onSynced()
    })
  }

  async #askAll(): Promise<void> {
    const { deliveries, nodeInfo, log } = this.#parts
    const silent = await deliveries.heardFromAll(() => !this.#wasSure && !this.#monitor.closed)
    if (silent.length > 0)
      log.keysAssumed(
        this.#name,
        silent.map((node) => nodeInfo(node)?.name || node),
      )
  }

  /** Other nodes wait for the roster before they take keys, so it is sent at once. */
  #publish(roster: Roster): void {
    const { tracker } = this.#parts
    const before = this.#published
    if (before === undefined) tracker.track(this.#monitor, ROSTER_TOPIC, this.#name, roster)
    else if (isDeepStrictEqual(before, roster)) return
    else tracker.update(this.#monitor, ROSTER_TOPIC, this.#name, roster, { urgent: true })
    this.#published = roster
    this.#parts.flushSoon()
  }
}
