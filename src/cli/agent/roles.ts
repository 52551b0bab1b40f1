import { readTable, between } from '../../base/option-table.ts'
import { promRegistriesOf } from '../../console/server/metrics-text.ts'
import { codeOf } from '../../console/path-errors.ts'
import { RollcallError } from '../../base/errors.ts'
import type { ProxiedRequest, ServiceProxy } from '../../calls/proxy/proxy.ts'
import type { ProxyRoute } from '../../calls/proxy/route-table.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Role } from './agent-config.ts'
import type { AgentLog } from './agent-log.ts'

export interface RunningRole {
  /** For the line `ready`. */
  readonly places: { readonly proxy: string } | { readonly engine: string }
  /** For the shutdown. */
  readonly graceMs?: number | undefined
  /** Called before the registry shuts down. */
  stop(): void
}

/** Of the failed requests of one route, the log has one in this time, ms. */
const FAILURE_LOG_MS = 10_000

/** Loads the code of a role on demand, and starts it. Rejects as `serveProxy` or `createRegistrar`. */
export const startRole = ({ name, options }: Role, registry: Registry, log: AgentLog): Promise<RunningRole> =>
  name === 'proxy' ? startProxy(options, registry, log) : startRegistrar(options, registry, log)

async function startRegistrar(
  options: Role['options'],
  registry: Registry,
  log: AgentLog,
): Promise<RunningRole> {
  const { createRegistrar } = await import('../../docker/registrar.ts')
  const registrar = createRegistrar(registry, options)
  registrar.on('problem', ({ error: { code, message }, container }) => log.warn(message, { code, container }))
  registrar.on('connected', ({ engine, containers }) =>
    log.info(`Follows the engine at ${engine}. Containers with labels: ${containers}`),
  )
  return { places: { engine: registrar.engine }, stop: registrar.close }
}

/** @param options - `routes` is a list, or the name of a file with one */
async function startProxy(
  { routes, graceMs, ...options }: Role['options'],
  registry: Registry,
  log: AgentLog,
): Promise<RunningRole> {
  if (routes === undefined)
    throw new RollcallError(
      'ROLLCALL_INVALID_OPTION',
      'the proxy needs --routes, or proxy.routes in the config file',
    )
  readTable({ graceMs: [between(0)] }, { graceMs })
  const { readJsonFile } = await import('../../node/settings/json-file.ts')
  // The proxy checks them.
  const readRoutes = () =>
    (typeof routes === 'string'
      ? readJsonFile(routes, (message) => log.warn(message))
      : routes) as readonly ProxyRoute[]
  const { serveProxy } = await import('../../calls/proxy/proxy.ts')
  const proxy = await serveProxy(registry, { ...options, routes: readRoutes() })
  proxy.on('request', requestLogger(log))
  await addMetrics(proxy, registry)
  const reload = (): void => {
    try {
      proxy.setRoutes(readRoutes())
      log.info('The routes were read again')
    } catch (error) {
      log.warn(`The routes stay as they were: ${(error as Error).message}`, { code: codeOf(error) })
    }
  }
  process.on('SIGHUP', reload)
  return {
    graceMs: graceMs as number | undefined,
    places: { proxy: proxy.url },
    // The shutdown drains the proxy. Without a listener, SIGHUP would end the process meanwhile.
    stop: () => void registry.internals.stopRequests.finished.then(() => process.off('SIGHUP', reload)),
  }
}

/** Does nothing without prom-client. */
async function addMetrics(proxy: ServiceProxy, registry: Registry): Promise<void> {
  for (const register of await promRegistriesOf(registry).catch(() => []))
    (await import('../../metrics/proxy.ts')).collectProxyMetrics(proxy, { register })
}

/** Logs each request at the level `debug`, and warns of calls that fail. */
function requestLogger(log: AgentLog): (request: ProxiedRequest) => void {
  const warnedAt = new Map<string, number>()
  return ({ route = '', method, url, status, ms, error }) => {
    // The query may have secrets.
    log.debug(`${method} ${url.replace(/\?.*/s, '')}: ${status ?? 'no response'} after ${ms.toFixed(0)} ms`)
    const isCall = error instanceof RollcallError && 'attempts' in error
    if (!isCall || performance.now() - (warnedAt.get(route) ?? -Infinity) < FAILURE_LOG_MS) return
    warnedAt.set(route, performance.now())
    log.warn(`Route ${route}: ${error.message}`, { code: error.code, route })
  }
}
