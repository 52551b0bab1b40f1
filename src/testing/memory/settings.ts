import type { Clock, Random } from '../../base/time/clock.ts'
import { systemClock, systemRandom } from '../../base/time/system.ts'
import { DIAL_DEFAULTS, FIRST_BACKOFF_MS } from '../../transports/shared/settings.ts'

/** A message on a link, in one direction. */
export interface LinkMessage {
  /** Address of the sender. Not the node id, because a process may restart with another id. */
  readonly from: string
  /** Address of the receiver. */
  readonly to: string
  /** `gossip`, a message of a channel, or `control`: dials, credits, resets and keep-alives. */
  readonly kind: 'gossip' | 'sync' | 'probe' | 'view' | 'pubsub' | 'control'
  /** The message as the node sent it. Undefined for `control`. Do not modify it. */
  readonly payload: Uint8Array | undefined
  /** @internal It is in the packet of the message before it, which was not lost. */
  readonly sharesPacket?: true
}

/**
 * Decides what a link does to a message. Returns one delay in ms per copy to deliver. Empty: the message is lost.
 *
 * For gossip, all copies are delivered, and later messages may overtake earlier ones. Everything else is reliable and
 * in order, like TCP: only the first delay counts, and a lost message is sent again until the connection breaks.
 */
export type LinkPolicy = (message: LinkMessage) => readonly number[]

export interface MemoryNetworkOptions {
  /** The clock that delivers messages. Default: the system clock. */
  readonly clock?: Clock
  /** Random numbers for the pauses between dials. Default: `Math.random`. */
  readonly random?: Random
  /** Delays and loses messages. Default: every message arrives at once and in order. */
  readonly policy?: LinkPolicy
  /** Whether a firewall refuses the dials from one address to another. Default: it refuses none. */
  readonly rejects?: (from: string, to: string) => boolean
  /**
   * Behaves like the real network: nodes forward gossip to few neighbours, and spread out their dials. Gossip arrives in
   * order, or the connection breaks. `degree` counts above 8 nodes, and all dials have the real defaults. Default: false.
   */
  readonly realistic?: boolean
  /** A connection breaks after this much silence, ms. Used only with a `policy`, and not if `realistic`. */
  readonly partitionNoticeMs?: number
  /** How long a dial waits for an answer, ms. */
  readonly dialTimeoutMs?: number
  /** First pause between two dials to a target, ms. Doubles, with jitter. */
  readonly redialMs?: number
  /** Longest pause between two dials, ms. A lower value reconnects sooner after a partition, and costs more dials. */
  readonly redialMaxMs?: number
  /** Number of known nodes that each node dials. Other nodes dial it as well. Default: all of them. */
  readonly degree?: number
  /** Unread bytes per channel and direction before the sender must wait. */
  readonly windowBytes?: number
}

/**
 * - `partitionNoticeMs`: libp2p's connection monitor gives up a frozen peer after 7 to 12 s (measured).
 * - `dialTimeoutMs`: a common setting of libp2p nodes.
 * - `redialMs`, `redialMaxMs`: short, because a dial costs nothing here.
 * - `windowBytes`: the initial window of a yamux stream.
 */
export const MEMORY_NETWORK_DEFAULTS = {
  partitionNoticeMs: 10_000,
  dialTimeoutMs: 3_000,
  redialMs: 100,
  redialMaxMs: 1_000,
  degree: Infinity,
  windowBytes: 256 * 1024,
} as const

/** Shared by all parts of a network. */
export interface NetworkSettings extends Required<Omit<MemoryNetworkOptions, 'policy'>> {
  /** Undefined for a network without faults. Connections then need no keep-alive timers. */
  readonly policy: LinkPolicy | undefined
}

const REAL_DEFAULTS = {
  dialTimeoutMs: DIAL_DEFAULTS.dialTimeoutMs,
  redialMs: FIRST_BACKOFF_MS,
  redialMaxMs: DIAL_DEFAULTS.maxBackoffMs,
  degree: DIAL_DEFAULTS.largeDegree,
}

export function resolveSettings(options: MemoryNetworkOptions): NetworkSettings {
  return {
    ...MEMORY_NETWORK_DEFAULTS,
    ...(options.realistic === true && REAL_DEFAULTS),
    realistic: false,
    clock: systemClock,
    random: systemRandom,
    policy: undefined,
    rejects: () => false,
    ...options,
  }
}

const NO_DELAY: readonly number[] = [0]

/** The delays that the policy chooses. Without a policy, the message arrives at once. */
export const deliveryDelays = (settings: NetworkSettings, message: LinkMessage): readonly number[] =>
  settings.policy === undefined ? NO_DELAY : settings.policy(message)
