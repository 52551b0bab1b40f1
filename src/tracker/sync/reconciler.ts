import { compareHeads, type Head, type NodeId, type SignedHead } from '../../core/frame.ts'
import { MAX_WAIT_MS, type Knowledge } from '../../core/knowledge/state.ts'
import { NO_HEAD } from '../../core/owner-state.ts'
import type { AssembledFrame } from '../../wire/chunk-assembler.ts'
import type { OwnedHead } from '../../wire/signed-head.ts'
import type { SignedFrame } from '../../wire/split.ts'
import type { OfferedHead, Want } from '../../wire/sync-message.ts'
import type { KnownNodes } from '../membership/known-nodes.ts'
import type { Members } from '../membership/members.ts'
import type { OwnerEntries } from '../membership/owner-entries.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { PeerReports } from './peer-reports.ts'
import { OWNERS_PER_TURN } from './sync-session.ts'

export interface OwnNodePorts {
  /** The signed head of this node's present state. */
  readonly head: () => SignedHead
  readonly knowledge: () => Knowledge
  /** This node's key signed a later head than the present one. */
  readonly refute: (incarnation: number) => void
}

/** Decides what this node offers, wants and sends in a sync, and applies what it receives. */
export class Reconciler {
  readonly peerReports: PeerReports
  readonly #options: ResolvedTrackerOptions
  readonly #known: KnownNodes
  readonly #members: Members
  readonly #entries: OwnerEntries
  readonly #self: OwnNodePorts
  /** The heads that `checkPending` has not looked at yet. */
  #unchecked: Iterator<OwnedHead> = [].values()

  constructor(
    options: ResolvedTrackerOptions,
    known: KnownNodes,
    members: Members,
    entries: OwnerEntries,
    self: OwnNodePorts,
  ) {
    this.peerReports = new PeerReports(options.maxNodes)
    this.#options = options
    this.#known = known
    this.#members = members
    this.#entries = entries
    this.#self = self
  }

