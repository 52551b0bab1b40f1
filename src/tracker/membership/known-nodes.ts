import type { NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { AgeTable } from '../../core/life/age-table.ts'
import { Membership } from '../../core/membership.ts'
import { NO_HEAD } from '../../core/owner-state.ts'
import { Replica } from '../../core/replica.ts'
import { tagsOf } from '../../wire/ages.ts'
import { Suspicions } from './suspicions.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { MemoryBudget } from '../trust/memory-budget.ts'
import { Refusals } from '../trust/refusals.ts'
import { SignedHeads } from '../trust/signed-heads.ts'
import { VerifiedReplica } from '../trust/verified-replica.ts'
import { WriteRates } from '../trust/write-rates.ts'
import type { Report } from '../types.ts'
import { Acquaintances } from './acquaintances.ts'
import { Directory } from './directory.ts'
import { EarlyBeats } from './early-beats.ts'
import { Holdings } from './holdings.ts'

/** All that this node remembers of itself and of others. */
export class KnownNodes {
  readonly replica: Replica<Json>
  readonly budget: MemoryBudget
  readonly verified: VerifiedReplica
  readonly holdings: Holdings
  readonly earlyBeats: EarlyBeats
  readonly signedHeads: SignedHeads
  readonly membership: Membership
  readonly suspicions: Suspicions
  readonly directory: Directory
  readonly acquaintances: Acquaintances
  readonly writeRates: WriteRates
  readonly refusals: Refusals
  /** Paces the snapshots that are fetched for partial copies. */
  readonly refetches: Refusals

  constructor(options: ResolvedTrackerOptions, report: Report) {
    const { clock, transport, maxNodes } = options
    this.replica = new Replica<Json>(options.maxLogWrites)
    this.budget = new MemoryBudget(options.maxReplicaBytes, options.heapBytes)
    this.verified = new VerifiedReplica(this.replica)
    this.acquaintances = new Acquaintances(maxNodes)
    const { hasMet } = this.acquaintances
    // Room for the heads of `maxNodes` members, and of as many owners that are gone.
    this.signedHeads = new SignedHeads(transport, 2 * maxNodes, hasMet)
    this.membership = new Membership(options, hasMet, new AgeTable(tagsOf))
    this.suspicions = new Suspicions(options, this.membership)
    this.directory = new Directory(transport.id, clock, this.replica, this.membership, this.suspicions)
    this.holdings = new Holdings(options, this, report)
    this.earlyBeats = new EarlyBeats(options.maxReplicaBytes)
    this.writeRates = new WriteRates(options)
    this.refusals = new Refusals(clock)
    this.refetches = new Refusals(clock)
  }

  /** True while writes of the owner are missing here, or may be missing. */
  isBehind(owner: NodeId): boolean {
    const member = this.membership.get(owner)
    if (member === undefined) return false
    if (member.life.is === 'returning' || this.verified.isDiverged(owner)) return true
    const held = this.replica.head(owner) ?? NO_HEAD
    return held.incarnation !== member.lastBeat.incarnation || held.version < member.latest
  }

  /** True while the owner exceeds a limit of this node. */
  isRefused(owner: NodeId): boolean {
    return this.refusals.isConfirmed(owner) && this.isBehind(owner)
  }

  /** The node is no longer a member. Its signed head stays, because it proves that the node left. */
  forget(node: NodeId): void {
    this.forgetEntries(node)
    this.acquaintances.forget(node)
    this.writeRates.forget(node)
  }

  /** An incarnation of the node is over, but the node may still be a member. */
  forgetEntries(node: NodeId): void {
    this.holdings.forget(node)
    this.earlyBeats.forget(node)
    this.refusals.forget(node)
    this.refetches.forget(node)
    this.directory.delete(node)
  }
}
