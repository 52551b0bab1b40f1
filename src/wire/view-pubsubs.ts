import type { NodeId } from '../core/frame.ts'

/** What a node says about its pubsubs. Later versions may add values to each text field. */
export interface ViewedPubSubs {
  /** The pubsubs of which it is a member. */
  readonly names: readonly {
    readonly name: string
    /** Messages that are known to have missed the node, since its start. */
    readonly lost: number
    /** Number of its links with the way `socket`. */
    readonly sockets: number
    /** Number of its links with the way `stream`. */
    readonly streams: number
  }[]
  /** How it stands with each member, which may be the node itself. The worst come first. */
  readonly links: readonly {
    readonly name: string
    readonly node: NodeId
    /** Messages that the member has not confirmed. */
    readonly waiting: number
    readonly waitingBytes: number
    /** How long the oldest of them has waited. */
    readonly behindMs: number
    /** Whether that is over 5 s, and over three broadcast periods. */
    readonly behind: boolean
    /** Messages that were given up for the member. */
    readonly dropped: number
    /** `socket`: a TLS socket of their own. `stream`: a stream of libp2p. Null without a channel. */
    readonly way: string | null
  }[]
  /** Number of rows that did not fit into `links`. */
  readonly omittedLinks: number
  /** Its losses that have ended less than 10 minutes ago, as many as fit. The largest come first. */
  readonly losses: readonly {
    readonly name: string
    /** The other member. Null if there was none, or if the row stands for many. */
    readonly node: NodeId | null
    /** What the viewer was: `sender` or `receiver`. */
    readonly side: string
    readonly reason: string
    /** 0: a gap of unknown size. */
    readonly count: number
    /** Time from the first of these messages to the last. */
    readonly forMs: number
    /** Time since the last one. */
    readonly agoMs: number
  }[]
}

export type ViewedLink = ViewedPubSubs['links'][number]
export type ViewedLoss = ViewedPubSubs['losses'][number]

/** Whether a link adds to the sums of its member. Such links come before all others. */
export const hasFigures = ({ waiting, dropped }: ViewedLink): boolean => waiting + dropped > 0
