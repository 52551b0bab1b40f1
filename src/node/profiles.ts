import { checkOption, printValue } from '../base/validation.ts'
import { TRACKER_DEFAULTS, type TrackerOptions } from '../tracker/options.ts'
import { MESH_DEFAULTS, type MeshOptions } from '../transports/libp2p/options.ts'

type TrackerTimes = Pick<
  TrackerOptions,
  | 'broadcastPeriodMs'
  | 'flush'
  | 'flushIntervalMs'
  | 'maxSilentPeriods'
  | 'downPeriodMs'
  | 'permdownPeriodMs'
  | 'probePeriodMs'
  | 'probeTimeoutMs'
  | 'syncPeriodMs'
  | 'syncTimeoutMs'
  | 'leaveTimeoutMs'
>
type MeshTimes = Pick<
  MeshOptions,
  'dialTimeoutMs' | 'maxBackoffMs' | 'memberGraceMs' | 'watchdogPeriodMs' | 'channelStallMs'
>

/** The options that a profile sets: all periods and timeouts that depend on the network. */
export type ProfileOptions = Required<TrackerTimes & MeshTimes>

/**
 * Sets of options that fit together, one for each kind of network.
 *
 * A node that hangs or cannot be reached is down after `downPeriodMs` plus at most one `broadcastPeriodMs`, because
 * silence is checked once per `broadcastPeriodMs`.
 *
 * Use the same profile on all nodes of a cluster. The others wait longer for a node with longer periods.
 */
