import type { Entry, NodeId, SignedHead } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { NO_HEAD, type Change } from '../../core/owner-state.ts'
import type { RollcallErrorCode } from '../../base/errors.ts'
import type { ExcerptWrites } from '../../wire/excerpt.ts'
import type { ReceivedBeat } from '../../wire/gossip.ts'
import type { HashedFrame } from '../../wire/writes.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Report } from '../types.ts'
import type { KnownNodes } from './known-nodes.ts'
import type { Members } from './members.ts'
import { reportDiff } from './report-diff.ts'

/**
 * A slow new node syncs so many estimated bytes of the replica in one ms: about 12 entries. The dial to a newly learned node waits for the
 * time of such a sync, because the handshakes of further connections would make a first sync take half as long again.
 */
const SYNC_BYTES_PER_MS = 8_000
const MAX_SYNC_WAIT_MS = 2_000

/** What became of a frame. */
type Outcome = 'applied' | 'gap' | 'other'

export interface OwnerEntriesPorts {
  readonly report: Report
  /** Writes of `owner` are missing here, and `via` has them. */
  readonly behind: (owner: NodeId, via: NodeId) => void
  /** The `$node` entry of another node has arrived or changed. */
  readonly described: (owner: NodeId) => void
}

/**
 * Receives the heads and frames of owners, from gossip and from syncs. Applies them if they are signed and within the
 * limits, and reports the entries that change.
 */
export class OwnerEntries {
  readonly #options: ResolvedTrackerOptions
  readonly #known: KnownNodes
  readonly #members: Members
  readonly #ports: OwnerEntriesPorts
  #gaps = 0
  #disallowed = 0

  constructor(
    options: ResolvedTrackerOptions,
    known: KnownNodes,
    members: Members,
    ports: OwnerEntriesPorts,
  ) {
    this.#options = options
    this.#known = known
    this.#members = members
    this.#ports = ports
  }

