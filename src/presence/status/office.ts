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

/** The audience of the listeners of the event `status`. Each table of last seen is another one. */
export const LISTENERS = 'listeners'

interface Claim {
  /** Undefined in a claim of rollcall 0.11.0 or earlier, which may be that of a listener or of a writer. */
  readonly audience: string | undefined
  readonly node: NodeId
  readonly incarnation: number
  readonly ref: number
  /** The version of the write that made or last changed the claim. */
  readonly writtenAs: number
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

/**
 * Chooses who reports the statuses to one audience. Each listener has a claim. The oldest one reports, and the next one is its
 * deputy. Each audience has its own reporter, because a server that only sends push messages cannot write a table.
 */
export class Office {
  readonly #local: Local
  readonly #audience: string
  readonly #monitor = new Monitor()
  readonly #rank: number
  #own: { readonly ref: number; readonly meta: JsonObject } | undefined

  constructor(local: Local, audience: string) {
    this.#local = local
    this.#audience = audience
    // The rank is the wall clock, but above all known ranks. Otherwise a new node whose clock is behind would take
    // over.
    this.#rank = Math.max(local.clock.wallNow(), ...this.#claims.map(({ rank }) => rank + 1))
  }

  /** Whether a presence besides this one listens. */
  hasOthers(counts: (node: NodeId) => boolean = () => true): boolean {
    // A claim without an audience may be that of a writer, whose table must not be told that all users have left.
    return this.#allClaims.some(
      (claim) =>
        (claim.audience ?? this.#audience) === this.#audience && !this.#isOwn(claim) && counts(claim.node),
    )
  }

  /** Brings the claim of this node up to date, and returns the roles. */
  review(): Roles {
    const { id } = this.#local.tracker
    const { progress } = this.#local
    const own = writeClaim(this.#audience, this.#rank, progress.isFull())
    this.#write({ ...this.#own?.meta, ...own })
    const claims = this.#claims.sort(byPrecedence)
    const [reporter] = claims
    const deputy = claims.find(({ node }) => node !== reporter?.node)
    const roles = {
      reporter: reporter?.node,
      deputy: deputy && `${deputy.node} ${deputy.incarnation}`,
      witnessed: 0,
    }
    if (reporter !== undefined && deputy !== undefined && this.#isOwn(deputy)) {
      if (this.#hasNewsOf(reporter.node, deputy)) this.#write({ ...own, ...this.#headOf(reporter.node) })
      return { ...roles, mine: 'deputy' }
    }
    if (!this.#isOwn(reporter)) return { ...roles, mine: undefined }
    if (deputy === undefined || deputy.isFull) return { ...roles, mine: 'reporter', witnessed: Infinity }
    return { ...roles, mine: 'reporter', witnessed: deputy.of === this.#headOf(id).of ? deputy.version : 0 }
  }

  leave(): void {
    this.#monitor.close()
  }

  get #allClaims(): Claim[] {
    return this.#local.tracker.list(TOPIC).map(readClaim)
  }

  get #claims(): Claim[] {
    return this.#allClaims.filter(({ audience = LISTENERS }) => audience === this.#audience)
  }

  /**
   * Whether the reporter has written more than claims since its deputy last confirmed its writes. A confirmation is itself a
   * write. So if two nodes are each other's deputies, for two audiences, they would otherwise confirm each other without end.
   */
  #hasNewsOf(reporter: NodeId, deputy: Claim): boolean {
    const head = this.#headOf(reporter)
    const claims = this.#allClaims.filter(
      ({ node, writtenAs }) => node === reporter && writtenAs > deputy.version,
    )
    return head.of !== deputy.of || head.version - deputy.version !== claims.length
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

/**
 * Nodes of 0.11.0 know no audiences, and take all claims for those of listeners. So a writer tells them that it is full. They then
 * neither give way to it nor wait for its confirmation, but they know that it goes on when they stop.
 */
const writeClaim = (audience: string, rank: number, isFull: boolean): JsonObject =>
  audience === LISTENERS ? { audience, rank, isFull } : { audience, rank, isFull: true, isComplete: !isFull }

function readClaim({ node, incarnation, ref, version: writtenAs, meta }: Entry<Json>): Claim {
  const { audience, rank, isFull, isComplete, of, version } = (
    isRecord(meta) ? meta : {}
  ) as Partial<JsonObject>
  return {
    audience: typeof audience === 'string' ? audience : undefined,
    writtenAs,
    node,
    incarnation,
    ref,
    of,
    rank: numberOf(rank),
    version: numberOf(version),
    isFull: isFull === true && isComplete !== true,
  }
}

const numberOf = (value: Json | undefined): number => (typeof value === 'number' ? value : 0)

const byPrecedence = (a: Claim, b: Claim): number =>
  Number(a.isFull) - Number(b.isFull) || a.rank - b.rank || Number(a.node > b.node) - Number(a.node < b.node)
