import { resolve } from 'node:path'
import {
  readTable,
  defaultsOf,
  ANY,
  FLAG,
  matching,
  whole,
  type OptionTable,
  type Resolved,
  type Rule,
} from '../../base/option-table.ts'
import { refusePlaceholder } from '../../base/placeholders.ts'
import { isBytes } from '../../base/realms.ts'
import { RollcallError } from '../../base/errors.ts'
import type { AccessOptions, Secret } from '../../tracker/ports.ts'
import { argumentError, MAX_TIMER_MS } from '../../base/validation.ts'
import { DIAL_DEFAULTS } from '../shared/settings.ts'
import {
  parseAddress,
  parseAdvertisedAddress,
  parseJoinAddress,
  type JoinAddress,
  type PortRange,
} from './addresses.ts'
import { Access, type AccessRules } from './stack/access.ts'
import { warnOfLineBreaks } from './stack/secret-text.ts'
import { isOccupied } from './storage/state-file.ts'

/**
 * Finds the addresses to join, for example in SRV records or in the API of a cloud. It is called again for as long as the
 * node runs.
 *
 * `signal` aborts after `dialTimeoutMs`, or when the node closes. After failures, the function gets up to four times as long.
 * If it throws, hangs or returns a wrong address, the node reports `ROLLCALL_JOIN_FAILED`, and calls it again.
 */
export type JoinFunction = (options: {
  readonly signal: AbortSignal
}) => string | readonly string[] | PromiseLike<string | readonly string[]>

/** Options of every libp2p transport, for a node built by this package or by the caller. */
export interface MeshOptions {
  /**
   * Name of the cluster. Nodes of different clusters never exchange data. Default: `'rollcall'`.
   *
   * It has 1 to 64 letters, digits, ".", "_" or "-".
   */
  readonly cluster?: string
  /**
   * Addresses of some nodes of the cluster: `host:port`, `host:7400-7407`, a TCP multiaddr, or a function that returns
   * such addresses.
   *
   * A name means all its addresses, and this node dials some of them. It dials for as long as it runs, and resolves
   * names at every attempt. Give several, so that a node that starts alone finds the cluster while some of them are
   * down.
   *
   * @example
   * join: async () => (await resolveSrv('_rollcall._tcp.example.com')).map(({ name, port }) => `${name}:${port}`)
   */
  readonly join?: string | JoinFunction | readonly (string | JoinFunction)[]
  /**
   * If any node at the addresses of `join` refuses this one, keeps it unready until more of them accept it than refuse it.
   *
   * A node refuses another whose cluster name or secret differs. Without this option, a tie is enough to become ready, and
   * a seed that is slow to answer is not awaited. Default: false.
   */
  readonly requireSeedMajority?: boolean
  /**
   * Addresses that other nodes dial, in place of the listening addresses. Needed behind NAT or a published port.
   *
   * An address beyond loopback needs `secret`, `allow` or `allowAnyone`. So does every name but `localhost`.
   *
   * With a range of ports in `listen`, give the same range here: the node advertises the port that it took.
   */
  readonly advertise?: string | readonly string[]
  /**
   * A file that stores the addresses of other nodes, so that a restarted node finds its cluster even when no seed is
   * running. Default: none.
   *
   * It holds up to 256 nodes with 8 addresses each, as JSON, and no secrets. It is written when the addresses change,
   * at most every 10 s, and when the node stops. A node that is gone for ten minutes is removed from it, unless all
   * other nodes are gone too. Give each node its own file. If two nodes share one, the last write wins.
   *
   * A file that cannot be used is renamed to `<file>.broken`. The event `problem` reports that, and the node starts
   * without the file.
   */
  readonly stateFile?: string
  /**
   * Time limit for one dial, ms. Too low: dials fail on a slow network. Too high: a dead address blocks other dials for
   * longer. A dial gets up to four times as long under load. So does a seed that could not be reached, while this node
   * has no neighbour.
   */
  readonly dialTimeoutMs?: number
  /**
   * Longest wait between two dials to an address that does not answer, ms. A lower value finds a returned node
   * sooner, and costs more dials.
   */
  readonly maxBackoffMs?: number
  /**
   * How long a connected peer may take to join the gossip of the cluster, ms. After that the connection is closed. A
   * wrong `cluster` is reported sooner.
   */
  readonly memberGraceMs?: number
  /**
   * Time between two checks of the gossip streams to all neighbours, ms. A lower value repairs lost streams sooner,
   * and costs more CPU.
   */
  readonly watchdogPeriodMs?: number
  /**
   * In a cluster of up to this many nodes, every node connects to every other node. In a larger cluster, see
   * `largeDegree`.
   */
  readonly fullMeshNodes?: number
  /**
   * In a large cluster, the number of connections that each node opens. Other nodes open connections to it as well.
   */
  readonly largeDegree?: number
  /**
   * Largest gossip message, in bytes. Larger messages are neither sent nor accepted. It is set automatically when you
   * set `maxFrameBytes`.
   */
  readonly maxGossipBytes?: number
  /**
   * Largest message on a channel, such as that of a sync, in bytes. A larger message is refused before memory is
   * allocated for it. The option is set automatically when you set `maxSyncChunkBytes`.
   */
  readonly maxMessageBytes?: number
  /**
   * How long a channel may make no progress before it is aborted, ms. That happens if the peer does not read, or does
   * not send the data that it owes.
   */
  readonly channelStallMs?: number
}

