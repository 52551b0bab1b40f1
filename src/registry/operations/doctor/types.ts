import type { Lever } from '../../api/levers.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { ExaminedNode, UnansweredNode, ViewedPubSubs } from '../../../tracker/views/types.ts'

export type {
  ExaminedNode,
  NoAnswerReason,
  UnansweredNode,
  View,
  ViewedCalls,
  ViewedHolds,
  ViewedLever,
  ViewedNode,
  ViewedOptions,
  ViewedPubSubs,
  ViewedService,
} from '../../../tracker/views/types.ts'

/** The codes of all findings. Findings of one severity are listed in this order, except that `no-answer` comes first. */
export const FINDING_CODES = [
  /**
   * Severity: critical. A node has lost more than half of the others.
   *
   * Usually only that node can report it. The others report `no-answer`.
   */
  'node-isolated',
  /**
   * Severity: warning or info. The asking node has seeds, and knows no other node. It is only `info` if they all
   * lead to itself.
   */
  'node-alone',
  /**
   * Severity: critical. No node has a ready instance of a service. A service without any instance is reported for an
   * hour.
   */
  'no-ready-instance',
  /**
   * Severity: warning. For any caller, a version fails all calls, or clearly more than another version.
   *
   * Failures at a node that is suspected or down do not count. The `calls` of each view have the counts.
   */
  'failing-version',
  /**
   * Severity: warning or info. A known node gave no view. It is only `info` if the node is proven dead, or too old to
   * have views.
   */
  'no-answer',
  /**
   * Severity: critical or info. A node exceeds `maxEntriesPerNode`, `maxReplicaBytes` or `maxWritesPerSecond` of
   * others. It is only `info` if it is down.
   */
  'node-refused',
  /** Severity: critical. A node lacks writes that their owner had made two broadcast periods earlier. */
  'heads-differ',
  /** Severity: warning or critical. Nodes count different numbers of ready instances. It is critical if some count none. */
  'zones-disagree',
  /**
   * Severity: warning or critical. Periods, limits, `allow` or `administrators` differ. It is critical if a node does
   * not accept the first secret of another.
   */
  'options-conflict',
  /**
   * Severity: warning. No other host can connect to a running node. Or a host has lost an address that is still in
   * use.
   */
  'address-unreachable',
  /** Severity: warning. An instance has a loopback or wildcard address, and the cluster has several hosts. */
  'address-local',
  /**
   * Severity: warning or critical. Some nodes cannot connect to a node, but others can. It is critical if the node is
   * down for them.
   */
  'one-way-link',
  /** Severity: critical. Two members of a pubsub cannot connect in either direction. */
  'pubsub-unreachable',
  /** Severity: warning. Messages wait too long for a member, by default over 5 s. */
  'pubsub-behind',
  /**
   * Severity: warning or info. Messages were lost in the last 10 minutes.
   *
   * It is only `info` if there were only gaps of unknown size, as after the kill of a sender.
   */
  'pubsub-losses',
  /** Severity: warning. A hold is still open 5 s after its signal aborted. */
  'hold-overdue',
  /** Severity: warning. Some nodes lack a lever that others obey. */
  'lever-missing',
  /** Severity: warning. A node's lookups are frozen. */
  'node-frozen',
  /** Severity: warning. One of a node's last 64 ticks was at least 1 s late. */
  'node-blocked',
  /** Severity: warning. A node goes down so often that others avoid it. */
  'node-flapping',
  /** Severity: warning. Two running nodes have one name. */
  'name-conflict',
  /**
   * Severity: warning. A node's clock is over 2 s from the median.
   *
   * rollcall only reports the offset, and never uses it.
   */
  'clock-offset',
  /** Severity: info. An instance has long held at most half its share of keys. */
  'keys-uneven',
  /** Severity: info. Nodes run different versions of rollcall. */
  'library-versions',
] as const

/** What a finding is about. Later versions may add codes. */
export type FindingCode = (typeof FINDING_CODES)[number]

