import { isIP } from 'node:net'
import type { Instance } from '../../registry/api/types.ts'
import { groupBy, serversOf, type Server } from './servers.ts'

export const ENVOY_TYPE = 'type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment'

/**
 * The endpoints of one Envoy cluster, grouped by zone. Envoy accepts only IP addresses here.
 * https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/endpoint/v3/endpoint.proto
 */
export function envoyAssignment(clusterName: string, instances: readonly Instance[]): unknown {
  const servers = serversOf(instances, ({ host }) => isIP(host) !== 0)
  const zones = groupBy(servers, ({ instance }) => instance.zone ?? '')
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

const lbEndpointOf = ({ instance: { state }, endpoint: { host, port }, weight }: Server): unknown => ({
  endpoint: { address: { socket_address: { address: host, port_value: port } } },
  health_status: state === 'ready' ? 'HEALTHY' : state === 'draining' ? 'DRAINING' : 'UNHEALTHY',
  load_balancing_weight: weight,
})