/** Options of the libp2p node that this package builds. */
export interface Libp2pTransportOptions extends MeshOptions, AccessOptions {
  /**
   * Where to listen: `host:port` or a TCP multiaddr, one or several. Use `'0.0.0.0:7400'` to accept other hosts, or
   * `'[::]:7400'` for IPv6.
   *
   * Port 0 picks a free port, and `host:7400-7407` the first free one of this range. Default: a free port of the
   * loopback interface, which other hosts cannot reach.
   */
  readonly listen?: string | readonly string[]
  /**
   * A file that stores the private key of the node, so that it keeps its id after a restart. Created if it does not
   * exist. Default: a new id at every start.
   */
  readonly identityFile?: string
  /**
   * Pre-shared key of the cluster, at least 16 bytes. Nodes without it cannot connect. Passing `undefined` or a placeholder is an error.
   *
   * All traffic is then encrypted a second time. With a list, the node dials with the first, and accepts all of them:
   * so a secret can change without an interruption.
   */
  readonly secret?: Secret | readonly Secret[]
  /**
   * Further secrets that the node accepts, and dials with when a peer refuses the first of `secret`. They end when
   * `reload` removes a secret, or sets a single one. `optionsFromEnv` puts the raw text of `ROLLCALL_SECRET` here, if that differs from the secret. Default: none.
   */
  readonly fallbackSecret?: Secret | readonly Secret[]
  /**
   * Ids of the only other nodes in the cluster. All others may not connect, and their services are never shown, even if
   * an allowed node tells of them. An empty list allows none. Default: all nodes.
   */
  readonly allow?: readonly string[]
  /** Lets this node listen or advertise beyond loopback without `secret` or `allow`, so that everyone who reaches it can join. Default: false. */
  readonly allowAnyone?: boolean
  /**
   * Most open connections of one address that have not proved their identity yet. Above it, the oldest is closed. All
   * IPv6 addresses of one /64 network count as one. Default: 200, because all nodes of a host share it.
   */
  readonly maxPendingConnections?: number
  /**
   * Connections per second of one address that may prove their identity. Others wait. Each costs some milliseconds of
   * CPU. Default: 50, which also allows 100 at once: a whole host can restart, and a flood costs a quarter of a core.
   */
  readonly maxHandshakesPerSecond?: number
}

/** A node of libp2p 3 that the caller created. Declared by shape, so that a node with any services fits. */
export interface Libp2pNode {
  readonly peerId: { toString(): string }
  readonly status: string
  readonly services: object
}

/** Options for a libp2p node that the caller builds. */
export interface FromLibp2pOptions extends MeshOptions {
  /** Name of the gossipsub service in `node.services`. Default: 'pubsub'. */
  readonly pubsub?: string
  /**
   * Lets the node listen or advertise beyond loopback without a `connectionProtector`. Then everyone who reaches it can join,
   * unless its `connectionGater` refuses them. Default: false.
   */
  readonly allowAnyone?: boolean
}

const waitOf = (leastMs: number): Rule => whole(leastMs, MAX_TIMER_MS)

