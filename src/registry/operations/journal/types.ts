import type { NodeId } from '../../../core/frame.ts'
import type { Explanation, LookupOptions } from '../../api/lookups.ts'

/**
 * What a record is about. Most kinds have the name of the event that reports the same.
 *
 * `outlier`: this process began to avoid an instance, because calls to it failed. `probe_failed`: a
 * probe of this process has failed `fall` times in a row while its instance was starting. `messages_dropped`: this node
 * gave up messages that it had published. `messages_lost`: messages of another member missed this node.
 */
export type JournalKind =
  | 'service_up'
  | 'service_changed'
  | 'service_down'
  | 'service_rejected'
  | 'probe_failed'
  | 'outlier'
  | 'outlier_ended'
  | 'node_up'
  | 'node_down'
  | 'node_dead'
  | 'node_purged'
  | 'node_suspected'
  | 'node_flapping'
  | 'node_recovered'
  | 'lever_pulled'
  | 'lever_ended'
  | 'degraded'
  | 'restored'
  | 'messages_dropped'
  | 'messages_lost'

/** One thing that this node saw or decided. Frozen. A field that does not apply is left out. */
export interface JournalRecord {
  /** Ms since the epoch, on the clock of this node. */
  readonly at: number
  /** The revision of this registry after the change. Snapshots, call attempts and log lines have the same numbers. */
  readonly revision: number
  /** The incarnation of `node`. */
  readonly incarnation: number
  readonly kind: JournalKind
  /** Name of the service. */
  readonly service?: string
  /** Id of the instance. */
  readonly instance?: string
  readonly version?: string
  /** Name of the pubsub. */
  readonly pubsub?: string
  /** Number of messages, or 0 if it is unknown. Equal losses of the following minute are added to it, and get no record. */
  readonly count?: number
  /**
   * The owner of the instance, the node that was judged, the one that moved a lever, or the other member of a pubsub. It is this
   * node for `degraded` and `restored`, and for a loss that concerns no member or many.
   */
  readonly node: NodeId
  /** The name that the node had then; '' if it was not known. */
  readonly nodeName: string
  /** The state of the instance before. */
  readonly from?: string
  /** The state of the instance afterwards. */
  readonly to?: string
  /**
   * The reason of the event. For `service_up` and `service_changed`: the reason that the owner gave for the state. For
   * `outlier_ended`: `gone` or `suspected`, if that keeps the instance from getting its calls back.
   */
  readonly reason?: string
  /** For a verdict about a node: how long it had not been heard, in whole ms. */
  readonly silentMs?: number
  /** The record in words, with the evidence for a verdict. It contains text of other nodes. */
  readonly text: string
}

/** Selects records of the journal. */
export interface HistoryOptions {
  /** Only records of this moment or later, ms since the epoch. Default: all. */
  readonly since?: number | undefined
  /** At most so many records, the newest ones. From 1 to 10,000. Default 1,000. */
  readonly limit?: number | undefined
}

/** The options of the lookup to explain, and its moment. */
export interface WhyOptions extends LookupOptions {
  /** Ms since the epoch, on the clock of this node. It must not be in the future. Default: now. */
  readonly at?: number | undefined
}

/**
 * What lookups of a service returned at a past moment. Frozen.
 *
 * It does not list instances that were invalid or not authorized, but their rejections are among the records. It lists a
 * stale instance, or one of a node that was down, only if the journal still has its removal. If the wall clock was set back
 * and showed the time twice, the later moment counts.
 */
export interface PastLookup {
  /** Name of the service. */
  readonly service: string
  /** The moment, ms since the epoch. */
  readonly at: number
  /** False if the moment is before `knownSince`. Then `explanations` is empty, which does not mean that there was no instance. */
  readonly known: boolean
  /** The earliest moment that the journal can still explain, ms since the epoch. */
  readonly knownSince: number
  /** The revision of this registry at the moment. 0 if the moment is not known. */
  readonly revision: number
  /** Whether this node was isolated or frozen at the moment. */
  readonly degraded: boolean
  /** Each instance of the moment, and why lookups returned it or not. */
  readonly explanations: readonly Explanation[]
  /** The last 10 records up to the moment that concern the service, its nodes or this node. Oldest first. */
  readonly before: readonly JournalRecord[]
  /** The first 1,000 such records after the moment. Oldest first. */
  readonly changes: readonly JournalRecord[]
  /** Number of later records that `changes` leaves out. */
  readonly omitted: number
  /** The answer in one sentence. */
  readonly text: string
}

/** A service without a ready instance. Frozen. */
export interface UnavailableService {
  readonly name: string
  /** Time since its last ready instance went, in whole ms. If it never had one: since this node has known the service. */
  readonly forMs: number
  /** Number of its instances in other states. 0: all are gone. */
  readonly instances: number
}
