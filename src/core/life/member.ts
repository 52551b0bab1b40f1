import type { Absence } from '../dial-verdict.ts'
import type { NodeId } from '../frame.ts'
import type { LastBeat } from '../liveness.ts'

/**
 * Why a node is down.
 *
 * - `silent`: it was not heard for too long
 * - `refused`: it refused a connection
 * - `left`: it closed
 * - `replaced`: another node, or a later incarnation of it, has its addresses or id
 * - `disallowed`: it is no longer on the list of allowed nodes
 */
export type DownReason = 'silent' | 'refused' | 'left' | 'replaced' | 'disallowed'

/**
 * Why a node is suspected.
 *
 * - `unanswered`: it is connected, but answers no probes, neither of this node nor of others
 * - `unreachable`: its connection was lost, a dial is neither accepted nor refused, and other nodes do not reach it
 *   either. Or, in a cluster of more than 8 nodes, nobody has heard it for about half of `downPeriodMs`
 * - `flooding`: it exceeds `maxWritesPerSecond`, `maxEntriesPerNode` or `maxReplicaBytes` of this node. Its last state
 *   stays until it is within the limits again
 */
export type SuspicionReason = 'unanswered' | 'unreachable' | 'flooding'

/** `late`: the node should send a beat. `silent`: it does not answer. `lost`: a dial proved its death. */
export type HintKind = 'late' | 'silent' | 'lost'

/**
 * The states of one incarnation of another node. Readers see its entries only while it is `up` or `suspected`.
 *
 * | from                | to          | when                                                                      |
 * | ------------------- | ----------- | ------------------------------------------------------------------------- |
 * | unknown             | `joining`   | it is heard for the first time                                            |
 * | `joining`           | `up`        | the replica has all its writes, and nodes with its name have been dialled |
 * | `joining`           | `down`      | it stays too silent to be shown (`return.ts`)                             |
 * | `up`                | `suspected` | probes or a search get no answer, its age is high, or it exceeds a limit  |
 * | `suspected`         | `up`        | it answers, or is within the limits again                                 |
 * | `up`, `suspected`   | `down`      | it is silent for too long                                                 |
 * | any                 | `dead`      | a dial proves its death                                                   |
 * | `down`, `dead`      | `returning` | an age or an answer shows that it has lived since (`return.ts`)           |
 * | `returning`         | `up`        | the replica has all its writes                                            |
 * | `returning`         | `down`      | it is silent again                                                        |
 * | any                 | `joining`   | a higher incarnation is heard                                             |
 * | any                 | `gone`      | it says goodbye, is silent for `permdownPeriodMs`, or is not allowed      |
 * | `gone` after silence | `down`     | it is heard again                                                         |
 */
export type Life =
  /** It has not been up yet. */
  | { readonly is: 'joining' }
  | { readonly is: 'up'; readonly upAt: number }
  /** A sign of life after `since` ends the suspicion. */
  | { readonly is: 'suspected'; readonly upAt: number; readonly since: number; readonly why: SuspicionReason }
  /** It is hidden, but its death is not proven. */
  | { readonly is: 'down'; readonly reason: 'silent' | Absence; readonly since: number }
  /** It has answered a question, and waits until the replica has its present entries. */
  | {
      readonly is: 'returning'
      readonly reason: 'silent' | Absence
      readonly since: number
      /** The neighbour that was asked for the node's current head. */
      readonly syncWith?: NodeId | undefined
    }
  | { readonly is: 'dead'; readonly reason: Absence; readonly since: number }
  | { readonly is: 'gone'; readonly reason: DownReason }

/** The search for a node that is up, and that this one cannot probe. Each stage is a new object. */
export interface Search {
  /**
   * What the stage waits for. `listening`: the node's answer to the last hint, whoever sent it. `pinging`: the pings of neighbours.
   * `calling`: its answer to the hint of this node. `pausing`: a timer. `dialling`: a dial.
   */
  readonly is: 'listening' | 'pinging' | 'calling' | 'pausing' | 'dialling'
  /** What began the search: a hint of this kind, or the end of the connection to the node. */
  readonly cause: 'late' | 'silent' | 'disconnected'
  /** A sign of life since this time ends the search. */
  readonly since: number
  /** Number of pauses so far. */
  readonly round: number
}

/** The pings and challenges that ask a hidden node whether it lives. */
interface Questions {
  readonly lastAt: number
  /** The run time until which the answer to the last one may take. */
  readonly openUntil: number
  /** The last one was only asked because the one before had no answer. */
  readonly isRepeat: boolean
}

/** An incarnation of a node as seen from here. Times are ms on this node's monotonic clock. */
export interface Member {
  readonly node: NodeId
  readonly lastBeat: LastBeat
  /** Highest version known. The replica may be behind it. */
  readonly latest: number
  readonly life: Life
  /** What readers see of `life`. It is `joining` until the node has been up. */
  readonly status: 'joining' | 'up' | 'down'
  /** The member's own `downPeriodMs`. Known once it has been up. */
  readonly downPeriodMs: number | undefined
  /** When this node sent the last question that the member has answered while it was down. */
  readonly answeredAt: number | undefined
  readonly doubt: Doubt
  readonly proof: Proof
}

