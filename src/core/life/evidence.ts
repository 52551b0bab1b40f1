import type { Absence, Finding } from '../dial-verdict.ts'
import type { Head, NodeId } from '../frame.ts'
import type { LivenessLimits, SignOfLife } from '../liveness.ts'
import type { Counts } from '../scale.ts'
import type { DownReason, HintKind, Member, Search, SuspicionReason } from './member.ts'

/**
 * Why a node is dialled: for a hint, for a search, or because it shares its name or its addresses with another node (`conflict`).
 *
 * - `return`: it is down, but may live
 * - `transport`: the transport dialled by itself
 * - `suspicion`: it was a neighbour and may hang, so it may be killed at any moment
 * - `firewall`: to learn whether dials to a living neighbour are refused
 */
export type Purpose = HintKind | Search | 'return' | 'conflict' | 'transport' | 'firewall' | 'suspicion'

/** The node has answered a ping, a dial or a challenge that this node sent at `askedAt`. */
export interface Answered {
  readonly is: 'answered'
  readonly askedAt: number
  /** The neighbour from which to get the node's current head. Undefined if no sync is needed. */
  readonly syncWith: NodeId | undefined
}

/** All that this node can learn about the life of another one. */
export type Evidence =
  | Answered
  | { readonly is: 'time' }
  /** An age that `via` has sent shows that it lived at this time. */
  | { readonly is: 'lived'; readonly at: number; readonly via: NodeId }
  | { readonly is: 'beat'; readonly sign: SignOfLife }
  /** It sent something over a connection, or it answered a neighbour. */
  | { readonly is: 'heardDirectly' | 'reached' }
  /** It answered a hint about its death. */
  | { readonly is: 'contradicted' }
  /** A `pingThrough` has no answer. */
  | { readonly is: 'notReached' }
  /** The replica has taken a beat that `via` delivered, or what `via` offered in a sync. */
  | { readonly is: 'delivered' | 'offered'; readonly via: NodeId }
  /** It may come up: the nodes with the same name or addresses, if there are any, have been dialled. */
  | { readonly is: 'admitted'; readonly downPeriodMs?: number | undefined }
  | { readonly is: 'connected' }
  | { readonly is: 'hangingUp' }
  | { readonly is: 'disconnected'; readonly hasTimedOut: boolean }
  /** All its addresses are now those of a new node, or of one that has moved. */
  | { readonly is: 'addressTaken' | 'addressAnnounced' }
  /** Its addresses are those of this node. */
  | { readonly is: 'atOurAddress' }
  | { readonly is: 'hinted'; readonly kind: HintKind }
  /** Its age has come with the mark of a proven death. */
  | { readonly is: 'markedDead' }
  /** It has not answered a probe within half of the probe's time-out. */
  | { readonly is: 'answersLate' }
  | { readonly is: 'checkDue'; readonly kind: HintKind; readonly unlessHeardAfter: number }
  | { readonly is: 'dialled'; readonly found: Finding; readonly purpose: Purpose }
  | { readonly is: 'pinged'; readonly isReached: boolean; readonly purpose: Search }
  | { readonly is: 'waited'; readonly search: Search }
  /** Probes since `askedAt` have no answer. `lastProbe`: one is still open. */
  | { readonly is: 'lastProbe' | 'unanswered'; readonly askedAt: number }
  | { readonly is: 'flooding' | 'withinLimits' }
  | { readonly is: 'removed'; readonly reason: DownReason }
  /** It has signed a goodbye for this incarnation, which may be a later one. */
  | { readonly is: 'left'; readonly incarnation: number }

export type EvidenceOf<Kind extends Evidence['is']> = Extract<Evidence, { readonly is: Kind }>

/** A hint to send. It is left out if another node sent one after `since`, or within `pauseMs`. `isDue`: the node is about to go down. */
export type HintOrder =
  | { readonly kind: 'late'; readonly pauseMs: number; readonly isDue?: true }
  | { readonly kind: 'silent'; readonly since?: number }
  | { readonly kind: 'lost' }