export const PROFILES = {
  /** The default options, with the periods of Phoenix.Tracker. For the reasons see `TRACKER_DEFAULTS` and `MESH_DEFAULTS`. */
  default: {
    broadcastPeriodMs: TRACKER_DEFAULTS.broadcastPeriodMs,
    flush: TRACKER_DEFAULTS.flush,
    flushIntervalMs: TRACKER_DEFAULTS.flushIntervalMs,
    maxSilentPeriods: TRACKER_DEFAULTS.maxSilentPeriods,
    downPeriodMs: TRACKER_DEFAULTS.downPeriodMs,
    permdownPeriodMs: TRACKER_DEFAULTS.permdownPeriodMs,
    probePeriodMs: TRACKER_DEFAULTS.probePeriodMs,
    probeTimeoutMs: TRACKER_DEFAULTS.probeTimeoutMs,
    syncPeriodMs: TRACKER_DEFAULTS.syncPeriodMs,
    syncTimeoutMs: TRACKER_DEFAULTS.syncTimeoutMs,
    leaveTimeoutMs: TRACKER_DEFAULTS.leaveTimeoutMs,
    dialTimeoutMs: MESH_DEFAULTS.dialTimeoutMs,
    maxBackoffMs: MESH_DEFAULTS.maxBackoffMs,
    memberGraceMs: MESH_DEFAULTS.memberGraceMs,
    watchdogPeriodMs: MESH_DEFAULTS.watchdogPeriodMs,
    channelStallMs: MESH_DEFAULTS.channelStallMs,
  },

  /** A few processes on one machine. A message takes 1 ms, and only CPU time is scarce. */
  local: {
    /** Silence is checked ten times a second, so a node goes down at most 0.1 s late. */
    broadcastPeriodMs: 100,
    /** A developer sees changes at once. */
    flush: 'eager',
    /** At most 100 messages a second: about 4 % of the 2,600 that one core can sign. */
    flushIntervalMs: 10,
    /** An idle node sends a beat every 0.4 s. As in all profiles, two beats fit into `downPeriodMs`. */
    maxSilentPeriods: 4,
    /**
     * A dead node is down in less than one second. Garbage collection and synchronous compiler runs usually take less. A
     * process that blocks its event loop for longer is down until it continues.
     */
    downPeriodMs: 800,
    /** A restarted process is a new node, so the old one can be forgotten soon. */
    permdownPeriodMs: 60_000,
    /** A neighbour is probed after 0.14 to 0.18 s of silence. Three answers can be late before it is down. */
    probePeriodMs: 200,
    /** On a busy CPU a process waits about 0.1 s for its turn. */
    probeTimeoutMs: 200,
    /** A sync without changes takes 1 ms here. */
    syncPeriodMs: 5_000,
    /** No message takes this long on one machine, so the peer hangs. */
    syncTimeoutMs: 3_000,
    /** The last message is delivered within milliseconds. Ctrl-C never waits longer than this. */
    leaveTimeoutMs: 500,
    /** A handshake takes 20 to 50 ms, and longer when ten processes start at once on two cores. */
    dialTimeoutMs: 2_000,
    /** A restarted process is found within 1 s. A refused dial takes only 0.1 ms. */
    maxBackoffMs: 1_000,
    /** A peer joins within one heartbeat of gossipsub (1 s), or within a few on a busy machine. */
    memberGraceMs: 3_000,
    /** A lost stream is found by two checks in a row, so within 2 s. */
    watchdogPeriodMs: 1_000,
    /** A peer that hangs is down long before. This only frees its channels. */
    channelStallMs: 10_000,
  },

  /** One data centre or office. A round trip takes 1 to 10 ms. Packets are rarely lost, and TCP resends them after 0.2 s. */
  lan: {
    /** A third of the default. Silence is checked as often, so a node goes down at most 0.5 s late. */
    broadcastPeriodMs: 500,
    /** Messages are cheap here, so writes do not wait for the period. */
    flush: 'eager',
    /** At most 50 messages a second, as by default. */
    flushIntervalMs: 20,
    /** An idle node sends a beat every 2 s. */
    maxSilentPeriods: 4,
    /** Longer than a major garbage collection, a live migration, or three TCP retransmissions in a row. */
    downPeriodMs: 4_000,
    /** Longer than a switch or a host takes to restart. */
    permdownPeriodMs: 600_000,
    /** Four probes fit into `downPeriodMs`. memberlist's LAN profile probes at a similar rate (1 s). */
    probePeriodMs: 800,
    /** One round trip and the first two TCP retransmissions (0.2 and 0.4 s). */
    probeTimeoutMs: 800,
    /** Half the default: missed changes are repaired sooner, and it still costs very little. */
    syncPeriodMs: 15_000,
    /** A healthy peer makes progress within 5 s. */
    syncTimeoutMs: 5_000,
    /** Time for some TCP retransmissions. */
    leaveTimeoutMs: 1_000,
    /** Time for two lost SYNs, which TCP resends after 1 s and after another 2 s. */
    dialTimeoutMs: 4_000,
    /** A restarted host is found within 10 s. Until then it costs six dials a minute. */
    maxBackoffMs: 10_000,
    /** A few heartbeats of gossipsub (1 s each). */
    memberGraceMs: 5_000,
    /** As by default. */
    watchdogPeriodMs: 2_000,
    /** Longer than any TCP retransmission that can still succeed in time. */
    channelStallMs: 15_000,
  },

  /** Several sites. A round trip takes 50 to 300 ms, many packets are lost, and links fail for up to half a minute. */
  wan: {
    /** Traffic costs money, so all writes of 2 s share one message. */
    broadcastPeriodMs: 2_000,
    flush: 'period',
    /** Has no effect with `flush: 'period'`. With 'eager' it is about one round trip. */
    flushIntervalMs: 100,
    /** An idle node sends a beat every 20 s. */
    maxSilentPeriods: 10,
    /** Two beats fit in. Routers need up to half a minute to find another route. */
    downPeriodMs: 40_000,
    /** One hour. After a long network failure a forgotten node would have to send all its entries again. */
    permdownPeriodMs: 3_600_000,
    /** As in memberlist's WAN profile. At least six probes fit into `downPeriodMs`. */
    probePeriodMs: 5_000,
    /** One round trip (0.3 s) and four TCP retransmissions in a row (0.3, 0.6, 1.2 and 2.4 s). */
    probeTimeoutMs: 5_000,
    /** The heads of 100 nodes take some kilobytes, so once a minute is enough. */
    syncPeriodMs: 60_000,
    /** Four times `probeTimeoutMs`: it is worth waiting for a snapshot that is on its way. */
    syncTimeoutMs: 20_000,
    /** A few round trips and one TCP retransmission. */
    leaveTimeoutMs: 3_000,
    /** Five round trips of 0.3 s (TCP, encryption, multiplexing) and three lost SYNs (1, 2 and 4 s). */
    dialTimeoutMs: 10_000,
    /** As by default: a dial costs no more over a long distance. */
    maxBackoffMs: 30_000,
    /** After the handshake, identify and subscribe take some more round trips. */
    memberGraceMs: 20_000,
    /** Opening a stream takes several round trips. Shorter checks would report it as lost. */
    watchdogPeriodMs: 5_000,
    /** Longer than any TCP retransmission that can still succeed in time. */
    channelStallMs: 60_000,
  },
} as const satisfies Readonly<Record<string, ProfileOptions>>

export type Profile = keyof typeof PROFILES

/** Returns the options of a profile. Throws `ROLLCALL_INVALID_OPTION` for an unknown profile. */
export function profileOptions(profile: Profile = 'default'): ProfileOptions {
  const names = Object.keys(PROFILES)
  const rule = `must be ${names.slice(0, -1).map(printValue).join(', ')} or ${printValue(names.at(-1))}`
  checkOption(typeof (profile as unknown) === 'string' && names.includes(profile), 'profile', profile, rule)
  return PROFILES[profile]
}