/** What this node does about a member that may have failed. Empty for most members. */
export interface Doubt {
  /** The run time at which it was last asked for a beat, because it was about to go down. */
  readonly askedAt?: number
  /** The run time at which a `joining` member was found too silent to be shown. It is down `FIRST_SIGN_MS` later, unless it is heard. */
  readonly tooSilentAt?: number | undefined
  /** The run time at which its port was last checked because it is suspected. */
  readonly portCheckedAt?: number
  /**
   * When it was last dialled, or will be, because of a hint or because another node announced its addresses (`place`). Each kind has its
   * own time, so that a `late` hint does not delay the dial for a `lost` hint that follows.
   */
  readonly checkedAt?: Readonly<Partial<Record<HintKind | 'place', number>>>
  readonly search?: Search | undefined
  readonly questions?: Questions | undefined
}

/**
 * What this node has collected for and against the death of a member. `GROUNDS` in `proof.ts` says when it is enough.
 *
 * | field               | set when                                                     | ends when                                                  |
 * | ------------------- | ------------------------------------------------------------ | ---------------------------------------------------------- |
 * | `link`              | `closing`: this node hangs up. `closed`: the connection ends | it connects or returns, or a dial finds it absent          |
 * | `lostAt`            | its connection ends unasked, here or at the sender of a hint | it is heard a probe time-out later, or answers             |
 * | `addressTakenAt`    | another node announces exactly its addresses                 | it is heard                                                |
 * | `timedOutAt`        | a dial is neither accepted nor refused                       | it is heard                                                |
 * | `absence`           | a dial is refused, or reaches another node                   | it lives on, which moves the finding to `ignoredFindings`  |
 * | `ignoredFindings`   | it has outlived an `absence`, which then proves nothing      | `refused` only: a check of the firewall is accepted        |
 * | `firewallCheckedAt` | a dial is refused while it is a neighbour                    | a check of the firewall is accepted                        |
 */
export interface Proof {
  readonly link?: 'closing' | 'closed' | undefined
  readonly lostAt?: number | undefined
  readonly addressTakenAt?: number
  readonly timedOutAt?: number
  readonly absence?: { readonly found: Absence; readonly since: number } | undefined
  readonly ignoredFindings: readonly Absence[]
  readonly firewallCheckedAt?: number | undefined
}

const NEW = {
  life: { is: 'joining' },
  status: 'joining',
  downPeriodMs: undefined,
  answeredAt: undefined,
  doubt: {},
  proof: { ignoredFindings: [] },
} as const

export const newMember = (node: NodeId, lastBeat: LastBeat, latest = 0): Member => ({
  node,
  lastBeat,
  latest,
  ...NEW,
})

export const reasonOf = ({ life }: Member): DownReason | undefined =>
  'reason' in life ? life.reason : undefined

/** Whether a dial has proved its death, and it has not been up since. */
export const wasFoundDead = (member: Member | undefined): boolean =>
  member !== undefined && (reasonOf(member) ?? 'silent') !== 'silent'

export const withDoubt = (member: Member, doubt: Doubt): Member => ({
  ...member,
  doubt: { ...member.doubt, ...doubt },
})

export const withProof = (member: Member, proof: Partial<Proof>): Member => ({
  ...member,
  proof: { ...member.proof, ...proof },
})

/** Whether it is suspected because it does not answer. */
export const isUnheard = ({ life }: Member): boolean => life.is === 'suspected' && life.why !== 'flooding'

export const isAddressTaken = ({ proof, lastBeat }: Member): boolean =>
  (proof.addressTakenAt ?? -Infinity) >= lastBeat.heardAt

export function become(was: Member, life: Life): Member {
  const member = was.doubt.questions === undefined ? was : withDoubt(was, { questions: undefined })
  if (life.is === 'up' || life.is === 'suspected') return { ...member, life, status: 'up' }
  if (member.status !== 'up') return { ...member, life }
  return { ...withDoubt(member, { search: undefined }), life, status: 'down' }
}

/** The node lived on after a dial found this at its addresses. So the same finding proves nothing any more. */
export function ignoreFinding(member: Member, found = member.proof.absence?.found): Member {
  const { ignoredFindings } = member.proof
  if (found === undefined || ignoredFindings.includes(found)) return member
  return withProof(member, { absence: undefined, ignoredFindings: [...ignoredFindings, found] })
}

/** Drops the evidence of a death, after a sign of life that the node has certainly made later than that evidence. */
export const clearLoss = (member: Member): Member => withProof(ignoreFinding(member), { lostAt: undefined })
