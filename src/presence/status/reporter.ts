import type { Timer } from '../../base/time/clock.ts'
import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json, JsonObject } from '../../core/json.ts'
import type { PresenceNode } from '../node.ts'
import { isComplete } from '../../tracker/knowledge/reasons.ts'
import { CANDIDACY_TOPICS, NOTE_TOPICS } from '../../tracker/trust/entry-kinds.ts'
import type { CloseHook, Diff, NodeInfo } from '../../tracker/types.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import { isUserTopic } from '../arguments.ts'
import { idOf, Notes, readNote } from '../notes.ts'
import type { OnlineKeys } from '../online-keys.ts'
import { KeyTimes } from './key-times.ts'
import { Election, type Audience, type Roles } from './election.ts'
import { RecentChanges, type Change, type KeyState } from './recent-changes.ts'

const TICK_MS = 250
/** The candidacies of nodes that began to listen together with this one may be on their way for so long. */
const SPREAD_MS = 1_000
/**
 * When a node with many users is killed, their reports are spread over several turns of the event loop, so that they do
 * not block this node.
 */
const MAX_REPORTS_PER_TURN = 1_000
/** The key of a note in the topic of visits: the node of a listener closes, and its users leave with it. */
const CLOSING = 'closing'
/** Each tells what became of a node that was silent. */
const OUTCOMES = ['node_up', 'node_dead', 'node_purged'] as const

export interface Status extends Readonly<KeyState> {
  readonly at: number
}

/** Keeps the promise of the event `status` for one audience, while a presence has a member of it. PROTOCOL.md has the rules R1 to R8. */
export class StatusReporter {
  readonly #local: PresenceNode
  readonly #keys: OnlineKeys
  readonly #report: (statuses: readonly Status[]) => void
  readonly #election: Election
  readonly #reminders: Notes
  readonly #times: KeyTimes
  readonly #recent = new RecentChanges()
  /** Another node reports the users of a lost one after this time. A change is remembered for as long. */
  readonly #settleMs: number
  /** Listeners that fell silent. Each may be the reporter of the other side of a split. */
  readonly #lost = new Set<NodeId>()
  #roles: Roles = { mine: undefined, reporter: undefined, deputy: undefined, witnessed: 0 }
  /** `starting`: it has neither reported, nor seen another node in that role. */
  #state: 'starting' | 'reporting' | 'following' | 'leaving' = 'starting'
  /** The time for which this reporter has run, ms. Each tick adds `TICK_MS`, so a pause of the process does not count. */
  #runTime = 0
  #hadRoleAt = -Infinity
  #lastAt = 0
  /** What it knew when it gave up its candidacy. It gets no events from then on. */
  #leaving:
    | {
        readonly leaves: KeyState[]
        readonly dropped: Entry<Json>[]
        readonly at: number
        readonly wasReporting: boolean
      }
    | undefined
  #tick: Timer
  #turn: Timer | undefined
  #isClosed = false
  #isNodeClosing = false

