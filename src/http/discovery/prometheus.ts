import { endpointOf } from '../../registry/definition/address.ts'
import type { Instance } from '../../registry/api/types.ts'

/** One target group for each instance with an address. https://prometheus.io/docs/prometheus/latest/http_sd/ */
export function prometheusTargets(instances: readonly Instance[]): unknown[] {
  return instances.flatMap(({ address, id, name, version, node, nodeName, zone = '', state, metadata }) => {
    const endpoint = endpointOf(address)
    if (endpoint === undefined) return []
    const facts: Record<string, string> = {
      service: name,
      version,
      id,
      node,
      node_name: nodeName,
      zone,
      state,
    }
    for (const [field, value] of Object.entries(metadata)) {
      if (typeof value !== 'object') facts[`metadata_${field.replaceAll(/\W/g, '_')}`] = String(value)
    }
    const labels = Object.fromEntries(
      Object.entries(facts).map(([fact, value]) => [`__meta_rollcall_${fact}`, value]),
    )
    if (endpoint.scheme === 'https') labels['__scheme__'] = 'https'
    return [{ targets: [endpoint.authority], labels }]
  })
}
