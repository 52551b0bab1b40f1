import { outsideRequests } from '../base/context.ts'
import {
  splitCreateRegistryOptions,
  splitCreateTrackerOptions,
  type CreateRegistryOptions,
  type CreateTrackerOptions,
} from './create-options.ts'
import { RollcallError } from '../base/errors.ts'
import { warnOfPileUp } from './pile-up.ts'
import { createRegistry as createRegistryOnTransport } from '../registry/create-registry.ts'
import type { Registry } from '../registry/registry.ts'
import { describeFirstSync } from '../tracker/log/alone-warning.ts'
import { logTracker } from '../tracker/log/tracker-log.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { systemClock } from '../base/time/system.ts'
import { createTracker as startTracker, type Tracker } from '../tracker/tracker.ts'
import type { AnyTopics, TrackerEvents } from '../tracker/types.ts'
import { libp2pTransport } from '../transports/libp2p/create.ts'

export type { AnyTopics }

/**
 * Starts a registry. By default it creates a libp2p node.
 *
 * Resolves when the node listens. Other nodes appear afterwards, as it connects to them. With `joinTimeoutMs`, it
 * resolves when the first of them is up.
 *
 * Beyond loopback, the node needs `secret`, `allow` or `allowAnyone`. Warnings go to stderr, unless `logger` is given.
 *
 * Rejects with `ROLLCALL_INVALID_OPTION`, `ROLLCALL_INVALID_ADDRESS`, `ROLLCALL_IDENTITY_FILE`,
 * `ROLLCALL_START_FAILED` or `ROLLCALL_JOIN_TIMEOUT`. While it waits for the first node, also with
 * `ROLLCALL_IDENTITY_CONFLICT`.
 *
 * @typeParam Topics - the type of the metas of each topic. See `Tracker`
 * @example
 * const registry = await createRegistry({ listen: '0.0.0.0:7400', join: '10.0.0.1:7400', secret })
 */
export function createRegistry<Topics = AnyTopics>(
  options: CreateRegistryOptions = {},
): Promise<Registry<Topics>> {
  return createStoppableRegistry(options) as Promise<Registry<Topics>>
}

/** @param stopRequested - ends the wait of `joinTimeoutMs`, without an error */
export async function createStoppableRegistry(
  options: CreateRegistryOptions,
  stopRequested?: Promise<void>,
): Promise<Registry> {
  const { network, rest, joinTimeoutMs } = splitCreateRegistryOptions(options)
  const transport = options.transport ?? (await outsideRequests(() => libp2pTransport(network)))
  const registry = await createRegistryOnTransport({ ...rest, transport })
  if (options.transport === undefined) warnOfPileUp(registry.tracker, options.cluster)
  if (joinTimeoutMs !== undefined)
    await waitForFirstPeer(registry.tracker, joinTimeoutMs, options, stopRequested)
  return registry
}

/**
 * Starts a tracker: the layer below the registry, for entries in your own topics.
 *
 * Rejects with the same codes as `createRegistry`.
 *
 * @typeParam Topics - the type of the metas of each topic. See `Tracker`
 */
export async function createTracker<Topics = AnyTopics>(
  options: CreateTrackerOptions = {},
): Promise<Tracker<Topics>> {
  const { network, rest, joinTimeoutMs } = splitCreateTrackerOptions(options)
  const { logger, ...trackerOptions } = rest
  const transport = options.transport ?? (await outsideRequests(() => libp2pTransport(network)))
  const tracker = await startTracker<Topics>({ ...trackerOptions, transport })
  if (logger !== undefined) logTracker(tracker, logger)
  if (options.transport === undefined) warnOfPileUp(tracker, options.cluster)
  if (joinTimeoutMs !== undefined) await waitForFirstPeer(tracker, joinTimeoutMs, options)
  return tracker
}

/**
 * Resolves when another node is up. If none is after `timeoutMs`, closes the tracker and rejects with
 * `ROLLCALL_JOIN_TIMEOUT`. Also rejects when the tracker closes itself.
 */
async function waitForFirstPeer(
  tracker: Tracker,
  timeoutMs: number,
  { join = [], clock = systemClock }: Pick<CreateTrackerOptions, 'join' | 'clock'>,
  stopRequested?: Promise<void>,
): Promise<void> {
  let settle: (error?: RollcallError) => void = () => undefined
  const settled = new Promise<RollcallError | undefined>((resolve) => (settle = resolve))
  const nodeUp = ({ node }: TrackerEvents['node_up'][0]): void => {
    if (!node.self) settle()
  }
  const timer = setDeadline(
    clock,
    () => {
      settle(new RollcallError('ROLLCALL_JOIN_TIMEOUT', timeoutMessage(tracker, timeoutMs, join)))
    },
    timeoutMs,
  )
  tracker.on('node_up', nodeUp).on('error', settle)
  if (tracker.nodes().some(({ self, status }) => !self && status === 'up')) settle()
  void stopRequested?.then(() => settle())

  const error = await settled
  timer.cancel()
  tracker.off('node_up', nodeUp)
  if (error !== undefined) {
    await tracker.close()
    throw error
  }
  tracker.off('error', settle)
}

/** Lists each address to join with its last failure. A transport of the caller lists only those that failed. */
function timeoutMessage(tracker: Tracker, timeoutMs: number, join: unknown): string {
  const unfinished = describeFirstSync(tracker)
  if (unfinished !== undefined) return `this node has not joined within ${timeoutMs} ms: ${unfinished}`
  const { seeds, dials } = tracker.diagnostics()
  const failed = [...dials, ...seeds.filter(({ lastFailure }) => lastFailure !== null)]
  const failures = new Map(failed.map(({ where, lastFailure }) => [where, lastFailure]))
  const addresses = [join].flat().filter((each) => typeof each === 'string')
  const places = [...new Set([...addresses, ...failures.keys()])]
  const lines = places.map((where) => `${where} (${failures.get(where) ?? 'no other node has answered'})`)
  return `no other node was up within ${timeoutMs} ms: ${lines.join(', ') || 'no dial has failed'}`
}