  get #selfId(): NodeId {
    return this.#options.transport.id
  }

  /** Number of frames that could not be applied because earlier writes were missing. */
  get gaps(): number {
    return this.#gaps
  }

  /** How often this node heard of a node that the transport does not allow. */
  get disallowed(): number {
    return this.#disallowed
  }

  /** Reports writes of this node. */
  reportOwn(change: Change<Json>): void {
    this.#readNodeEntries(this.#selfId, this.#selfId, change)
    reportDiff(this.#ports.report, this.#selfId, change)
  }

  /** Reports a new incarnation of this node: all entries leave and join again. One event, as it happens in one step. */
  reportNewIncarnation({ joins, leaves }: Change<Json>): void {
    reportDiff(this.#ports.report, this.#selfId, { joins, leaves, reason: 'replaced' })
  }

  /** Receives a beat that `owner` published and `via` delivered, and the excerpt that it completes. */
  receiveBeat(owner: NodeId, via: NodeId, beat: ReceivedBeat, excerpt?: ExcerptWrites): void {
    if (owner === this.#selfId) return
    const { head } = beat
    this.#known.signedHeads.addPublished({ owner, head })
    if (head.left && this.#options.transport.allows(owner) && this.#continues(owner, beat))
      this.receiveFrame(owner, via, beat, head, owner)
    if (!this.receiveHead(owner, via, head, this.#options.clock.now())) return
    this.#known.membership.noteVersion(owner, head.incarnation, head.version)
    const kind = this.receiveFrame(owner, via, excerpt ?? beat, head, owner)
    if (kind === 'gap') this.#known.earlyBeats.add(owner, via, beat)
    this.#members.weigh(owner, { is: 'delivered', via })
  }

  /** Whether the frame has writes that follow those held here. */
  #continues(owner: NodeId, { incarnation, from, to }: ReceivedBeat): boolean {
    const held = this.#known.replica.head(owner)
    return held?.incarnation === incarnation && from <= held.version && held.version < to
  }

  /**
   * Records that the owner signed this head, and that `via` heard the owner at `heardAt`.
   *
   * Returns false if the rest of the message must be ignored: the owner is not allowed, its incarnation is over, or there
   * are too many nodes.
   */
  receiveHead(owner: NodeId, via: NodeId, head: SignedHead, heardAt: number): boolean {
    if (!this.#options.transport.allows(owner)) {
      this.#disallowed++
      return false
    }
    const { incarnation, beat, promiseMs, left } = head
    if (left) {
      this.#members.markLeft(owner, incarnation)
      return false
    }
    if (!this.#known.acquaintances.tell(owner, via)) {
      if (this.#known.acquaintances.blame(via))
        this.#reject(via, 'ROLLCALL_FRAME_LIMIT', 'it tells of too many nodes that nobody else knows')
      return false
    }
    const sign = { incarnation, beat, promiseMs, heardAt, direct: owner === via }
    let result = this.#members.receiveSign(owner, sign)
    if (result === 'full' && this.#known.acquaintances.hasMet(owner) && this.#members.dropStranger())
      result = this.#members.receiveSign(owner, sign)
    // A neighbour may tell of only so many unknown nodes. An owner that has not become a member, for example because it
    // has left, is taken off that count, or it would stay in it for ever.
    if (result !== 'accepted' && this.#known.membership.get(owner) === undefined)
      this.#known.acquaintances.forget(owner)
    if (result === 'full')
      this.#reject(owner, 'ROLLCALL_FRAME_LIMIT', `more than maxNodes (${this.#options.maxNodes}) nodes`)
    return result === 'accepted'
  }

  /**
   * Applies a frame or an excerpt of `owner` that `via` delivered, and then the beats that have waited for it.
   *
   * @param head - the owner's signed head at the end of the frame
   * @param author - who wrote the frame: the owner in a beat, which nobody can change on its way
   */
  receiveFrame(
    owner: NodeId,
    via: NodeId,
    frame: HashedFrame | ExcerptWrites,
    head: SignedHead,
    author = via,
  ): Outcome {
    const { replica, earlyBeats } = this.#known
    const outcome = this.#apply(owner, via, frame, head, author)
    for (let last = outcome; last === 'applied';) {
      const next = earlyBeats.takeNext(owner, replica.head(owner) ?? NO_HEAD)
      if (next === undefined) break
      last = this.#apply(owner, next.via, next.beat, next.beat.head, owner)
    }
    return outcome
  }

  #apply(
    owner: NodeId,
    via: NodeId,
    frame: HashedFrame | ExcerptWrites,
    head: SignedHead,
    author: NodeId,
  ): Outcome {
    const { replica, holdings, membership } = this.#known
    if (!this.#mayWrite(owner, head)) return 'other'
    const received =
      'leftOut' in frame
        ? holdings.receiveExcerpt(owner, frame, head)
        : holdings.receive(owner, frame, head, author === owner ? 'owner' : 'relay')
    if (received.kind === 'refused' || received.kind === 'postponed')
      membership.noteVersion(owner, head.incarnation, head.version)
    if (received.kind === 'refused') this.refuse(owner, owner, received.bytes, received.why)
    // The entries do not match the signed digest. A neighbour is blamed only for a snapshot. A delta that it passes on
    // may be right and still not fit, if the owner has signed two different histories.
    if (received.kind === 'mismatch' && (author === owner || ('from' in frame && frame.from === 0)))
      this.#reject(author, 'ROLLCALL_FRAME_INVALID', `${owner} did not sign these entries`)
    if (received.kind === 'gap') this.#gaps++
    if (received.kind === 'applied') {
      membership.noteVersion(owner, head.incarnation, head.version)
      this.#readNodeEntries(owner, via, received.change)
      if (replica.isVisible(owner)) reportDiff(this.#ports.report, owner, received.change)
      if (this.#known.refusals.forget(owner)) this.#members.weigh(owner, { is: 'withinLimits' })
    } else if (this.#known.isBehind(owner)) this.#ports.behind(owner, via)
    return received.kind === 'applied' || received.kind === 'gap' ? received.kind : 'other'
  }

  /**
   * The entries of the owner exceed a limit. Its last state stays, and it is suspected until a frame of it fits.
   *
   * @param witness - who says that the owner has these entries: the owner itself if it has signed them
   */
  refuse(owner: NodeId, witness: NodeId, bytes: number, why: string): void {
    // The owner may have been forgotten while its frame was arriving.
    if (this.#known.membership.get(owner) !== undefined)
      this.#known.refusals.add(owner, bytes, witness === owner ? undefined : witness)
    this.#reject(owner, 'ROLLCALL_FRAME_LIMIT', why)
    this.#suspectIfRefused(owner)
  }

  /**
   * Suspects each owner whose entries were refused. That may have had no effect at the refusal, if the owner was down
   * then, or suspected for another reason that has ended since.
   */
  suspectRefused(): void {
    for (const owner of this.#known.refusals.owners()) this.#suspectIfRefused(owner)
  }

  #suspectIfRefused(owner: NodeId): void {
    if (this.#known.isRefused(owner)) this.#members.weigh(owner, { is: 'flooding' })
  }

  /** Whether the owner may write so fast. If not, its last state stays until it writes less. */
  #mayWrite(owner: NodeId, { incarnation, version }: SignedHead): boolean {
    if (this.#known.writeRates.take(owner, incarnation, version)) {
      if (!this.#known.isRefused(owner)) this.#members.weigh(owner, { is: 'withinLimits' })
      return true
    }
    if (this.#members.weigh(owner, { is: 'flooding' })) {
      const { maxWritesPerSecond } = this.#options
      this.#reject(owner, 'ROLLCALL_FRAME_LIMIT', `more than ${maxWritesPerSecond} writes a second`)
    }
    return false
  }

  /** Learns names and addresses from `$node` entries. */
  #readNodeEntries(owner: NodeId, via: NodeId, { joins, updates }: Change<Json>): void {
    for (const entry of joins) this.#readNodeEntry(owner, via, entry)
    for (const { entry } of updates) this.#readNodeEntry(owner, via, entry)
  }

  #readNodeEntry(owner: NodeId, via: NodeId, entry: Entry<Json>): void {
    const facts = this.#known.directory.readEntry(entry)
    if (facts === undefined || owner === this.#selfId) return
    this.#ports.described(owner)
    const syncMs = Math.min(MAX_SYNC_WAIT_MS, this.#known.budget.used / SYNC_BYTES_PER_MS)
    this.#options.transport.learn(owner, facts.addresses, via, syncMs)
    if (this.#known.replica.isVisible(owner)) this.#members.announcePlace(owner)
  }

  #reject(from: NodeId, code: RollcallErrorCode, message: string): void {
    this.#ports.report('rejected', { from, code, message })
  }
}