const MESH_OPTIONS = {
  cluster: [
    matching(/^[\p{L}\p{N}._-]{1,64}$/u, 'must be 1 to 64 letters, digits, ".", "_" or "-"'),
    'rollcall',
  ],
  join: [ANY, []],
  requireSeedMajority: [FLAG, false],
  advertise: [ANY, []],
  dialTimeoutMs: [waitOf(100), DIAL_DEFAULTS.dialTimeoutMs],
  maxBackoffMs: [waitOf(100), DIAL_DEFAULTS.maxBackoffMs],
  fullMeshNodes: [whole(1, 1_000), DIAL_DEFAULTS.fullMeshNodes],
  largeDegree: [whole(3, 100), DIAL_DEFAULTS.largeDegree],
  memberGraceMs: [waitOf(100), 10_000],
  watchdogPeriodMs: [waitOf(50), 2_000],
  maxGossipBytes: [whole(1_024, 3 * 1024 * 1024), 256 * 1024 + 4_096],
  maxMessageBytes: [whole(1_024, 64 * 1024 * 1024), 2 * 1024 * 1024],
  channelStallMs: [waitOf(100), 30_000],
} as const satisfies OptionTable<MeshOptions>

const NODE_OPTIONS = {
  listen: [ANY, '127.0.0.1:0'],
  allow: [ANY, []],
  identityFile: [matching(/./s, 'must be a path')],
  maxPendingConnections: [whole(1, 10_000), 200],
  maxHandshakesPerSecond: [whole(1, 10_000), 50],
} as const satisfies OptionTable<Libp2pTransportOptions>

export const MESH_DEFAULTS = defaultsOf(MESH_OPTIONS)

export const NODE_DEFAULTS = defaultsOf(NODE_OPTIONS)

/** An entry of the option `join`. Reports use its `text`. */
export type JoinEntry = JoinAddress | { readonly text: string; readonly find: JoinFunction }

export interface ResolvedMesh extends Omit<Resolved<MeshOptions, typeof MESH_OPTIONS>, 'join' | 'advertise'> {
  readonly join: readonly JoinEntry[]
  /** For each address, one multiaddr for each port of its range. */
  readonly advertise: readonly (readonly string[])[]
  readonly stateFile: string | undefined
}

export interface ResolvedNode {
  readonly listen: readonly PortRange[]
  readonly identityFile: string | undefined
  readonly access: Access
  readonly maxPendingConnections: number
  readonly maxHandshakesPerSecond: number
}

const invalid = (option: string, value: unknown, rule: string): RollcallError =>
  argumentError(`option ${option}`, value, rule, 'ROLLCALL_INVALID_OPTION')

function parseList(option: string, value: string | readonly string[]): readonly string[] {
  const values: unknown = typeof value === 'string' ? [value] : value
  if (!Array.isArray(values)) throw invalid(option, value, 'must be a string or a list of strings')
  const strings = values as readonly unknown[]
  for (const item of strings)
    if (typeof item !== 'string') throw invalid(option, item, 'must be a string or a list of strings')
  return strings as readonly string[]
}

function parseJoin(join: NonNullable<MeshOptions['join']>): readonly JoinEntry[] {
  return [join].flat().map((entry, index) => {
    if (typeof entry === 'string') return parseJoinAddress(entry)
    const rule = 'must be a string or a list of strings, or a function that returns them'
    if (typeof entry !== 'function') throw invalid('join', entry, rule)
    return { text: entry === join ? 'join()' : `join[${String(index)}]()`, find: entry }
  })
}

/**
 * Parses `listen`, and checks that `advertise` has the same range of ports. If workers listened on a range but
 * advertised one port, all of them would give the address of the first worker.
 */
function parseListen(
  listen: string | readonly string[],
  advertise: string | readonly string[] = [],
): readonly PortRange[] {
  const ranges = parseList('listen', listen).map(parseAddress)
  const portsIn = ({ port, lastPort }: PortRange): string =>
    lastPort === port ? 'one port' : `the ports ${String(port)}-${String(lastPort)}`
  const listened = new Set(ranges.length === 0 ? ['one port'] : ranges.map(portsIn))
  for (const text of parseList('advertise', advertise)) {
    const rule = `must have ${[...listened].join(' or ')}, like the option listen`
    if (!listened.has(portsIn(parseAddress(text)))) throw invalid('advertise', text, rule)
  }
  return ranges
}

/** Returns an absolute path, so that it stays the same when the process changes its working directory. */
function parsePath(option: string, value: string | undefined): string | undefined {
  if (value === undefined) return undefined
  const isValid = typeof value === 'string' && value !== '' && !value.includes('\0')
  if (!isValid) throw invalid(option, value, 'must be a path')
  if (/[/\\]$/.test(value)) throw invalid(option, value, 'must be the path of a file, not of a folder')
  return resolve(value)
}