/** `critical`: lookups fail or are wrong now. `warning`: something needs repair. `info`: nothing is broken. */
export type Severity = 'critical' | 'warning' | 'info'

/** One problem of the cluster. The texts are for people, and contain names that other nodes chose. */
export interface Finding {
  readonly code: FindingCode
  readonly severity: Severity
  readonly summary: string
  /** What the nodes reported. At most 9 lines. */
  readonly evidence: readonly string[]
  /** The likely cause. */
  readonly cause: string
  /** What to do. */
  readonly advice: string
  /** The nodes to look at. */
  readonly nodes: readonly NodeId[]
  readonly service?: string
  /** Name of a page in `docs/runbooks`, such as `zero-endpoints`. */
  readonly runbook?: string
}

/** What all nodes believe, and what is wrong. Frozen data that JSON can hold. */
export interface Examination {
  /** When it began, ms since the epoch. */
  readonly at: number
  /** The node that asked. */
  readonly by: { readonly id: NodeId; readonly name: string }
  readonly tookMs: number
  /** The asking node first, then the others by name. */
  readonly views: readonly ExaminedNode[]
  readonly unanswered: readonly UnansweredNode[]
  /** The gravest first. At most 20 of one code. */
  readonly findings: readonly Finding[]
  /** The levers with the scope `cluster` that other nodes say they obey, and the asking node does not. Nothing proves these reports. */
  readonly reportedLevers: readonly { readonly lever: Lever; readonly nodes: readonly NodeId[] }[]
  /** False if `timeoutMs` was too short to ask twice. Then a finding may be a change that is still on its way. */
  readonly confirmed: boolean
}

/** A member of a pubsub. A figure is null if no node told it. */
export interface PubSubMember {
  readonly node: NodeId
  readonly nodeName: string
  readonly publishOnly: boolean
  /** Whether it asks only for the topics to which it subscribes. */
  readonly subscribedOnly: boolean
  /** Why it told no figures, for people. Null if it did. The senders may still tell what waits for it. */
  readonly unknown: string | null
  /** Whether a message has waited for over 5 s, and over three broadcast periods. */
  readonly behind: boolean
  /** Messages that it has not confirmed, of all senders. */
  readonly waiting: number | null
  readonly waitingBytes: number | null
  /** How long the oldest of them has waited. */
  readonly behindMs: number | null
  /** Messages that the present senders have given up for it. */
  readonly dropped: number | null
  /** Messages that it knows it has missed, since the start of its node. Dropped ones count here too, once it has noticed. */
  readonly lost: number | null
  /** Number of members with which it has a TLS socket of their own. */
  readonly sockets: number | null
  /** Number of members with which it has a stream of libp2p. */
  readonly streams: number | null
  /** What each sender tells of it. With thousands of pairs, each sender leaves out its healthiest ones. */
  readonly senders: readonly Omit<ViewedPubSubs['links'][number], 'name'>[]
}

/** One name of a pubsub, in the whole cluster. Frozen data that JSON can hold. */
export interface PubSubStatus {
  readonly name: string
  /** By the name of the node. */
  readonly members: readonly PubSubMember[]
  /** False if a member told no figures, or only its worst. Then the sums may be too low. */
  readonly complete: boolean
  /** The 20 largest losses of the last 10 minutes. The sender and the receiver each tell of a loss. */
  readonly losses: readonly {
    /** The node that tells of it. */
    readonly node: NodeId
    readonly reason: string
    /** 0: a gap of unknown size. */
    readonly count: number
    readonly agoMs: number
    /** The loss in words. It contains names that other nodes chose. */
    readonly text: string
  }[]
}

/** Options of `registry.examine` and `registry.pubsubs`. */
export interface ExamineOptions {
  /**
   * Longest time for the whole examination: 1,000 to 600,000 ms. Default: 10,000, and more for long broadcast periods or
   * large clusters. `pubsubs` asks only once, and its default is a third of that.
   */
  readonly timeoutMs?: number | undefined
  /** Ends the wait for the result. */
  readonly signal?: AbortSignal | undefined
}