  constructor(
    local: PresenceNode,
    keys: OnlineKeys,
    { graceMs, audience }: { readonly graceMs: number; readonly audience: Audience },
    report: (statuses: readonly Status[]) => void,
  ) {
    this.#local = local
    this.#keys = keys
    this.#report = report
    this.#settleMs = local.options.downPeriodMs + graceMs
    this.#times = new KeyTimes(local)
    this.#election = new Election(local, audience)
    this.#reminders = new Notes(local, NOTE_TOPICS.reminders, this.#settleMs)
    this.#tick = local.clock.setTimer(this.#onTick, TICK_MS)
    for (const entry of keys.all()) this.changed(entry, true)
    for (const note of local.tracker.list(NOTE_TOPICS.reminders)) if (readNote(note)) this.#onReminder(note)
    local.tracker.on('diff', this.#onDiff).on('node_recovered', this.#onRecovered)
    for (const event of OUTCOMES) local.tracker.on(event, this.#onOutcome)
    local.closeHooks.add(this.#onNodeClosing)
    this.#schedule()
  }

  get isReporting(): boolean {
    return this.#state === 'reporting'
  }

  /** After a start or a gap, the other nodes and their users get a settling time to return. */
  get isAuthoritative(): boolean {
    return this.isReporting && this.#runTime >= this.#settleMs && isComplete(this.#local, this.#settleMs)
  }

  /** A key went online or offline on this node. */
  changed(entry: Entry<Json>, online: boolean): void {
    if (online) this.#times.came(entry)
    this.#queue(online ? this.#joinOf(entry) : { entry, online, since: this.#times.leftAt(entry) })
    if (!online) this.#times.forget(entry)
  }

  /**
   * Gives up the candidacy, and ends a second later. The others may do the same meanwhile, so this one may still turn out to be the last.
   * Or its node may close, and end the users that it has spared (R6).
   */
  leave(): void {
    if (this.#local.tracker.closed) this.#end(this.#election.hasOthers())
    else {
      this.#handOver()
      if (!this.#election.hasOthers() && !this.#reportLast()) this.#end(false)
    }
  }

  /** Whether nobody else may have reported the changes. */
  get #isFirst(): boolean {
    return this.#leaving?.wasReporting ?? this.#state !== 'following'
  }

  #joinOf(entry: Entry<Json>): KeyState {
    return { entry, online: true, since: this.#times.cameAt(entry) }
  }

  #queue(state: KeyState): void {
    const visit = state.online || !this.#isFirst ? undefined : this.#recent.unreportedJoin(state.entry)
    const change = this.#note(state)
    change.visit = visit
    this.#recent.setDue(change, true)
    this.#schedule()
  }

  #note(state: KeyState): Change {
    const change = this.#recent.note(state, this.#runTime)
    change.isMine ||=
      state.entry.node === this.#local.tracker.id || this.#runTime < this.#hadRoleAt + this.#settleMs
    return change
  }

  #schedule(): void {
    if (!this.#isClosed) this.#turn ??= this.#local.clock.setTimer(this.#onTurn, 0)
  }

  readonly #onDiff = (diff: Diff): void => {
    const { node, joins, leaves, reason } = diff
    this.#times.apply(diff)
    const isOwn = node === this.#local.tracker.id
    for (const entry of joins) {
      // A user may leave one node and join another. A reporter that got the leave first has seen the key offline, even
      // if this node has not. So each join is remembered, in case this node has to take over.
      if (isUserTopic(entry.topic)) this.#note(this.#joinOf(entry))
      else if (entry.topic === NOTE_TOPICS.reminders && !isOwn) this.#onReminder(entry)
    }
    if (!isOwn && reason !== undefined && leaves.some(({ topic }) => topic === CANDIDACY_TOPICS.status)) {
      if (reason === 'silent') this.#lost.add(node)
      this.#doubtAll()
    }
    this.#schedule()
  }

  #onReminder(note: Entry<Json>): void {
    const entry = readNote(note)
    if (entry === undefined) this.#doubtAll()
    else if (!this.#keys.has(entry)) {
      const since = this.#times.remindedAt((note.meta as JsonObject)['since'], this.#recent.leftAt(entry))
      this.#recent.setDue(this.#recent.note({ entry, online: false, since }, this.#runTime), true)
    }
  }

  readonly #onOutcome = ({ node }: { readonly node: NodeInfo }): void => {
    if (this.#lost.delete(node.id)) this.#doubtAll()
  }

  /**
   * The reporter was suspected, and answers again. It catches up by a sync, which leaves out the users who came and
   * went meanwhile. So the recent changes are doubted (R3).
   */
  readonly #onRecovered = ({ node }: { readonly node: NodeInfo }): void => {
    if (node.id === this.#roles.reporter) this.#doubtRecent()
  }

  /**
   * Another listener may have missed changes, or reported wrong ones. So all remembered changes and all online keys are
   * due again (R4).
   */
  #doubtAll(): void {
    for (const change of this.#recent.all) change.notedAt = this.#runTime
    for (const entry of this.#keys.all()) this.#note(this.#joinOf(entry))
    this.#doubtRecent()
  }

  #doubtRecent(): void {
    for (const change of this.#recent.all) {
      change.isDoubted = true
      this.#recent.setDue(change, true)
    }
    this.#schedule()
  }