const MIN_SECRET_BYTES = 16

/** Checks the options and adds the defaults. Throws `ROLLCALL_INVALID_OPTION` or `ROLLCALL_INVALID_ADDRESS`. */
export function resolveMeshOptions(options: MeshOptions): ResolvedMesh {
  const given = readTable(MESH_OPTIONS, options, invalid)
  return {
    ...given,
    join: parseJoin(given.join),
    advertise: parseList('advertise', given.advertise).map(parseAdvertisedAddress),
    stateFile: parsePath('stateFile', options.stateFile),
  }
}

/** Checks the options and adds the defaults. Throws `ROLLCALL_INVALID_OPTION` or `ROLLCALL_INVALID_ADDRESS`. */
export function resolveNodeOptions(options: Libp2pTransportOptions): ResolvedNode {
  const { listen, identityFile, maxPendingConnections, maxHandshakesPerSecond } = readTable(
    NODE_OPTIONS,
    options,
    invalid,
  )
  const { secret, fallbackSecret } = options
  if (fallbackSecret !== undefined && secret === undefined)
    throw invalid('fallbackSecret', '(hidden)', 'needs the option secret')
  const fallbackSecrets = fallbackSecret === undefined ? [] : parseSecrets('fallbackSecret', fallbackSecret)
  return {
    listen: parseListen(listen, options.advertise),
    identityFile,
    access: new Access({ secrets: [], fallbackSecrets, allow: undefined, ...resolveAccess(options) }),
    maxPendingConnections,
    maxHandshakesPerSecond,
  }
}

/** Checks who may connect. Only given options are in the result. Throws `ROLLCALL_INVALID_OPTION`. */
export function resolveAccess(options: AccessOptions): Partial<AccessRules> {
  const { secret, allow } = options
  checkSecretGiven(options)
  const secrets = secret === undefined ? undefined : parseSecrets('secret', secret)
  warnOfLineBreaks(secrets ?? [])
  return {
    ...(secrets === undefined ? {} : { secrets }),
    ...(allow === undefined ? {} : { allow: new Set(parseList('allow', allow)) }),
  }
}

function parseSecrets(option: string, secret: Secret | readonly Secret[]): readonly Uint8Array[] {
  const given = typeof secret === 'string' || isBytes(secret) ? [secret] : secret
  const isList = Array.isArray(given) && given.length > 0
  if (!isList) throw invalid(option, '(hidden)', 'must be a string, bytes, or a list of them')
  return given.map((each: unknown) => {
    const key = typeof each === 'string' ? new TextEncoder().encode(each) : each
    if (!isBytes(key)) throw invalid(option, '(hidden)', 'must be a string, bytes, or a list of them')
    refusePlaceholder(`The option ${option}`, key)
    // Without its value, because messages end up in logs.
    // A copy, because the caller may overwrite the bytes.
    if (key.length >= MIN_SECRET_BYTES) return Uint8Array.from(key)
    const rule = `option ${option} is too short: must be at least ${String(MIN_SECRET_BYTES)} bytes long, not ${String(key.length)}`
    throw new RollcallError('ROLLCALL_INVALID_OPTION', rule)
  })
}

/**
 * Throws `ROLLCALL_INVALID_OPTION` for `secret: undefined`. It usually comes from a variable that is not set, and would
 * start a cluster that everyone can join.
 */
export function checkSecretGiven(options: { readonly secret?: unknown }): void {
  if ('secret' in options && options.secret === undefined)
    throw invalid('secret', undefined, 'set it, or leave the option out for a cluster without a secret')
}

/**
 * Checks that the state file may be replaced by a write: it is missing or a plain file, and not the identity file.
 * Rejects with `ROLLCALL_INVALID_OPTION`.
 */
export async function checkStateFile({ stateFile }: ResolvedMesh, identityFile?: string): Promise<void> {
  if (stateFile === undefined) return
  const isIdentity = identityFile !== undefined && resolve(identityFile) === stateFile
  if (isIdentity) throw invalid('stateFile', stateFile, 'must not be the same file as identityFile')
  if (await isOccupied(stateFile))
    throw invalid('stateFile', stateFile, 'must be the path of a file, but something else is there')
}
