import {
  readAll,
  defaultsOf,
  rule,
  OBJECT,
  matching,
  between,
  type OptionTable,
  type Resolved,
} from '../base/option-table.ts'
import { FIELD_FAULTS } from '../registry/definition/validation.ts'

export interface RegistrarOptions {
  /**
   * The engine: `unix:///path`, `tcp://host:port[/prefix]` or `npipe://…`. An address without a port has 2375, also with TLS.
   * Default: `DOCKER_HOST`, or the socket of Docker, or with TLS `tcp://localhost:2376`.
   */
  readonly engine?: string | undefined
  /** Where `DOCKER_HOST` and the TLS settings of the command `docker` are read. Default `process.env`. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** The network whose address is registered, for containers that are in it and do not name one. */
  readonly network?: string | undefined
  /** The address at which others reach the machine of the engine. Needed for published ports, and for the network `host`. */
  readonly publishedHost?: string | undefined
  /** Time between two lists of all containers, ms. A list repairs what a lost event left wrong. */
  readonly listPeriodMs?: number | undefined
  /** The registrations end when the engine was out of reach for so long, ms. Higher bridges a longer restart of the engine. */
  readonly leaseMs?: number | undefined
}

/** `host:port`, with brackets around an IPv6 address. */
export const joinHostPort = (host: string, port: number | string): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`

const TEXT = matching(/./s, 'must be a non-empty string')

const isHost = (host: unknown): boolean =>
  typeof host === 'string' && host !== '' && FIELD_FAULTS.address(joinHostPort(host, 1)) === undefined

/** `leaseMs` is the default `downPeriodMs`: a silent engine counts like a silent node. */
const OPTIONS = {
  engine: [TEXT],
  env: [OBJECT],
  network: [TEXT],
  publishedHost: [rule('must be an IP address or a host name, without a port', isHost)],
  listPeriodMs: [between(100), 60_000],
  leaseMs: [between(100), 30_000],
} as const satisfies OptionTable<RegistrarOptions>

export const REGISTRAR_DEFAULTS = defaultsOf(OPTIONS)

export type ResolvedRegistrarOptions = Resolved<RegistrarOptions, typeof OPTIONS>

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export const resolveRegistrarOptions = (options: RegistrarOptions): ResolvedRegistrarOptions =>
  readAll(OPTIONS, options)
