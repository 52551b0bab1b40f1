import { isDeepStrictEqual } from 'node:util'
import { isRecord } from '../../base/validation.ts'
import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json, JsonObject } from '../../core/json.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import type { PresenceNode } from '../node.ts'
import { CANDIDACY_TOPICS } from '../../tracker/trust/entry-kinds.ts'
import { isSameTable, mayHaveRestarted, type TableIdentity } from './table-identity.ts'

type Local = Pick<PresenceNode, 'tracker' | 'clock' | 'progress'>

const TOPIC = CANDIDACY_TOPICS.status
const KEY = 'listener'

/** Those who get the statuses from one reporter. */
export interface Audience {
  readonly name: string
  /** For writers of last seen: what they know of their table by now. */
  readonly table?: () => TableIdentity
  /** Another writer has told of a table that may be the same. */
  readonly doubtTable?: () => void
}

/** The listeners of the event `status`. Each table of last seen is another audience. */
export const LISTENERS: Audience = { name: 'listeners' }

interface Candidacy {
  readonly audience: Json | undefined
  readonly table: TableIdentity
  readonly node: NodeId
  readonly incarnation: number
  readonly ref: number
  /** The version of the write that made or last changed the candidacy. */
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
 * Chooses who reports the statuses to one audience. Each listener has a candidacy. The oldest one reports, and the next one is its
 * deputy. Each audience has its own reporter, because a server that only sends push messages cannot write a table.
 *
 * A writer gives way only to one that surely has the same table. In a doubtful case both report, and some rows are written twice.
 */
export class Election {
  readonly #local: Local
  readonly #audience: Audience
  readonly #monitor = new Monitor()
  readonly #rank: number
  #otherTables = new Set<string | null>()
  #own: { readonly ref: number; readonly meta: JsonObject } | undefined

  constructor(local: Local, audience: Audience) {
    this.#local = local
    this.#audience = audience
    // The rank is the wall clock, but above all known ranks. Otherwise a new node whose clock is behind would take
    // over.
    this.#rank = Math.max(local.clock.wallNow(), ...this.#candidacies.map(({ rank }) => rank + 1))
  }

  /** Whether a presence besides this one reports to the same audience, or may, because a table is still unknown. */
  hasOthers(counts: (node: NodeId) => boolean = () => true): boolean {
    const table = this.#audience.table?.()
    const mayShare = (other: TableIdentity): boolean =>
      table === undefined || table.instance === null || other.instance === null || isSameTable(table, other)
    return this.#candidacies.some(
      (candidacy) => !this.#isOwn(candidacy) && counts(candidacy.node) && mayShare(candidacy.table),
    )
  }

  /** Brings the candidacy of this node up to date, and returns the roles. */
  review(): Roles {
    const { id } = this.#local.tracker
    const { progress } = this.#local
    const table = this.#audience.table?.()
    const own = {
      audience: this.#audience.name,
      rank: this.#rank,
      isFull: progress.isFull(),
      ...(table && { table: { ...table } }),
    }
    this.#write({ ...this.#own?.meta, ...own })
    if (table !== undefined) this.#checkTable(table)
    const candidacies = this.#colleagues.sort(byPrecedence)
    const [reporter] = candidacies
    const deputy = candidacies.find(({ node }) => node !== reporter?.node)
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

  get #allCandidacies(): Candidacy[] {
    return this.#local.tracker.list(TOPIC).map(readCandidacy)
  }

  get #candidacies(): Candidacy[] {
    return this.#allCandidacies.filter(({ audience }) => audience === this.#audience.name)
  }

  /** The candidacies for the same table, with the own one. */
  get #colleagues(): Candidacy[] {
    const table = this.#audience.table?.()
    return this.#candidacies.filter(
      (candidacy) => table === undefined || this.#isOwn(candidacy) || isSameTable(table, candidacy.table),
    )
  }

  /** Asks once for each other identity. If the tables are the same, both writers then have the new one. */
  #checkTable(table: TableIdentity): void {
    const others = this.#candidacies.filter(
      (candidacy) => !this.#isOwn(candidacy) && mayHaveRestarted(table, candidacy.table),
    )
    const before = this.#otherTables
    this.#otherTables = new Set(others.map((candidacy) => candidacy.table.instance))
    if (!this.#otherTables.isSubsetOf(before)) this.#audience.doubtTable?.()
  }

  /**
   * Whether the reporter has written more than candidacies since its deputy last confirmed its writes. A confirmation is itself a
   * write. So if two nodes are each other's deputies, for two audiences, they would otherwise confirm each other without end.
   */
  #hasNewsOf(reporter: NodeId, deputy: Candidacy): boolean {
    const head = this.#headOf(reporter)
    const candidacies = this.#allCandidacies.filter(
      ({ node, writtenAs }) => node === reporter && writtenAs > deputy.version,
    )
    return head.of !== deputy.of || head.version - deputy.version !== candidacies.length
  }

  #isOwn(candidacy: Candidacy | undefined): boolean {
    return candidacy?.node === this.#local.tracker.id && candidacy.ref === this.#own?.ref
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

function readCandidacy({ node, incarnation, ref, version: writtenAs, meta }: Entry<Json>): Candidacy {
  const { audience, table, rank, isFull, of, version } = fieldsOf(meta)
  // A writer of 0.13.0 says in `table` whether it is full, and its outer `isFull` is always true.
  const { place, instance, isFull: isReallyFull = isFull } = fieldsOf(table)
  return {
    audience,
    table: { place: textOf(place), instance: textOf(instance) },
    writtenAs,
    node,
    incarnation,
    ref,
    of,
    rank: numberOf(rank),
    version: numberOf(version),
    isFull: isReallyFull === true,
  }
}

export const audienceOf = ({ meta }: Entry<Json>): Json | undefined => fieldsOf(meta)['audience']

const fieldsOf = (value: Json | undefined): Partial<JsonObject> => (isRecord(value) ? value : {})

const textOf = (value: Json | undefined): string | null => (typeof value === 'string' ? value : null)

const numberOf = (value: Json | undefined): number => (typeof value === 'number' ? value : 0)

const byPrecedence = (a: Candidacy, b: Candidacy): number =>
  Number(a.isFull) - Number(b.isFull) || a.rank - b.rank || Number(a.node > b.node) - Number(a.node < b.node)
