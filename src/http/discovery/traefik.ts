import { endpointOf, httpOriginOf, type Endpoint } from '../../registry/definition/address.ts'
import type { Instance } from '../../registry/api/types.ts'
import { argumentError, printValue } from '../../base/validation.ts'
import { serversOf } from './servers.ts'

const HOST_NAME = /^[a-z\d-]+(?:\.[a-z\d-]+)*$/i
const MAX_WARNINGS = 100
/** Traefik polls, so each name is reported once. */
const reported = new Set<string>()

/**
 * The names that stay in the configuration without an instance. Traefik disables a router whose service is missing, and its
 * requests then go to the next router that matches. For a service without servers, it answers 503.
 */
export interface TraefikNames {
  readonly known: Iterable<string>
  /** Only these get a router. The host name of any other service may belong to a router of the user. */
  readonly routed: ReadonlySet<string>
}

const isHttp = (endpoint: Endpoint | undefined): boolean =>
  endpoint !== undefined && httpOriginOf(endpoint) !== undefined

export const httpServicesOf = (instances: readonly Instance[]): Set<string> =>
  new Set(instances.filter(({ address }) => isHttp(endpointOf(address))).map(({ name }) => name))

/**
 * A dynamic configuration with one Traefik service for each service. https://doc.traefik.io/traefik/providers/http/
 * Throws `ROLLCALL_INVALID_ARGUMENT`.
 *
 * Traefik rejects the whole configuration if it does not know a field. `weight` needs version 3.0, and `preservePath`, which
 * puts the path of an address before the path of each request, needs 3.2. After a 503 of this feed, Traefik backs off instead
 * of polling: in a trial, its list stayed old for up to 19 s.
 *
 * @param domain - adds a router for `<name>.<domain>` to each routed service whose name can be a host name
 */
export function traefikConfiguration(
  instances: readonly Instance[],
  { known, routed }: TraefikNames,
  domain: string | undefined,
): unknown {
  if (domain !== undefined && !HOST_NAME.test(domain))
    throw argumentError('The parameter domain', domain, 'must be a host name')
  const byName = Map.groupBy(instances, ({ name }) => name)
  const servedHosts = new Set([...httpServicesOf(instances)].map((name) => name.toLowerCase()))
  const services = new Map<string, unknown>()
  const routers = new Map<string, unknown>()
  for (const name of [...new Set([...known, ...routed])].sort()) {
    const servers = serversOf(byName.get(name) ?? [], isHttp).map(({ endpoint, weight }) => ({
      url: `${httpOriginOf(endpoint)}${endpoint.path}`,
      weight,
      ...(endpoint.path !== '' && { preservePath: true }),
    }))
    // In Traefik, `@` separates the name from the provider.
    const key = encodeURIComponent(name)
    services.set(key, { loadBalancer: { servers } })
    // `billing` and `Billing` have the same host. The one without servers must not take the requests.
    const isReplaced = servers.length === 0 && servedHosts.has(name.toLowerCase())
    if (domain === undefined || !routed.has(name) || isReplaced) continue
    if (HOST_NAME.test(name)) routers.set(key, { rule: `Host(\`${name}.${domain}\`)`, service: key })
    else warnOfNoRouter(name, key)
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

/** A host that we made up, such as `user-service` for `user_service`, could be that of another service, or publish a private one. */
function warnOfNoRouter(name: string, key: string): void {
  if (reported.has(name) || reported.size === MAX_WARNINGS) return
  reported.add(name)
  process.emitWarning(
    `The service ${printValue(name)} gets no router in the feed for Traefik: a host name has only ASCII letters, digits and hyphens, ` +
      `with dots between its parts. To make it reachable, rename it, or write a router for the service ${key}@http`,
    { code: 'ROLLCALL_INVALID_ARGUMENT' },
  )
}