  get #selfId(): NodeId {
    return this.#options.transport.id
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** Receives a frame that `via` sent in a sync. Ignored unless the owner still has the incarnation of the frame. */
  receiveFrame(via: NodeId, { owner, frame, head }: AssembledFrame): void {
    this.#known.signedHeads.add({ owner, head })
    if (this.#hasIncarnation(owner, head)) this.#entries.receiveFrame(owner, via, frame, head)
  }

  /** Brings the owner of a received frame up, if it still has the incarnation of the frame. */
  bringUp(via: NodeId, { owner, head }: OwnedHead): void {
    if (this.#hasIncarnation(owner, head)) this.#members.weigh(owner, { is: 'offered', via })
  }

  #hasIncarnation(owner: NodeId, { incarnation }: Head): boolean {
    return this.#known.membership.get(owner)?.lastBeat.incarnation === incarnation
  }

  /** Whether the peer has closed. */
  hasLeft(peer: NodeId): boolean {
    return this.#known.signedHeads.get(peer)?.left === true
  }

  connect(owner: NodeId): void {
    this.#members.connect(owner)
  }

  /** A frame that `via` sends was dropped before its end. */
  refuse(via: NodeId, owner: NodeId, bytes: number, why: string): void {
    this.#entries.refuse(owner, via, bytes, why)
  }

  /**
   * Heads to offer to a peer: of this node, and of every owner that is up and of which no known write is missing here. If writes were
   * missing, the peer would show an old state of that owner. An owner that is probably dead is left out too, because a new peer would
   * show it as up.
   */
  heads(): OfferedHead[] {
    const { holdings, directory } = this.#known
    const { pause, firstSyncAt, startedAt, newUntil = startedAt + MAX_WAIT_MS } = this.#self.knowledge()
    const heads: OfferedHead[] = [
      {
        owner: this.#selfId,
        head: this.#self.head(),
        silentMs: 0,
        isBehind: pause !== undefined,
        hasJoined: firstSyncAt !== undefined,
        newForMs: Math.max(0, newUntil - this.#now),
      },
    ]
    for (const { owner, head, heardAt } of this.#complete()) {
      if (!this.#isProven({ owner, head })) continue
      const offered = { owner, head, silentMs: this.#now - heardAt }
      heads.push(
        holdings.isPartial(owner) ? { ...offered, referral: directory.factsOf(owner).addresses } : offered,
      )
    }
    return heads
  }

  /**
   * Checks the signatures of some heads that `heads` will offer. Returns true while there may be more: call it again in a
   * later turn.
   */
  checkPending(): boolean {
    let checked = 0
    // Continues where the last call ended. To begin with the first owner each time would cost the square of their number.
    for (const heads of [this.#unchecked, this.#complete()]) {
      this.#unchecked = heads
      for (let next = heads.next(); next.done !== true; next = heads.next()) {
        if (this.#known.signedHeads.isChecked(next.value.head)) continue
        this.#isProven(next.value)
        if (++checked === OWNERS_PER_TURN) return true
      }
    }
    return false
  }

  *#complete(): IterableIterator<OwnedHead & { readonly heardAt: number }> {
    for (const member of this.#known.membership.all()) {
      const { node, status } = member
      const head = this.#known.verified.headOf(node)
      if (status !== 'up' || head === undefined || this.#known.isBehind(node)) continue
      if (!this.#members.isProbablyGone(member))
        yield { owner: node, head, heardAt: this.#known.membership.heardAt(member) }
    }
  }

  /** Whether this node can prove to others that the owner signed the head. If not, it does not pass the entries on. */
  #isProven(owned: OwnedHead): boolean {
    if (this.#known.signedHeads.isSigned(owned)) return true
    this.#known.verified.distrust(owned.owner)
    return false
  }

  /**
   * Checks the signatures of the heads that tell this node something new. Any other head can at most make it ask for a frame, and the
   * head of a frame is always checked. Throws `ROLLCALL_FRAME_INVALID`.
   */
  #check(heads: readonly OwnedHead[]): void {
    for (const owned of heads) {
      const { owner, head } = owned
      if (owner !== this.#selfId && this.#known.membership.isNews(owner, head))
        this.#known.signedHeads.add(owned)
    }
  }

  /** All heads of the peer have been compared. They show what it holds of this node. */
  headsArrived(peer: NodeId, heads: readonly OfferedHead[]): void {
    const own = heads.find(({ owner }) => owner === this.#selfId)?.head
    this.peerReports.set(peer, { head: own, at: this.#now })
  }

  /**
   * Checks some heads that `peer` offers, and compares them with the heads here. Throws `ROLLCALL_FRAME_INVALID`.
   *
   * @returns `wants`: the owners whose frames the peer should send. `later`: heads that end an offered incarnation
   */
  compareHeads(
    peer: NodeId,
    heads: readonly OfferedHead[],
  ): { readonly wants: Want[]; readonly later: OwnedHead[] } {
    const wants: Want[] = []
    const later: OwnedHead[] = []
    this.#check(heads)
    for (const { owner, head, silentMs, referral } of heads) {
      if (owner === this.#selfId) {
        this.#refute(head)
        continue
      }
      const { incarnation, version } = head
      const direct = owner === peer
      const toExceed = this.#known.membership.incarnationToExceed(owner, incarnation)
      // The offered incarnation is over, so the peer gets the proof. Either the owner has left, or the peer itself has restarted with too
      // low an incarnation, because its clock was set back. With the proof, it continues in a higher one.
      if (toExceed !== undefined && (direct || this.#known.membership.hasLeft(owner, incarnation))) {
        const proof = this.#known.signedHeads.proof(owner)
        if (proof !== undefined) later.push({ owner, head: proof })
        continue
      }
      if (!this.#entries.receiveHead(owner, peer, head, this.#now - silentMs)) continue
      if (direct) this.#known.membership.noteVersion(owner, incarnation, version)
      const newest = this.#known.signedHeads.get(owner)
      if (newest !== undefined) this.#known.verified.compare(owner, newest)
      const held = this.#known.verified.isDiverged(owner) ? NO_HEAD : this.#headOf(owner)
      const lacksWrites = held.incarnation !== incarnation || held.version < version
      if (referral === undefined) {
        const from = this.#wantedFrom(peer, owner, lacksWrites ? held : undefined)
        if (from !== undefined) wants.push({ owner, ...from })
      } else if (lacksWrites) this.#learnReferral(peer, { owner, head }, referral)
      // If writes are missing, the owner comes up after its frame has arrived. Otherwise readers would see removed
      // entries again.
      if (!lacksWrites && this.#known.membership.get(owner)?.status !== 'up')
        this.#members.weigh(owner, { is: 'offered', via: peer })
    }
    return { wants, later }
  }

  /**
   * The head after which the peer should send the writes of the owner. Undefined if it should send none.
   *
   * @param held - undefined unless the peer has later writes
   */
  #wantedFrom(peer: NodeId, owner: NodeId, held: Head | undefined): Head | undefined {
    const { holdings, refusals, refetches } = this.#known
    if (refusals.pausedUntil(owner, peer) > this.#now) return undefined
    if (!holdings.isPartial(owner)) return held
    // This node holds only a part of the owner's entries, so it cannot check a delta against the digest. It takes
    // deltas only from the owner itself, and asks any other peer for a snapshot.
    const needsRelay = held !== undefined && this.#known.isBehind(owner) && !this.#isNeighbour(owner)
    if ((needsRelay || holdings.wanted.has(owner)) && refetches.pausedUntil(owner, peer) <= this.#now) {
      refetches.add(owner, holdings.sizeOf(owner), peer)
      return NO_HEAD
    }
    return peer === owner ? held : undefined
  }

  /**
   * The peer knows of later writes, but has only a partial copy and cannot send them. So it gives the owner's addresses. They are not
   * signed, so they are used only if this node has no verified copy of the owner.
   */
  #learnReferral(peer: NodeId, { owner, head }: OwnedHead, addresses: readonly string[]): void {
    const { signedHeads, membership, verified } = this.#known
    signedHeads.add({ owner, head })
    membership.noteVersion(owner, head.incarnation, head.version)
    if (verified.headOf(owner) === undefined && !this.#isNeighbour(owner))
      this.#options.transport.learn(owner, addresses, peer)
  }

  #isNeighbour(node: NodeId): boolean {
    return this.#options.transport.neighbours().includes(node)
  }

  /** A peer proves that an offered incarnation is over. Throws `ROLLCALL_FRAME_INVALID` for a head that is not signed. */
  receiveLater(later: readonly OwnedHead[]): void {
    this.#check(later)
    for (const { owner, head } of later) {
      if (owner === this.#selfId) this.#refute(head)
      else if (head.left) this.#members.markLeft(owner, head.incarnation)
    }
  }

  /** The frame that a peer wants. Undefined if the owner is not up here, or its copy is partial. */
  frameFor({ owner, incarnation, version }: Want): SignedFrame | undefined {
    if (this.#known.holdings.isPartial(owner)) return undefined
    const isOwn = owner === this.#selfId
    if (!isOwn && this.#known.membership.get(owner)?.status !== 'up') return undefined
    const head = isOwn ? this.#self.head() : this.#known.verified.headOf(owner)
    const frame = this.#known.replica.state(owner)?.frameSince({ incarnation, version })
    if (head === undefined || frame === undefined) return undefined
    return isOwn || this.#isProven({ owner, head }) ? { owner, frame, head } : undefined
  }

  /** If this node's key signed a later head than the present one, the node continues in a higher incarnation. */
  #refute(head: SignedHead): void {
    const isLater = compareHeads(head, this.#headOf(this.#selfId)) > 0
    if (!isLater && !(head.left && head.incarnation === this.#headOf(this.#selfId).incarnation)) return
    this.#known.signedHeads.check({ owner: this.#selfId, head })
    this.#self.refute(head.incarnation)
  }

  #headOf(owner: NodeId): Head {
    return this.#known.replica.head(owner) ?? NO_HEAD
  }
}
