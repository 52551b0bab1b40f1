import { getHeapStatistics } from 'node:v8'
import { defaultsOf, rule, period, whole, type OptionTable, readTable } from '../base/option-table.ts'
import { labelFault, nameFault } from '../core/name.ts'
import { DEFAULT_LOG_LIMIT } from '../core/write-log.ts'
import { scaleOf } from '../core/scale.ts'
import { WIRE_LIMITS, type WireLimits } from '../wire/limits.ts'
import type { Clock, Random } from '../base/time/clock.ts'
import type { Transport } from './ports.ts'
import { systemClock, systemRandom } from '../base/time/system.ts'
import { mostEntries } from './trust/entry-kinds.ts'
import { checkOption, CLOCK_METHODS, hasMethods, isRecord, optionError } from '../base/validation.ts'

/** Options of a tracker. Only `transport` is required. */
export interface TrackerOptions {
  /** Connects the node with other nodes. The tracker starts and stops it. */
  readonly transport: Transport
  /**
   * Name of the node, for people. Default: the last eight characters of the node id.
   *
   * The same rules apply as for names of services: no white space at the ends, and Unicode form NFC.
   */
  readonly name?: string
  /**
   * Zone of the node and its services. Lookups prefer a zone only if you pass `zone` to them. Default: none.
   *
   * The same rules apply as for `name`.
   */
  readonly zone?: string
  /**
   * Time between two broadcasts of new writes, ms. With a lower value other nodes see writes sooner, and there are
   * more messages.
   */
  readonly broadcastPeriodMs?: number
  /**
   * Whether writes are sent with the next broadcast (`'period'`), or in the next turn of the event loop (`'eager'`).
   * With `'period'`, many writes share one message. With `'eager'`, a node that keeps writing waits longer the more
   * other nodes write, but at most `broadcastPeriodMs`.
   */
  readonly flush?: 'period' | 'eager'
  /**
   * Shortest time between two messages with `flush: 'eager'`, ms. With a lower value the last write of a burst
   * arrives sooner, and there are more messages. If you set it, the node keeps this pace also in a busy cluster.
   */
  readonly flushIntervalMs?: number
  /**
   * Longest time between two heartbeats of an idle node, in broadcast periods. A higher value saves messages, but lost
   * ones are noticed later. In a cluster of more than 8 nodes the time is longer, so that the traffic does not grow.
   */
  readonly maxSilentPeriods?: number
  /**
   * Silence after which a node is down, ms. It must be at least twice `broadcastPeriodMs`. A lower value detects a hung
   * node sooner, but may take down a slow one.
   */
  readonly downPeriodMs?: number
  /**
   * Silence after which a node is purged, ms. It must be above `downPeriodMs`. A higher value uses more memory for dead
   * nodes. With a lower value, more data is sent again after a long network split.
   */
  readonly permdownPeriodMs?: number
  /**
   * Silence of a watched neighbour after which it is probed, ms. Other neighbours are probed less often. A lower value
   * detects a hung process sooner, and costs more small messages.
   */
  readonly probePeriodMs?: number
  /**
   * Time that a neighbour has to answer a probe, ms. Set it above the worst round trip. Otherwise busy nodes are
   * suspected.
   */
  readonly probeTimeoutMs?: number
  /**
   * Lookups avoid a node that goes down more often than this within `flapWindowMs`. Such a node is flapping until it
   * has been up for some time. A lower value avoids nodes sooner.
   */
  readonly flapLimit?: number
  /** Time window for `flapLimit`, ms. With a higher value a flapping node is avoided for longer. */
  readonly flapWindowMs?: number
  /**
   * Time between two syncs with a random neighbour, ms. They repair what nothing else noticed. A lower value repairs
   * sooner, at two small messages per sync. In a cluster of more than 8 nodes the time is longer.
   */
  readonly syncPeriodMs?: number
  /** A sync without progress fails after this time, ms. */
  readonly syncTimeoutMs?: number
  /**
   * Syncs that this node runs at the same time. Syncs that peers start have the same limit, counted separately. With
   * a higher value a new node gets its data from more peers at once, and uses more memory.
   */
  readonly maxConcurrentSyncs?: number
  /** Longest time that `close` waits until the neighbours have received the goodbye, ms. */
  readonly leaveTimeoutMs?: number
  /**
   * Largest number of entries of one node. Its services have the same limit, counted separately. Entries of the library
   * do not count. A peer that exceeds it is suspected, and its last state stays.
   */
  readonly maxEntriesPerNode?: number
  /**
   * Most writes of a node per second, on average over 10 s. A faster node gets `ROLLCALL_LIMIT_EXCEEDED`. Others keep its
   * last state until it writes less. Services and levers are counted separately. Must be the same on every node.
   */
  readonly maxWritesPerSecond?: number
  /** Largest number of known nodes, and of nodes that are remembered after they left or were purged. */
  readonly maxNodes?: number
  /**
   * Largest meta of an entry, as JSON, bytes. Metas of peers are accepted up to the default, even if this value is
   * lower. A higher value must be the same on every node.
   */
  readonly maxMetaBytes?: number
  /**
   * Estimated memory of the entries of all other nodes, bytes. One owner may take a quarter. Above that, its writes throw
   * `ROLLCALL_LIMIT_EXCEEDED`. Services and levers have room beyond it. With a heap below 2 GB, the default is lower.
   *
   * A node whose copies do not fit first drops the entries of nodes that are down. Above 1.25 times the limit, it also drops
   * those of some nodes that are up, and fires `rejected`. It keeps their services and levers, and presence does not report
   * their users as offline. When there is room again, the node fetches their entries, usually within seconds. Until then, the
   * nodes behind a full hub lack them too.
   */
  readonly maxReplicaBytes?: number
  /** Longest topic, key and node name, bytes. Must be the same on every node. */
  readonly maxKeyBytes?: number
  /** Largest frame in a gossip message, bytes. Larger frames travel by sync. Must be the same on every node. */
  readonly maxFrameBytes?: number
  /** Largest message of a sync, bytes. Must be the same on every node. */
  readonly maxSyncChunkBytes?: number
  /** Recent writes that this node keeps for each owner, or one for four entries if that is more. A peer that missed more needs a full snapshot. */
  readonly maxLogWrites?: number
  /** Clock, for tests. Default: the system clock. */
  readonly clock?: Clock
  /** Source of random numbers, for tests. Default: `Math.random`. */
  readonly random?: Random
}

