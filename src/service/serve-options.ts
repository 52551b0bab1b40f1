import type { IncomingMessage } from 'node:http'
import {
  readAll,
  ANY,
  FLAG,
  FUNCTION,
  HOST,
  between,
  whole,
  orInfinity,
  refuseArgument,
  type OptionTable,
} from '../base/option-table.ts'
import { MAX_TIMER_MS, printValue } from '../base/validation.ts'
import type { HealthOptions } from '../registry/health/types.ts'
import { WHEN_READY_OPTIONS, type WhenReadyOptions } from '../registry/registration/observation.ts'
import { sourceError, variableSource } from '../node/settings/text-file.ts'
import { unquote } from '../node/settings/values.ts'
import { PROBE_PATHS } from './own-server.ts'

export interface ServeOptions extends WhenReadyOptions {
  /**
   * The port of the server. Only with a request listener. Default: the variable `PORT`, or else a free port.
   *
   * A free port is not shared between the workers of `node:cluster`. So the primary gets no event `listening` for it, and
   * `worker.disconnect()` does not close it: stop such a worker with SIGTERM.
   */
  readonly port?: number | undefined
  /**
   * The address that the server listens on. Only with a request listener. Default: the addresses in the node's `listen`, and
   * loopback.
   *
   * An IP address of this machine in `advertise` is added. A node that listens on loopback but advertises another address
   * serves on all interfaces. With several addresses, the primary of `node:cluster` gets one event `listening` for each.
   */
  readonly host?: string | undefined
  /** Whether the server answers `/healthz` and `/readyz` itself. Only with a request listener. Default: true. */
  readonly probeRoutes?: boolean | undefined
  /**
   * Is called with what the handler has thrown or rejected with, for example to report it to Sentry. Only with a request listener. Default: none.
   *
   * The request has then got its 500, and the error is logged. A stop waits for a promise that it returns, and its own error is
   * only logged. Express and Hono catch the errors of their routes themselves, so use their error handlers for those.
   */
  readonly onError?: ((error: unknown, request: IncomingMessage) => unknown) | undefined
  /** Health probes, which control the state of the instance. Default: none. */
  readonly health?: HealthOptions | undefined
  /** How long the instance must serve real requests before it is ready, ms. Default: the variable `ROLLCALL_OBSERVE_MS`, or else 0. */
  readonly observeMs?: number | undefined
  /**
   * Whether to tell pm2 or systemd. With several services, await each in turn, and set `false` on all but the last. Default: true.
   *
   * A child process inherits the variables of the supervisor, so set `false` there.
   */
  readonly notify?: boolean | undefined
  /**
   * After this time, a node that has met no other one, and has no answer from any seed, counts as the first of its cluster.
   * Its instance then becomes ready. Default: 10,000 ms if an entry of `join` leads only to this node, or in a systemd unit with
   * `Type=notify`. Otherwise `Infinity`, so that a process behind a firewall does not replace a working one.
   */
  readonly aloneMs?: number | undefined
}

export interface ResolvedServeOptions extends Pick<ServeOptions, 'host' | 'onError' | 'health' | 'aloneMs'> {
  readonly port: number
  readonly probeRoutes: boolean
  readonly notify: boolean
  readonly observation: WhenReadyOptions
}

const OWN_SERVER_FIELDS = ['port', 'host', 'probeRoutes', 'onError'] as const
const MAX_PORT = 65_535

const OPTIONS = {
  port: [whole(0, MAX_PORT)],
  host: [HOST],
  probeRoutes: [FLAG],
  onError: [FUNCTION],
  ...WHEN_READY_OPTIONS,
  health: [ANY],
  notify: [FLAG, true],
  aloneMs: [orInfinity(between(0))],
} as const satisfies OptionTable<ServeOptions>

/** Throws `ROLLCALL_INVALID_ARGUMENT`, or `ROLLCALL_INVALID_OPTION` for a variable. */
export function resolveServeOptions(options: ServeOptions, hasOwnServer: boolean): ResolvedServeOptions {
  const values = readAll(OPTIONS, options)
  const needless = hasOwnServer ? undefined : OWN_SERVER_FIELDS.find((field) => options[field] !== undefined)
  if (needless !== undefined)
    throw refuseArgument(needless, options[needless], 'must be left out for a server that listens already')
  const {
    port = hasOwnServer ? numberIn('PORT', MAX_PORT) : 0,
    probeRoutes = hasOwnServer,
    maxErrorRate,
    probePaths,
  } = values
  const { observeMs = numberIn('ROLLCALL_OBSERVE_MS', MAX_TIMER_MS) } = options
  const paths = probeRoutes && probePaths !== undefined ? [...probePaths, ...PROBE_PATHS] : probePaths
  return { ...values, port, probeRoutes, observation: { observeMs, maxErrorRate, probePaths: paths } }
}

/** 0 if the variable is not set, or is empty. */
function numberIn(name: string, max: number): number {
  const text = unquote(process.env[name] ?? '')
  if (/^\d*$/.test(text) && Number(text) <= max) return Number(text)
  throw sourceError(variableSource(name), `must be a whole number from 0 to ${max}, not ${printValue(text)}`)
}
