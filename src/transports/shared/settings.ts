// The settings of the real network. The simulated one reads them too.

import { backoff } from '../../base/backoff.ts'
import type { Load } from '../../base/time/load.ts'

/** Defaults of the options of these names. */
export const DIAL_DEFAULTS = {
  /** A handshake takes 20–50 ms on loopback and in a data centre. Five seconds allow for two lost SYNs. */
  dialTimeoutMs: 5_000,
  maxBackoffMs: 30_000,
  /** A connection costs a young process up to 200 ms of CPU. So 24 processes that start together need few of them. */
  fullMeshNodes: 8,
  /** Others connect to a node as often, so it has eight neighbours on average. */
  largeDegree: 4,
} as const

/** The first retry comes within half a second, because most failures are a process that is still starting. */
export const FIRST_BACKOFF_MS = 500

/** No dial takes more than this many times `dialTimeoutMs`. */
export const MAX_TIMEOUT_FACTOR = 4

/**
 * A seed that could not be reached may only be busy: when a whole cluster starts, all its nodes dial the same seed. So each
 * further dial may take twice as long. With a fixed limit, the seed would spend its time on connections that are given up just
 * before they are ready.
 */
export const seedTimeoutFactor = (failures: number): number => backoff(1, MAX_TIMEOUT_FACTOR, failures)

/** The factor for the time-out of a dial: the larger of what its failures and the load of this node ask for. */
export const dialStretch = (timeoutFactor: number, { stretch }: Load): number =>
  Math.min(MAX_TIMEOUT_FACTOR, Math.max(timeoutFactor, stretch))

/**
 * How many neighbours forward gossip to a node, by the size of the cluster. Each copy costs as much CPU as the message
 * itself. So few reach everybody only on a sound network: see `Transport.forwardToAll`.
 */
export const FORWARDERS = {
  small: { D: 1, Dlo: 1, Dhi: 2, Dout: 0 },
  large: { D: 3, Dlo: 2, Dhi: 4, Dout: 1 },
} as const

/** Options of gossipsub. At each heartbeat, a node tells `Dlazy` other neighbours which messages it has. */
export const GOSSIP = {
  Dlazy: 3,
  gossipFactor: 0.25,
  heartbeatInterval: 1_000,
  pruneBackoff: 60_000,
} as const