/** A beat promises the time of the next one. Peers reject promises above this limit. */
const MAX_BROADCAST_PERIOD_MS = WIRE_LIMITS.maxPromiseMs

const DEFAULT_NAME_LENGTH = 8

/** The topic `$node` (5 bytes) and a default name (8) must fit. */
const MIN_KEY_BYTES = DEFAULT_NAME_LENGTH
/** A heartbeat must fit. With its signature it has up to 149 bytes. */
const MIN_FRAME_BYTES = 256

const TRANSPORT_METHODS = [
  'start',
  'publish',
  'flush',
  'open',
  'neighbours',
  'addresses',
  'learn',
  'forget',
  'allows',
  'sign',
  'verify',
  'checkAlive',
  'hangUp',
  'stop',
] as const satisfies readonly (keyof Transport)[]

/**
 * Where the defaults come from:
 * - Broadcast, silence and purge (1.5 s, 10 periods, 30 s, 20 min): Phoenix.Tracker.
 * - Probes (1 s): SWIM and memberlist. One lost packet that TCP sends again fits into this time.
 * - `flushIntervalMs`: 20 ms limit an eager burst to 50 messages a second. One core signs 2,600.
 * - `maxEntriesPerNode`: 200,000 users, and room for those who reconnect before their old connection has ended.
 * - `maxWritesPerSecond`: all these entries can be written twice within ten seconds. One core applies some 100,000 a second.
 * - `maxReplicaBytes`: a quarter of a heap of 2 GB, and room for a million small entries.
 * - Other sizes: see `WIRE_LIMITS`.
 */
