import { httpOriginOf } from '../../registry/definition/address.ts'
import type { Instance } from '../../registry/types.ts'
import { argumentError } from '../../tracker/validation.ts'
import { groupBy, serversOf } from './servers.ts'

const HOST_NAME = /^[a-z\d-]+(?:\.[a-z\d-]+)*$/i

/**
 * A dynamic configuration with one Traefik service for each service. https://doc.traefik.io/traefik/providers/http/
 * Throws `ROLLCALL_INVALID_ARGUMENT`.
 *
 * @param domain - adds a router for `<name>.<domain>` to each service whose name can be a host name
 */
export function traefikConfiguration(instances: readonly Instance[], domain: string | undefined): unknown {
  if (domain !== undefined && !HOST_NAME.test(domain))
    throw argumentError('The parameter domain', domain, 'must be a host name')
  const services = new Map<string, unknown>()
  const routers = new Map<string, unknown>()
  for (const [name, ofService] of groupBy(instances, (instance) => instance.name)) {
    const servers = serversOf(ofService, (endpoint) => httpOriginOf(endpoint) !== undefined).map(
      ({ endpoint, weight }) => ({
        url: `${httpOriginOf(endpoint)}${endpoint.path}`,
        weight,
        ...(endpoint.path !== '' && { preservePath: true }),
      }),
    )
    if (servers.length === 0) continue
    // In Traefik, `@` separates the name from the provider.
    const key = encodeURIComponent(name)
    services.set(key, { loadBalancer: { servers } })
    if (domain !== undefined && HOST_NAME.test(name))
      routers.set(key, { rule: `Host(\`${name}.${domain}\`)`, service: key })
  }
  // Traefik refuses empty sections.
  if (services.size === 0) return {}
  return {
    http: {
      services: Object.fromEntries(services),
      ...(routers.size > 0 && { routers: Object.fromEntries(routers) }),
    },
  }
}
