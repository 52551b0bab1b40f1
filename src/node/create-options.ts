import { RollcallError } from '../base/errors.ts'
import { profileOptions, type Profile } from './profiles.ts'
import { REGISTRY_DEFAULTS, type RegistryOptions } from '../registry/options.ts'
import { resolveLogger, type Logger } from '../tracker/log/logger.ts'
import { HAS_FIXED_PACE, TRACKER_DEFAULTS, type TrackerOptions } from '../tracker/options.ts'
import type { Transport } from '../tracker/ports.ts'
import { checkOption, printValue, MAX_TIMER_MS } from '../base/validation.ts'
import {
  checkSecretGiven,
  MESH_DEFAULTS,
  NODE_DEFAULTS,
  type Libp2pTransportOptions,
} from '../transports/libp2p/options.ts'

/** Network options: either the options of the default libp2p node, or a `transport`. */
export interface NetworkOptions extends Libp2pTransportOptions {
  /**
   * Replaces the default libp2p node: `await fromLibp2p(node)`, or your own `Transport`. The options of the default
   * node, such as `cluster`, `listen`, `join`, `advertise` and `secret`, are then an error.
   */
  readonly transport?: Transport
  /**
   * Makes the start wait until another node is up, at most this long, ms. Default: does not wait.
   *
   * If none is up by then, the node closes, and the promise rejects with `ROLLCALL_JOIN_TIMEOUT`. The message lists
   * each address in `join` with its last failure. The option needs `join` or `transport`.
   *
   * Do not set it on every node of a new cluster, unless they all start within this time. The first node has nobody to
   * wait for.
   */
  readonly joinTimeoutMs?: number
}

export interface ProfileOption {
  /**
   * The kind of network, which sets the default of every period and timeout. Default: `'default'`.
   *
   * `PROFILES` has the values. A `transport` of your own keeps the options that it was created with.
   */
  readonly profile?: Profile
}

export interface TrackerLogOption {
  /**
   * Receives a warning with advice for each problem, and an info line when the node starts and when a service comes or goes.
   * `console` and pino fit. `false` logs nothing. Default: warnings and errors go to stderr.
   *
   * A tracker without a registry logs the nodes that come and go. A problem that goes on is logged again after 1 min, 10 min,
   * and then each hour. A simulated node has no log by default.
   */
  readonly logger?: Logger | false
}

/**
 * An undefined option counts as absent, so that `name: process.env['NAME']` works. Only `secret: undefined` is an
 * error, because the cluster would be open to everyone.
 */
type AllowUndefined<T> = { readonly [K in keyof T]: T[K] | undefined }

export type CreateTrackerOptions = AllowUndefined<
  Omit<TrackerOptions, 'transport'> & NetworkOptions & ProfileOption & TrackerLogOption
>

export type CreateRegistryOptions = AllowUndefined<
  Omit<RegistryOptions, 'transport' | 'logger'> & NetworkOptions & ProfileOption & TrackerLogOption
>

/** The options of one layer, and those of the libp2p node below it. */
interface Split<Rest> {
  readonly network: Libp2pTransportOptions
  readonly rest: Rest
  readonly joinTimeoutMs: number | undefined
}

const NETWORK_OPTIONS = [
  ...Object.keys(MESH_DEFAULTS),
  ...Object.keys(NODE_DEFAULTS),
  'identityFile',
  'secret',
  'fallbackSecret',
  'stateFile',
]
const TRACKER_OPTIONS = [...Object.keys(TRACKER_DEFAULTS), 'transport', 'name', 'zone', 'clock', 'random']
/** Only a registry uses them. A tracker ignores them, because `optionsFromEnv` serves both. */
const REGISTRY_ENV_OPTIONS = ['administrators', 'safeRollouts']
const REGISTRY_OPTIONS = [
  ...TRACKER_OPTIONS,
  ...Object.keys(REGISTRY_DEFAULTS),
  ...REGISTRY_ENV_OPTIONS,
  'authorize',
]

/** Separates the options of a tracker from those of the network. Throws `ROLLCALL_INVALID_OPTION`. */
export const splitCreateTrackerOptions = (
  options: CreateTrackerOptions,
): Split<Omit<TrackerOptions, 'transport'> & Pick<RegistryOptions, 'logger'>> =>
  split(options, TRACKER_OPTIONS, REGISTRY_ENV_OPTIONS)

