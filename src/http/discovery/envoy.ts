import { isIP } from 'node:net'
import type { Instance } from '../../registry/api/types.ts'
import { serversOf, type Server } from './servers.ts'

export const ENVOY_TYPE = 'type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment'

/**
 * The endpoints of one Envoy cluster, grouped by zone. Envoy accepts only IP addresses here.
 * https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/endpoint/v3/endpoint.proto
 */
export function envoyAssignment(clusterName: string, instances: readonly Instance[]): unknown {
  const servers = serversOf(instances, ({ host }) => isIP(host) !== 0)
  const byAddress = Map.groupBy(servers, ({ endpoint }) => endpoint.authority)
  const zones = Map.groupBy([...byAddress.values()].map(merge), ({ instance }) => instance.zone ?? '')
  return {
    '@type': ENVOY_TYPE,
    cluster_name: clusterName,
    endpoints: [...zones].map(([zone, inZone]) => ({
      locality: { zone },
      // Under locality-weighted balancing, a zone without a weight gets no load.
      load_balancing_weight: inZone.reduce((sum, { weight }) => sum + weight, 0),
      lb_endpoints: inZone.map(lbEndpointOf),
    })),
  }
}

/**
 * Envoy keeps only the first endpoint of a repeated address, also across zones. So instances with one address, such as
 * workers on a shared port, become one endpoint. It has the best health among them, and the weight of all with that health.
 */
function merge(servers: readonly Server[]): Server {
  const byHealth = Map.groupBy(servers, ({ instance }) => healthOf(instance))
  const best = byHealth.get('HEALTHY') ?? byHealth.get('DRAINING') ?? servers
  return best.reduce((merged, { weight }) => ({ ...merged, weight: merged.weight + weight }))
}

const healthOf = ({ state }: Instance): string =>
  state === 'ready' ? 'HEALTHY' : state === 'draining' ? 'DRAINING' : 'UNHEALTHY'

const lbEndpointOf = ({ instance, endpoint: { host, port }, weight }: Server): unknown => ({
  endpoint: { address: { socket_address: { address: host, port_value: port } } },
  health_status: healthOf(instance),
  load_balancing_weight: weight,
})
