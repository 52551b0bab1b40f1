import { Counter, Histogram } from 'prom-client'
import type { ProxiedRequest, ServiceProxy } from '../calls/proxy/proxy.ts'
import { argumentError, checkOptions, hasMethods } from '../base/validation.ts'
import { checkNamesAreFree, type MetricsCollection } from './collect.ts'
import { PROXY_METRICS } from './definitions.ts'
import { resolveMetricsOptions, type MetricsOptions } from './options.ts'

/**
 * Registers the metrics of a proxy with prom-client: requests and their durations, for each route. Throws
 * `ROLLCALL_INVALID_ARGUMENT`, as `collectMetrics` does.
 */
export function collectProxyMetrics(
  proxy: Pick<ServiceProxy, 'on' | 'off'>,
  options: Omit<MetricsOptions, 'maxServices'> = {},
): MetricsCollection {
  checkOptions(options, ['register', 'prefix'])
  if (!hasMethods(proxy, ['setRoutes'])) throw argumentError('The proxy', proxy, 'must come from serveProxy')
  const resolved = resolveMetricsOptions(options)
  const { register, prefix } = resolved
  const names = Object.keys(PROXY_METRICS)
  checkNamesAreFree(names, resolved)
  const configOf = (name: keyof typeof PROXY_METRICS) => {
    const { help, labels } = PROXY_METRICS[name]
    return { name: prefix + name, help, labelNames: [...labels], registers: [register] }
  }
  const requests = new Counter(configOf('proxy_requests_total'))
  const durations = new Histogram(configOf('proxy_request_duration_seconds'))
  const count = ({ route = '', status, ms }: ProxiedRequest): void => {
    requests.inc({ route, status: status ?? 'none' })
    durations.observe({ route }, ms / 1_000)
  }
  proxy.on('request', count)
  const stop = (): void => {
    proxy.off('request', count)
    for (const name of names.splice(0)) register.removeSingleMetric(prefix + name)
  }
  return { stop, [Symbol.dispose]: stop }
}