  readonly #onTurn = (): void => {
    this.#turn = undefined
    if (this.#local.tracker.closed || this.#state === 'leaving') return
    this.#review()
    if (this.#state !== 'reporting') return
    const statuses: Status[] = []
    for (const change of this.#recent.due) {
      if (statuses.length >= MAX_REPORTS_PER_TURN) {
        this.#schedule()
        break
      }
      if (!change.online && !this.#local.knowledge.has('offline')) continue
      // A user of this node is reported only when the deputy has its entry. If this node were killed before that,
      // nobody would report that the user has left (R2).
      const join = change.online ? change.entry : change.visit?.entry
      if (join?.node === this.#local.tracker.id && join.ref > this.#roles.witnessed) continue
      statuses.push(...this.#statusesOf(change))
    }
    this.#report(statuses)
  }

  #statusesOf(change: Change): Status[] {
    const { entry, online, since, visit } = change
    const timestamp = (): number => {
      this.#lastAt = Math.max(this.#lastAt, this.#times.now)
      return (change.reportedAt = Math.max(this.#lastAt, change.reportedAt + 1))
    }
    this.#recent.setDue(change, false)
    change.visit = undefined
    const before = visit === undefined || online ? [] : [{ ...visit, at: timestamp() }]
    return [...before, { entry, online, since, at: timestamp() }]
  }

  #review(): void {
    const before = this.#roles
    const roles = this.#election.review()
    this.#roles = roles
    if (roles.mine !== undefined) this.#hadRoleAt = this.#runTime
    if (roles.mine !== 'reporter') {
      if (this.#state === 'reporting' && this.#lastAt > 0) {
        this.#reminders.write({})
        this.#doubtAll()
        this.#remindOfAll()
      }
      if (roles.reporter !== undefined) this.#state = 'following'
    } else if (this.#state === 'reporting') {
      if (roles.deputy !== undefined && roles.deputy !== before.deputy) this.#remindOfHeld()
    } else if (this.#knowsAllCandidacies()) {
      // This node takes over, and cannot know which recent changes its predecessor has reported (R3).
      if (this.#state === 'following') this.#doubtRecent()
      if (roles.deputy !== undefined) this.#remindOfHeld()
      this.#state = 'reporting'
    }
  }

  #knowsAllCandidacies(): boolean {
    const { tracker, knowledge } = this.#local
    if (!knowledge.has('status')) return false
    return this.#state === 'following' || this.#runTime >= SPREAD_MS || tracker.nodes().length === 1
  }

  /**
   * Tells the other listeners of the keys that are in their grace. A deputy that started after they left has never seen
   * them, and could not report them as offline.
   */
  #remindOfHeld(): void {
    for (const entry of this.#keys.held()) this.#reminders.tellOf(entry, { since: this.#times.leftAt(entry) })
    this.#local.tracker.flush()
  }

  readonly #onTick = (): void => {
    const { tracker } = this.#local
    if (tracker.closed) return
    this.#runTime += TICK_MS
    this.#times.tick()
    this.#tick = this.#local.clock.setTimer(this.#onTick, TICK_MS)
    this.#schedule()
    if (this.#leaving !== undefined && this.#runTime > this.#leaving.at + SPREAD_MS)
      this.#end(this.#election.hasOthers())
    if (this.#leaving !== undefined || this.#runTime % 1_000 !== 0) return
    // A reporter that is silent may be dead, and its successor needs these changes. So they are kept longer by the time
    // of its silence.
    const settledAt = this.#runTime - this.#settleMs - tracker.silenceOf(this.#roles.reporter ?? tracker.id)
    for (const change of this.#recent.all) if (change.notedAt < settledAt) this.#settle(change)
  }

  /**
   * The settling time of a change is over. If it was doubted, the reporter reports it once more, and another listener
   * reminds the reporter of it. Otherwise it is forgotten (R5).
   */
  #settle(change: Change): void {
    if (this.#state === 'following') {
      if (this.#tell(change)) this.#recent.forget(change)
    } else if (change.isDoubted) {
      change.isDoubted = false
      this.#recent.setDue(change, true)
    } else if (!this.#recent.isDue(change)) this.#recent.forget(change)
  }

  /** Reminds the reporter of a key that it may never have seen. Returns false if there is no room for that now. */
  #tell({ entry, online, since, isDoubted, isMine }: Change): boolean {
    return online || !isDoubted || !isMine || this.#reminders.tellOf(entry, { since }) !== undefined
  }

  /**
   * Writes all reminders now. Usually they wait for the settling time, but this node is giving up its role, and may be
   * gone by then.
   */
  #remindOfAll(): void {
    for (const change of this.#recent.all) this.#tell(change)
    if (this.#state === 'reporting') this.#remindOfHeld()
  }

  #handOver(): void {
    if (this.#state === 'leaving') return
    const dropped = this.#keys.dropped()
    const leaves = [...this.#keys.all(), ...dropped].map((entry) => {
      const isConnected = this.#local.has(entry.topic, entry.key)
      return { entry, online: false, since: isConnected ? this.#times.now : this.#times.leftAt(entry) }
    })
    this.#leaving = { leaves, dropped, at: this.#runTime, wasReporting: this.#state === 'reporting' }
    this.#local.tracker.off('diff', this.#onDiff).off('node_recovered', this.#onRecovered)
    for (const event of OUTCOMES) this.#local.tracker.off(event, this.#onOutcome)
    this.#election.leave()
    if (this.#election.hasOthers()) this.#remindOfAll()
    if (this.#lost.size > 0) this.#reminders.write({})
    this.#state = 'leaving'
    this.#local.tracker.flush()
  }

  readonly #onNodeClosing: CloseHook = () => {
    const { tracker, progress, deliveries } = this.#local
    const { id } = tracker
    this.#isNodeClosing = true
    try {
      tracker.track(new Monitor(), NOTE_TOPICS.visits, CLOSING, {})
    } catch {
      // A limit has refused it. Then only a user who is on two closing nodes may stay online.
    }
    this.#handOver()
    // A user who has just left may have returned, with a write that is still on its way.
    const exchanges = this.#election.hasOthers() || this.#keys.held().some(({ node }) => node !== id)
    const head = progress.headOf(id)
    const isReached = (node: NodeId): boolean => deliveries.hasReached(node, head)
    return { exchanges, finish: () => this.#end(this.#election.hasOthers(isReached)) }
  }

  /** Returns a function that tells whether a user has a connection on a node that stays up. */
  #staying(): (entry: Entry<Json>) => boolean {
    const { tracker, nodeInfo } = this.#local
    const closing = new Set(tracker.getByKey(NOTE_TOPICS.visits, CLOSING).map(({ node }) => node))
    if (this.#isNodeClosing) closing.add(tracker.id)
    const staysUp = ({ node }: Entry<Json>): boolean => !closing.has(node) && nodeInfo(node)?.status === 'up'
    const dropped = new Set(this.#leaving?.dropped.filter(staysUp).map(idOf))
    return (entry) => dropped.has(idOf(entry)) || tracker.getByKey(entry.topic, entry.key).some(staysUp)
  }

  #end(hasSuccessor: boolean): void {
    if (this.#isClosed) return
    this.#local.closeHooks.delete(this.#onNodeClosing)
    this.#isClosed = true
    this.#tick.cancel()
    this.#turn?.cancel()
    // This node takes itself for the last listener. If another one has only answered late, the empty reminder makes it
    // correct its reports.
    if (!hasSuccessor) this.#reminders.write({})
    this.#reminders.close()
    if (!hasSuccessor) this.#reportLast()
  }

  /** The last listener reports the users of the nodes that close as offline (R6). Returns whether it has spared others. */
  #reportLast(): boolean {
    if (this.#leaving === undefined) return false
    const { leaves, wasReporting } = this.#leaving
    const stays = this.#staying()
    const { spared = [], gone = [] } = Object.groupBy(leaves, ({ entry }) =>
      stays(entry) ? 'spared' : 'gone',
    )
    for (const leave of gone) this.#queue(leave)
    const isOwed = (change: Change): boolean =>
      (!wasReporting || change.isDoubted || this.#recent.isDue(change)) &&
      (change.online || !stays(change.entry))
    const changes = this.#recent.all
    const statuses = changes.filter(isOwed).flatMap((change) => this.#statusesOf(change))
    for (const change of changes) change.isDoubted = false
    this.#leaving = { ...this.#leaving, leaves: spared, wasReporting: true }
    this.#report(statuses)
    return spared.length > 0
  }
}