const OPTIONS = {
  broadcastPeriodMs: [period(MAX_BROADCAST_PERIOD_MS), 1_500],
  flush: [rule("must be 'period' or 'eager'", (flush) => flush === 'period' || flush === 'eager'), 'period'],
  flushIntervalMs: [period(), 20],
  maxSilentPeriods: [whole(1), 10],
  downPeriodMs: [period(), 30_000],
  permdownPeriodMs: [period(), 1_200_000],
  probePeriodMs: [period(), 1_000],
  probeTimeoutMs: [period(), 1_000],
  flapLimit: [whole(1), 5],
  flapWindowMs: [period(), 60_000],
  syncPeriodMs: [period(), 30_000],
  syncTimeoutMs: [period(), 10_000],
  maxConcurrentSyncs: [whole(1), 4],
  leaveTimeoutMs: [period(), 1_000],
  maxEntriesPerNode: [whole(1), 250_000],
  maxWritesPerSecond: [whole(1), 50_000],
  maxNodes: [whole(1), 10_000],
  maxReplicaBytes: [whole(1), 512 * 1024 * 1024],
  maxMetaBytes: [whole(1), WIRE_LIMITS.maxMetaBytes],
  maxKeyBytes: [whole(MIN_KEY_BYTES), WIRE_LIMITS.maxKeyBytes],
  maxFrameBytes: [whole(MIN_FRAME_BYTES), WIRE_LIMITS.maxFrameBytes],
  maxSyncChunkBytes: [whole(1), WIRE_LIMITS.maxChunkBytes],
  maxLogWrites: [whole(1), DEFAULT_LOG_LIMIT],
  clock: [rule('must be a Clock', (clock) => hasMethods(clock, CLOCK_METHODS))],
  random: [rule('must be a Random', (random) => hasMethods(random, ['next']))],
} as const satisfies OptionTable<TrackerOptions>

export const TRACKER_DEFAULTS = defaultsOf(OPTIONS)

/** All options with their values. */
export type ResolvedTrackerOptions = Required<Omit<TrackerOptions, 'name' | 'zone'>> & {
  readonly name: string
  readonly zone: string | undefined
  /** @internal The limit of the heap, which lowers the default of `maxReplicaBytes`. Undefined if that option is given. */
  readonly heapBytes?: number
}

/** Says whether `flushIntervalMs` comes from the user, and not from a profile. A symbol, because it is no option. */
export const HAS_FIXED_PACE: unique symbol = Symbol('hasFixedPace')

export interface PaceMark {
  readonly [HAS_FIXED_PACE]?: boolean
}

/** Fills in the defaults. Throws `ROLLCALL_INVALID_OPTION`, which names the option, the value and the rule. */
export function resolveTrackerOptions(options: TrackerOptions & PaceMark): ResolvedTrackerOptions {
  checkOption(isRecord(options), 'options', options, 'must be an object')
  const { transport } = options
  checkOption(
    hasMethods(transport, TRANSPORT_METHODS) &&
      nameFault(transport.id, WIRE_LIMITS.maxOwnerBytes) === undefined,
    'transport',
    transport,
    'must be a Transport',
  )
  const resolved: ResolvedTrackerOptions & PaceMark = {
    ...options,
    ...readTable(OPTIONS, options, optionError),
    clock: options.clock ?? systemClock,
    random: options.random ?? systemRandom,
    [HAS_FIXED_PACE]: options[HAS_FIXED_PACE] ?? options.flushIntervalMs !== undefined,
    name: options.name === undefined ? transport.id.slice(-DEFAULT_NAME_LENGTH) : options.name,
    zone: options.zone,
  }
  // Not enumerable, because it is no option, and a program may pass `SimNode.options` on.
  if (options.maxReplicaBytes === undefined)
    Object.defineProperty(resolved, 'heapBytes', { value: getHeapStatistics().heap_size_limit })
  checkRelations(resolved)
  for (const option of ['name', 'zone'] as const) {
    const value = resolved[option]
    const fault = value === undefined ? undefined : labelFault(value, resolved.maxKeyBytes)
    checkOption(fault === undefined, option, value, fault ?? '')
  }
  return resolved
}

/**
 * An urgent write may be longer than `maxMetaBytes` by this, bytes. So a service with the longest description can still say
 * that it is draining, and why.
 */
export const URGENT_META_BYTES = 512

