import { checkGiven } from '../base/checks.ts'
import { FIELD_FAULTS, numberFault } from '../registry/definition/validation.ts'
import { checkOptions, isRecord, MAX_TIMER_MS } from '../base/validation.ts'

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

/** `leaseMs` is the default `downPeriodMs`: a silent engine counts like a silent node. */
export const REGISTRAR_DEFAULTS = {
  listPeriodMs: 60_000,
  leaseMs: 30_000,
} as const satisfies RegistrarOptions

export interface ResolvedRegistrarOptions extends RegistrarOptions {
  readonly listPeriodMs: number
  readonly leaseMs: number
}

const textFault = (value: unknown) =>
  typeof value === 'string' && value !== '' ? undefined : 'must be a non-empty string'

/** `host:port`, with brackets around an IPv6 address. */
export const joinHostPort = (host: string, port: number | string): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveRegistrarOptions(options: RegistrarOptions): ResolvedRegistrarOptions {
  checkOptions(options, ['engine', 'env', 'network', 'publishedHost', 'listPeriodMs', 'leaseMs'])
  const { listPeriodMs = REGISTRAR_DEFAULTS.listPeriodMs, leaseMs = REGISTRAR_DEFAULTS.leaseMs } = options
  checkGiven('engine', options.engine, textFault)
  checkGiven('env', options.env, (env) => (isRecord(env) ? undefined : 'must be an object'))
  checkGiven('network', options.network, textFault)
  checkGiven(
    'publishedHost',
    options.publishedHost,
    (host) =>
      textFault(host) ??
      (FIELD_FAULTS.address(joinHostPort(host, 1)) && 'must be an IP address or a host name, without a port'),
  )
  checkGiven('listPeriodMs', listPeriodMs, (ms) => numberFault(ms, 100, MAX_TIMER_MS))
  checkGiven('leaseMs', leaseMs, (ms) => numberFault(ms, 100, MAX_TIMER_MS))
  return { ...options, listPeriodMs, leaseMs }
}
