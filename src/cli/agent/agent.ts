import { openConsole } from '../../console/server/console.ts'
import { promRegistriesOf } from '../../console/server/metrics-text.ts'
import { createRegistry } from '../../node/create.ts'
import { RollcallError } from '../../base/errors.ts'
import { resolveServerOptions, type MetricsSource } from '../../http/options.ts'
import type { Registry } from '../../registry/registry.ts'
import { readAgentConfig } from './agent-config.ts'
import type { AgentConfig, AgentFlags } from './agent-config.ts'
import { AgentLog } from './agent-log.ts'
import { startRole } from './roles.ts'
import { logJoin } from './join-log.ts'
import type { Printer } from '../printer.ts'
import { firstSignal } from '../../base/stop/signals.ts'

/**
 * Runs a standalone node with an HTTP API until SIGTERM or SIGINT. Then it drains its services and leaves the
 * cluster. A later SIGINT ends the process at once. Log lines go to `errors`.
 *
 * Rejects if the node cannot start, or if it closes because of an identity conflict.
 */
export async function runAgent(
  flags: AgentFlags,
  printer: Printer,
  errors: NodeJS.WritableStream,
): Promise<void> {
  using signal = firstSignal(['SIGTERM', 'SIGINT'])
  const warnings: string[] = []
  const config = await readAgentConfig(flags, process.env, (message) => warnings.push(message))
  const log = new AgentLog(errors, printer.json, config.logLevel)
  for (const message of warnings) log.warn(message)
  // The API starts last. With a wrong option, the node would join the cluster only to leave it again.
  if (config.http !== undefined) resolveServerOptions(config.http)
  const created = createRegistry({ ...config.registry, logger: log.forRegistry })
  await using registry = await Promise.race([created, signal.received])
  // With `joinTimeoutMs`, the node may wait for long. It has no services yet, so the process can end at once.
  if (registry === undefined) process.exit()
  log.registry = registry
  await serve(registry, config, printer, signal.received, log)
}

/**
 * Serves HTTP and plays its role until `stopped` resolves. Then drains the services, so that the registry can close.
 */
async function serve(
  registry: Registry,
  config: AgentConfig,
  printer: Printer,
  stopped: Promise<void>,
  log: AgentLog,
): Promise<void> {
  const fatalError = new Promise<RollcallError>((resolve) => registry.tracker.once('error', resolve))
  // The node can also close without a signal, for example by a command in its console. After an identity conflict,
  // `error` comes before `close`, so the race below ends with the error.
  const closed = new Promise<void>((resolve) => registry.tracker.once('close', resolve))
  // Loaded on demand, because no other command needs it. The HTTP server and the console close with the registry.
  const { serveHttp } = await import('../../http/server.ts')
  const httpOptions = config.http && { metrics: await metricsOf(registry), ...config.http }
  const console = config.console && (await openConsole(registry, config.console))
  const role = config.role && (await startRole(config.role, registry, log))
  // The HTTP API starts last, because `/readyz` must not say "ready" before the console and the role run.
  const http = httpOptions && (await serveHttp(registry, httpOptions))
  if (log.startLine !== undefined) log.info(log.startLine)
  printer.onOutputError(({ message }) =>
    log.warn(`The line "ready" was not printed, but the node runs: ${message}`),
  )
  printReady(registry, { url: http?.url, console: console?.path, ...role?.places }, printer).catch(
    () => undefined,
  )
  logJoin(registry, log)
  const error = await Promise.race([stopped, fatalError, closed])
  // The role stops before the shutdown begins, because a registrar then ends its registrations, and the next line
  // counts those that are left.
  role?.stop()
  // Calls do not pass through this process, so there is nothing to wait for: other nodes only have to see `draining`.
  const until = registry.registrations().length > 0 ? (): void => undefined : undefined
  await registry.shutdown({ until, graceMs: role?.graceMs })
  if (error !== undefined) throw error
}

/**
 * The metrics of this node. Their counters start now, not at the first request. Without prom-client, each request fails with
 * `ROLLCALL_METRICS_ABSENT`.
 */
async function metricsOf(registry: Registry): Promise<readonly MetricsSource[]> {
  try {
    return await promRegistriesOf(registry)
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    return [{ contentType: 'text/plain', metrics: () => Promise.reject(error) }]
  }
}

/** What the line `ready` calls each place. */
const PLACES = { url: 'HTTP', console: 'console', proxy: 'proxy', engine: 'engine' } as const

/** Prints one line: who the node is, and where other nodes and its clients reach it. */
async function printReady(
  registry: Registry,
  places: Partial<Record<keyof typeof PLACES, string | undefined>>,
  printer: Printer,
): Promise<void> {
  const { id: node, name } = registry.tracker
  const { addresses } = registry
  const others = Object.entries(places).flatMap(([kind, place]) =>
    place === undefined ? [] : [`, ${PLACES[kind as keyof typeof PLACES]} at ${place}`],
  )
  const text = `ready: ${name} (${node}), address for other nodes ${addresses.join(' or ')}${others.join('')}\n`
  await (printer.json ? printer.writeJson({ node, name, addresses, ...places }) : printer.write(text))
}