/** Limits of the messages that this node accepts from peers. */
export const wireLimits = (options: ResolvedTrackerOptions): WireLimits => ({
  ...WIRE_LIMITS,
  maxFrameBytes: options.maxFrameBytes,
  maxChunkBytes: options.maxSyncChunkBytes,
  // A `$node` entry needs this size even if the application allows less for its own metas.
  maxMetaBytes: Math.max(options.maxMetaBytes, WIRE_LIMITS.maxMetaBytes) + URGENT_META_BYTES,
  maxKeyBytes: options.maxKeyBytes,
  // The snapshot of an owner that uses its whole share, a quarter of `maxReplicaBytes`, must fit. It can be three times as large
  // on the wire: a character counts as one byte of memory, but has up to three bytes in UTF-8.
  maxAssembledBytes: Math.max(WIRE_LIMITS.maxAssembledBytes, options.maxReplicaBytes),
  // A snapshot has all entries of a node. A longer delta has at most all writes in a log that is cut at twice
  // `maxLogWrites`.
  maxFrameWrites: Math.max(mostEntries(options.maxEntriesPerNode), 2 * options.maxLogWrites),
})

/**
 * Periods between two heartbeats of an idle node.
 *
 * In a small cluster the time between them is at most half of `downPeriodMs`, so that one lost heartbeat does not take
 * the node down. In a larger one it grows with the number of nodes, up to a quarter of `permdownPeriodMs`. So each node
 * receives about as many heartbeats as in a small cluster. The age of a node shows its silence sooner, see `AgeExchange`.
 */
export function heartbeatPeriods(
  options: Pick<
    ResolvedTrackerOptions,
    'maxSilentPeriods' | 'downPeriodMs' | 'permdownPeriodMs' | 'broadcastPeriodMs'
  >,
  nodes = 1,
): number {
  const { maxSilentPeriods, downPeriodMs, permdownPeriodMs, broadcastPeriodMs } = options
  const periodsIn = (ms: number): number =>
    Math.max(1, Math.floor(Math.min(ms, WIRE_LIMITS.maxPromiseMs) / broadcastPeriodMs))
  const few = Math.min(maxSilentPeriods, periodsIn(downPeriodMs / 2))
  // A silent node must go down before it is purged, and it may be silent for twice this time.
  const longest = periodsIn(permdownPeriodMs / 4)
  return Math.max(few, Math.min(longest, Math.round(few * scaleOf(nodes))))
}

/** Time between two periodic syncs, ms. Each tells of all nodes, so in a large cluster there are fewer of them. */
export const periodicSyncMs = (
  { syncPeriodMs, permdownPeriodMs }: Pick<ResolvedTrackerOptions, 'syncPeriodMs' | 'permdownPeriodMs'>,
  nodes: number,
): number => Math.max(syncPeriodMs, Math.min(permdownPeriodMs / 2, syncPeriodMs * scaleOf(nodes)))

function checkRelations(options: ResolvedTrackerOptions): void {
  const { broadcastPeriodMs, downPeriodMs, permdownPeriodMs, maxSyncChunkBytes } = options
  const { maxMetaBytes, maxKeyBytes } = wireLimits(options)
  checkOption(
    downPeriodMs >= 2 * broadcastPeriodMs,
    'downPeriodMs',
    downPeriodMs,
    'must be at least 2 broadcastPeriodMs',
  )
  checkOption(
    permdownPeriodMs > downPeriodMs,
    'permdownPeriodMs',
    permdownPeriodMs,
    'must be above downPeriodMs',
  )
  // One write must fit into one message of a sync. Otherwise it could never be sent.
  const minChunkBytes = maxMetaBytes + 2 * maxKeyBytes + WRITE_OVERHEAD_BYTES
  checkOption(
    maxSyncChunkBytes >= minChunkBytes,
    'maxSyncChunkBytes',
    maxSyncChunkBytes,
    `must be at least ${minChunkBytes}, to hold a write of maxMetaBytes and 2 maxKeyBytes`,
  )
}

/** Room for the numbers and tags of a chunk with one write, and for the owner's id, bytes. */
const WRITE_OVERHEAD_BYTES = 512
