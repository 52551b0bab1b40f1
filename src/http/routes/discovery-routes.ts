import { createHash } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { FILTERS } from '../../questions/parameters.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Instance } from '../../registry/api/types.ts'
import { argumentError, isRecord } from '../../base/validation.ts'
import { envoyAssignment, ENVOY_TYPE } from '../discovery/envoy.ts'
import { prometheusTargets } from '../discovery/prometheus.ts'
import { ServedNames } from '../discovery/served-names.ts'
import { httpServicesOf, traefikConfiguration, type TraefikNames } from '../discovery/traefik.ts'
import { readOptions, readQueryString, type QueryString } from '../requests/query-string.ts'
import { problem } from '../responses/problem.ts'
import { json, type HttpResponse } from '../responses/response.ts'
import type { Handlers } from './route.ts'

const SELECTION = ['version', ...Object.keys(FILTERS)]

/** More would let one request block the event loop. Envoy asks for one name in each request. */
const MAX_RESOURCE_NAMES = 100

/** The instances in the formats of Prometheus, Traefik and Envoy. */
export function discoveryHandlers(registry: Registry): Handlers {
  const served = new ServedNames()
  let hasAnswered = false
  // These tools keep their last list after an error. So once they have one of this node, they must get its changes.
  const ifJoined = (response: HttpResponse): HttpResponse => {
    const why = hasAnswered ? undefined : registry.internals.whyListIsIncomplete
    hasAnswered = why === undefined
    if (why === undefined) return response
    const detail = `This node has not joined its cluster: ${why}`
    return problem(503, 'ROLLCALL_HTTP_BUSY', detail, {}, { 'Retry-After': '1' })
  }
  return {
    prometheus: ({ query, request }) => ifJoined(tagged(request, prometheusTargets(select(registry, query)))),
    traefik: ({ query, request }) => {
      const instances = select(registry, query)
      const names = traefikNames(registry, query, served)
      return ifJoined(tagged(request, traefikConfiguration(instances, names, query.get('domain'))))
    },
    envoy: async ({ body, request }) => ifJoined(answerEnvoy(registry, request, await body())),
  }
}

/** The matching instances of one service, or of all. Cost: proportional to all instances. */
function select(registry: Registry, query: QueryString, service = query.get('service')): readonly Instance[] {
  // The registry checks the values.
  const filters = readOptions(query, FILTERS)
  const find = (name: string): readonly Instance[] => registry.lookupAll(name, query.get('version'), filters)
  if (service !== undefined) return byId(find(service))
  const names = new Set(registry.services().map(({ name }) => name))
  // An empty registry must refuse an invalid query too.
  return byId([...(names.size > 0 ? names : ['any'])].flatMap(find))
}

function traefikNames(registry: Registry, query: QueryString, served: ServedNames): TraefikNames {
  const service = query.get('service')
  const kept = (query.get('keep') ?? '').split(',').flatMap((name) => name.trim() || [])
  const selection = JSON.stringify(['service', ...SELECTION].map((parameter) => query.get(parameter)))
  const found = served.add(selection, httpServicesOf(select(registry, new Map(query).set('state', 'any'))))
  const isAsked = ({ name }: { readonly name: string }): boolean => service === undefined || name === service
  const unavailable = registry.unavailable().filter(isAsked)
  // Nobody can tell whether a service that is gone would pass a filter.
  const isFiltered = SELECTION.some((parameter) => parameter !== 'state' && query.has(parameter))
  const gone = isFiltered
    ? []
    : unavailable.filter(({ instances }) => instances === 0).map(({ name }) => name)
  return {
    known:
      service === undefined ? [...registry.services(), ...unavailable].map(({ name }) => name) : [service],
    routed: new Set([...found, ...gone, ...kept]),
  }
}

/** The same order on every node, so that all give the same tag. */
const byId = (instances: readonly Instance[]): readonly Instance[] =>
  instances.toSorted((a, b) => (a.id < b.id ? -1 : 1))

const versionOf = (text: string): string => createHash('sha256').update(text).digest('base64url').slice(0, 22)

const notModified = (version: string): HttpResponse => ({
  status: 304,
  text: '',
  headers: { ETag: `"${version}"` },
})

/** Answers 304 if the client has this content already. */
function tagged({ headers }: IncomingMessage, content: unknown, known?: string): HttpResponse {
  const response = json(content)
  const version = known ?? versionOf(response.text)
  const tags = headers['if-none-match']?.split(',').map((tag) => tag.trim().replace(/^W\//, '')) ?? []
  if (tags.includes(`"${version}"`) || tags.includes('*')) return notModified(version)
  return { ...response, headers: { ETag: `"${version}"` } }
}

/** The JSON form of Protocol Buffers allows two spellings of each field. */
function answerEnvoy(registry: Registry, request: IncomingMessage, body: unknown): HttpResponse {
  if (!isRecord(body)) throw argumentError('The body', body, 'must be a DiscoveryRequest')
  const names: unknown = body['resource_names'] ?? body['resourceNames']
  if (!isNameList(names))
    throw argumentError(
      'The field resource_names',
      names,
      `must list 1 to ${MAX_RESOURCE_NAMES} names of services`,
    )
  const resources = names.map((name) => {
    const at = name.includes('?') ? name.indexOf('?') : name.length
    return envoyAssignment(
      name,
      select(registry, readQueryString(name.slice(at + 1), SELECTION), name.slice(0, at)),
    )
  })
  const version = versionOf(JSON.stringify(resources))
  if ((body['version_info'] ?? body['versionInfo']) === version) return notModified(version)
  return tagged(request, { version_info: version, type_url: ENVOY_TYPE, resources }, version)
}

const isNameList = (value: unknown): value is readonly string[] =>
  Array.isArray(value) &&
  value.length > 0 &&
  value.length <= MAX_RESOURCE_NAMES &&
  value.every((name) => typeof name === 'string')
