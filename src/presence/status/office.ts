import { isDeepStrictEqual } from 'node:util'
import { isRecord } from '../../base/validation.ts'
import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json, JsonObject } from '../../core/json.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import type { PresenceNode } from '../node.ts'
import { CLAIM_TOPICS } from '../../tracker/trust/entry-kinds.ts'

type Local = Pick<PresenceNode, 'tracker' | 'clock' | 'progress'>

const TOPIC = CLAIM_TOPICS.status
const KEY = 'listener'

interface Claim {
  readonly node: NodeId
  readonly incarnation: number
  readonly ref: number
  /** When it began to listen. */
  readonly rank: number
  /** It lacks the users of some node. */
  readonly isFull: boolean
  /** A deputy has the writes of the reporter `of` up to this version. */
  readonly of: Json | undefined
  readonly version: number
}

export interface Roles {
  readonly mine: 'reporter' | 'deputy' | undefined
  readonly reporter: NodeId | undefined
  /** Differs for each life of a node. */
  readonly deputy: string | undefined
  /** For the reporter: its writes up to this version would outlive it. */
  readonly witnessed: number
}

/** Chooses who reports `status`. Each listener has a claim. The oldest one reports, and the next one is its deputy. */
export class Office {
  readonly #local: Local
  readonly #monitor = new Monitor()
  readonly #rank: number
  #own: { readonly ref: number; readonly meta: JsonObject } | undefined

  constructor(local: Local) {
    this.#local = local
    // The rank is the wall clock, but above all known ranks. Otherwise a new node whose clock is behind would take
    // over.
    this.#rank = Math.max(local.clock.wallNow(), ...this.#claims.map(({ rank }) => rank + 1))
  }

  /** Whether a presence besides this one listens. */
  hasOthers(counts: (node: NodeId) => boolean = () => true): boolean {
    return this.#claims.some((claim) => !this.#isOwn(claim) && counts(claim.node))
  }

  /** Brings the claim of this node up to date, and returns the roles. */
  review(): Roles {
    const { id } = this.#local.tracker
    const { progress } = this.#local
    const own = { rank: this.#rank, isFull: progress.isFull() }
    this.#write({ ...this.#own?.meta, ...own })
    const claims = this.#claims.sort(byPrecedence)
    const [reporter] = claims
    const deputy = claims.find(({ node }) => node !== reporter?.node)
    const roles = {
      reporter: reporter?.node,
      deputy: deputy && `${deputy.node} ${deputy.incarnation}`,
      witnessed: 0,
    }
    if (reporter !== undefined && this.#isOwn(deputy)) {
      this.#write({ ...own, ...this.#headOf(reporter.node) })
      return { ...roles, mine: 'deputy' }
    }
    if (!this.#isOwn(reporter)) return { ...roles, mine: undefined }
    if (deputy === undefined || deputy.isFull) return { ...roles, mine: 'reporter', witnessed: Infinity }
    return { ...roles, mine: 'reporter', witnessed: deputy.of === this.#headOf(id).of ? deputy.version : 0 }
  }

  leave(): void {
    this.#monitor.close()
  }

  get #claims(): Claim[] {
    return this.#local.tracker.list(TOPIC).map(readClaim)
  }

  #isOwn(claim: Claim | undefined): boolean {
    return claim?.node === this.#local.tracker.id && claim.ref === this.#own?.ref
  }

  #headOf(node: NodeId): { readonly of: string; readonly version: number } {
    const { incarnation, version } = this.#local.progress.headOf(node)
    return { of: `${node} ${incarnation}`, version }
  }

  #write(meta: JsonObject): void {
    const { tracker } = this.#local
    if (isDeepStrictEqual(meta, this.#own?.meta)) return
    try {
      const ref =
        this.#own === undefined
          ? tracker.track(this.#monitor, TOPIC, KEY, meta)
          : tracker.update(this.#monitor, TOPIC, KEY, meta, { urgent: true })
      this.#own = { ref, meta }
      tracker.flush()
    } catch {
      // The node writes too fast. The next review tries again.
    }
  }
}

function readClaim({ node, incarnation, ref, meta }: Entry<Json>): Claim {
  const { rank, isFull, of, version } = (isRecord(meta) ? meta : {}) as Partial<JsonObject>
  return {
    node,
    incarnation,
    ref,
    of,
    rank: numberOf(rank),
    version: numberOf(version),
    isFull: isFull === true,
  }
}

const numberOf = (value: Json | undefined): number => (typeof value === 'number' ? value : 0)

const byPrecedence = (a: Claim, b: Claim): number =>
  Number(a.isFull) - Number(b.isFull) || a.rank - b.rank || Number(a.node > b.node) - Number(a.node < b.node)