/** Separates the options of a registry from those of the network. Throws `ROLLCALL_INVALID_OPTION`. */
export const splitCreateRegistryOptions = (
  options: CreateRegistryOptions,
): Split<Omit<RegistryOptions, 'transport'>> => split(options, REGISTRY_OPTIONS)

function split<Rest>(
  options: AllowUndefined<NetworkOptions & ProfileOption & TrackerLogOption>,
  known: readonly string[],
  ignored: readonly string[] = [],
): Split<Rest> {
  checkOption(
    typeof (options as unknown) === 'object' && (options as unknown) !== null && !Array.isArray(options),
    'options',
    options,
    'must be an object',
  )
  const network: Record<string, unknown> = {}
  const rest: Record<string | symbol, unknown> = {}
  checkSecretGiven(options)
  const { profile, joinTimeoutMs, allowAnyone, logger, ...given } = options as Record<string, unknown>
  for (const [option, value] of Object.entries(profileOptions(profile as Profile | undefined))) {
    if (option in TRACKER_DEFAULTS) rest[option] = value
    else network[option] = value
  }
  for (const [option, value] of Object.entries(given)) {
    if (value === undefined || ignored.includes(option)) continue
    const isNetwork = NETWORK_OPTIONS.includes(option)
    if (!isNetwork && !known.includes(option)) {
      throw new RollcallError('ROLLCALL_INVALID_OPTION', `there is no option ${printValue(option)}`)
    }
    if (isNetwork && options.transport !== undefined) {
      const example = option === 'join' ? ', as in memoryTransport(net, { join })' : ''
      const message = `${option} must not be given together with transport: set it where you create the transport${example}`
      throw new RollcallError('ROLLCALL_INVALID_OPTION', message)
    }
    if (isNetwork) network[option] = value
    else rest[option] = value
  }
  rest[HAS_FIXED_PACE] = given['flushIntervalMs'] !== undefined
  for (const [option, networkOption] of SIZE_OPTIONS)
    fitNetworkLimit(network, networkOption, option, rest[option])
  checkJoinTimeout(joinTimeoutMs, options)
  // A transport of the caller has its own rules for who may join, so it ignores this option.
  network['allowAnyone'] = allowAnyone
  if (logger !== undefined || options.transport?.isSimulated !== true)
    rest['logger'] = resolveLogger(options.logger)
  return { network: network, rest: rest as Rest, joinTimeoutMs }
}

function checkJoinTimeout(
  value: unknown,
  { join, transport }: AllowUndefined<NetworkOptions>,
): asserts value is number | undefined {
  if (value === undefined) return
  const isValid = Number.isInteger(value) && Number(value) >= 1 && Number(value) <= MAX_TIMER_MS
  checkOption(isValid, 'joinTimeoutMs', value, `must be a whole number from 1 to ${MAX_TIMER_MS}`)
  if (transport !== undefined || [join ?? []].flat().length > 0) return
  throw new RollcallError(
    'ROLLCALL_INVALID_OPTION',
    'joinTimeoutMs needs join: set it to the addresses of other nodes, or leave joinTimeoutMs out',
  )
}

/** Each size limit of the tracker, with the network limit that must be larger. */
const SIZE_OPTIONS = [
  ['maxFrameBytes', 'maxGossipBytes'],
  ['maxSyncChunkBytes', 'maxMessageBytes'],
] as const

/** Room for what the network adds to a message. */
const ENVELOPE_BYTES = 4_096

/** Raises the network limit if it is not set. Throws `ROLLCALL_INVALID_OPTION` if it is set too low. */
function fitNetworkLimit(
  network: Record<string, unknown>,
  networkOption: (typeof SIZE_OPTIONS)[number][1],
  option: (typeof SIZE_OPTIONS)[number][0],
  value: unknown = TRACKER_DEFAULTS[option],
): void {
  // The tracker rejects an invalid size itself.
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value <= 0) return
  const least = value + ENVELOPE_BYTES
  if (value !== TRACKER_DEFAULTS[option]) network[networkOption] ??= least
  const given = network[networkOption]
  if (typeof given !== 'number') return
  checkOption(
    given >= least,
    networkOption,
    given,
    `must be at least ${least}, to carry ${option} (${value})`,
  )
}