export type Change =
  | { readonly event: 'up' | 'recovered' | 'restarted' }
  | { readonly event: 'suspected'; readonly reason: SuspicionReason }
  | { readonly event: 'dead'; readonly reason: Absence }
  | { readonly event: 'down' | 'purged'; readonly reason: DownReason }

/**
 * - `port`: only asks whether the dial is refused
 * - `accepted`: like `port`, but also tells an accepted dial, which counts as `alive`, from one that has timed out
 * - `now`: connects
 * - `queued`: connects, but waits while many dials run
 */
export type DialMode = 'port' | 'accepted' | 'now' | 'queued'

/** What the driver must do. The results of `dial`, `ping`, `pingThrough`, `challenge`, `wait` and `admit` come back as evidence. */
export type Effect =
  | { readonly do: 'dial'; readonly mode: DialMode; readonly purpose: Purpose }
  /** Asks neighbours to probe it. */
  | { readonly do: 'ping'; readonly purpose: Search }
  /** Pings it through `via`, which may be the node itself. */
  | { readonly do: 'pingThrough'; readonly via: NodeId; readonly answer: Answered }
  /** Waits for `ms`, and a random part of `spreadMs`. */
  | { readonly do: 'wait'; readonly ms: number; readonly spreadMs: number; readonly next: Evidence }
  | { readonly do: 'sync'; readonly via: NodeId }
  | { readonly do: 'probe' | 'admit' | 'requestBeats' | 'challenge' }
  | ({ readonly do: 'hint' } & HintOrder)
  | ({ readonly do: 'emit' } & Change)

/** What a step may read besides its member. Reading changes nothing. */
export interface Surroundings {
  readonly limits: LivenessLimits &
    Readonly<Record<'broadcastPeriodMs' | 'probePeriodMs' | 'probeTimeoutMs', number>>
  readonly counts: Readonly<Counts>
  /** Whether dials have proved so many deaths within the last down period that some may have gone unnoticed. */
  readonly haveManyDied: () => boolean
  readonly isNeighbour: (node: NodeId) => boolean
  readonly ages: {
    /** Whether the ages of the node arrive as long as it can be reached. A small cluster needs none. */
    cover(node: NodeId): boolean
    /** -Infinity if no age has arrived. */
    livedAt(node: NodeId): number
    /** The highest age that the node has lately reached without a suspicion. */
    usualMs(node: NodeId): number
    /** The run time since which nobody has heard the member. */
    silentSince(member: Member): number
    areManyOverdue(): boolean
  }
  /** The head of the node in the replica. */
  readonly held: (node: NodeId) => Head | undefined
  /** The number of the last beat whose writes the replica has. A sync brings the head of a node before its writes. */
  readonly heldBeat: (node: NodeId) => number
  readonly hints: {
    readonly answerMs: number
    readonly areAsksFrequent: boolean
    lastAt(node: NodeId): number
  }
  readonly challenges: { readonly extraWaitMs: number }
  readonly requests: { readonly isOpen: boolean }
  readonly load: { readonly stretch: number }
  /** A time on the clock that counts only while this node runs. */
  readonly runTime: (at: number) => number
}

export interface Step {
  readonly member: Member
  readonly effects: readonly Effect[]
}

export const to = (member: Member, ...effects: Effect[]): Step => ({ member, effects })

export const down = (reason: DownReason): Effect => ({ do: 'emit', event: 'down', reason })

/** Asks the node for a beat, unless there was a hint about it within this time. */
export const lateHint = (pauseMs: number): Effect => ({ do: 'hint', kind: 'late', pauseMs })

export function chain(first: Step, next: (member: Member) => Step): Step {
  const { member, effects } = next(first.member)
  return to(member, ...first.effects, ...effects)
}
