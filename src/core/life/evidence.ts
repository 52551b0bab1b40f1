import type { Absence, Finding } from '../dial-verdict.ts'
import type { Head, NodeId } from '../frame.ts'
import type { Backdating, LivenessLimits, SignOfLife } from '../liveness.ts'
import type { DownReason, HintKind, Member, Search, SuspicionReason } from './member.ts'

/**
 * Why a node is dialled: for a hint, a search, a beat after its death, an offer in a sync, or a conflict of names or
 * places. `transport`: the transport dialled by itself.
 */
export type Purpose = HintKind | Search | 'revival' | 'offer' | 'conflict' | 'transport'

/** Evidence that only moves the deadline of a silence, and so has no effects. */
export type Timing =
  /** `called`: it is asked for a sign of life. `cutOff`: this node hears nobody, so there is no time for an answer. */
  | { readonly is: 'called' | 'cutOff' }
  | { readonly is: 'backdated'; readonly silentSince: number; readonly least: Backdating }
  /** This node itself was blocked. `Infinity` restarts the silence. */
  | { readonly is: 'stalled'; readonly lateMs: number }

/** All that this node can learn about the life of another one. */
export type Evidence =
  | Timing
  | { readonly is: 'time' }
  | { readonly is: 'beat'; readonly sign: SignOfLife }
  /** It sent something over a connection, it answered a neighbour, it answered a challenge. */
  | { readonly is: 'touched' | 'reached' | 'answered' }
  /** The replica has taken a beat that `via` delivered, or what `via` offered in a sync. */
  | { readonly is: 'delivered' | 'offered'; readonly via: NodeId }
  /** The nodes with its name or place have been dialled. */
  | { readonly is: 'admitted' }
  | { readonly is: 'connected' | 'hangingUp' }
  | { readonly is: 'disconnected'; readonly hasTimedOut: boolean }
  /** All its addresses are now those of a new node, or of one that has moved. */
  | { readonly is: 'placeTaken' | 'placeClaimed' }
  | { readonly is: 'hinted'; readonly kind: HintKind }
  | { readonly is: 'checkDue'; readonly kind: HintKind; readonly unlessHeardAfter: number }
  | { readonly is: 'dialled'; readonly found: Finding; readonly purpose: Purpose }
  | { readonly is: 'pinged'; readonly isReached: boolean; readonly purpose: Search | 'revival' }
  | { readonly is: 'waited'; readonly search: Search }
  /** Probes since `askedAt` have no answer. `lastProbe`: one is still open. */
  | { readonly is: 'lastProbe' | 'unanswered'; readonly askedAt: number }
  | { readonly is: 'flooding' | 'withinLimits' }
  | { readonly is: 'removed'; readonly reason: DownReason }

/** A hint to send. It is left out if another node sent one after `since`, or within `pauseMs`. */
export type HintOrder =
  | { readonly kind: 'late'; readonly pauseMs: number }
  | { readonly kind: 'silent'; readonly since?: number }
  | { readonly kind: 'lost'; readonly wasHinted: boolean }
  | { readonly kind: 'challenge' }

export type Change =
  | { readonly event: 'up' | 'recovered' | 'restarted' }
  | { readonly event: 'suspected'; readonly reason: SuspicionReason }
  | { readonly event: 'dead'; readonly reason: Absence }
  | { readonly event: 'down' | 'purged'; readonly reason: DownReason }

/** `port` only asks whether anything listens. `queued` connects like `now`, but waits while many dials run. */
export type DialMode = 'port' | 'now' | 'queued'

/** What the driver must do. The results of `dial`, `ping`, `wait` and `admit` come back as evidence. */
export type Effect =
  | { readonly do: 'dial'; readonly mode: DialMode; readonly purpose: Purpose }
  /** Asks neighbours to probe it. */
  | { readonly do: 'ping'; readonly purpose: Search | 'revival' }
  /** Waits for `ms`, and a random part of `spreadMs`. */
  | { readonly do: 'wait'; readonly ms: number; readonly spreadMs: number; readonly next: Evidence }
  | { readonly do: 'sync'; readonly via: NodeId }
  | { readonly do: 'probe' | 'admit' | 'requestBeats' }
  | ({ readonly do: 'hint' } & HintOrder)
  | ({ readonly do: 'emit' } & Change)

/** Numbers of members. `asked`: in the first round of a search after a hint. `searched`: in a later round. */
export type Counts = Record<'all' | 'up' | 'silent' | 'asked' | 'searched', number>

/** What a step may read besides its member. Reading changes nothing. */
export interface Surroundings {
  readonly limits: LivenessLimits & { readonly probePeriodMs: number; readonly probeTimeoutMs: number }
  /** With more nodes than this, a dial of each by each costs too much. */
  readonly fewNodes: number
  readonly counts: Readonly<Counts>
  readonly isNeighbour: (node: NodeId) => boolean
  /** The head of the node in the replica. */
  readonly held: (node: NodeId) => Head | undefined
  readonly hints: {
    readonly answerMs: number
    readonly areAsksFrequent: boolean
    lastAt(node: NodeId): number
  }
  readonly beatRequests: { readonly isOpen: boolean }
}

export interface Step {
  readonly member: Member
  readonly effects: readonly Effect[]
}

export const to = (member: Member, ...effects: Effect[]): Step => ({ member, effects })

export function chain(first: Step, next: (member: Member) => Step): Step {
  const { member, effects } = next(first.member)
  return to(member, ...first.effects, ...effects)
}
