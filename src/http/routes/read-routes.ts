import { FILTER_FIELDS, LOOKUP_FIELDS } from '../../registry/lookup/query.ts'
import type { FilterOptions, LookupError, LookupOptions } from '../../registry/api/lookups.ts'
import type { Registry } from '../../registry/registry.ts'
import { argumentError } from '../../base/validation.ts'
import { json } from '../responses/response.ts'
import type { HttpResponse } from '../responses/response.ts'
import { problem } from '../responses/problem.ts'
import { EXPLAIN_REASONS } from '../requests/explain-reasons.ts'
import { readOptions } from '../requests/query-string.ts'
import type { Route, Routes } from './route.ts'

const LOOKUP = ['version', ...LOOKUP_FIELDS]
const WHY = ['at', ...LOOKUP_FIELDS]
const HISTORY = ['since', 'limit']

/** Services, lookups, nodes and diagnostics as JSON. */
export function readRoutes(registry: Registry): Routes {
  const read = (queryParameters: readonly string[], handle: Route['handle']): { readonly GET: Route } => ({
    GET: { access: 'read', queryParameters, handle },
  })
  return {
    '/v1/services': read(['name', 'node'], ({ query }) => {
      const { id, name } = registry.tracker
      const services = registry.services(query.get('name'), { node: query.get('node') })
      return json({ node: { id, name }, degraded: registry.degraded, services })
    }),
    '/v1/services/:name': read(['version', 'zone', ...FILTER_FIELDS], ({ parameter, query }) => {
      const zone = query.get('zone')
      if (zone === '') throw argumentError('The parameter zone', zone, 'must not be empty')
      // The registry checks the values.
      const options = readOptions(query, FILTER_FIELDS) as FilterOptions | undefined
      const found = registry.lookupAll(parameter, query.get('version'), options)
      const instances = zone === undefined ? found : found.filter((instance) => instance.zone === zone)
      const degraded =
        registry.degraded || (instances.length === 0 && !registry.local.knowledge.has('lookups'))
      return json({ service: parameter, degraded, instances })
    }),
    '/v1/lookup/:name': read(LOOKUP, ({ parameter, query }) => {
      const options = readOptions(query, LOOKUP_FIELDS) as LookupOptions | undefined
      const result = registry.lookup(parameter, query.get('version'), options)
      return result.ok ? json(result) : missResponse(result.error, result.degraded)
    }),
    '/v1/explain/:name': read([...LOOKUP, 'reason'], ({ parameter, query }) => {
      const options = readOptions(query, LOOKUP_FIELDS) as LookupOptions | undefined
      const reason = query.get('reason')
      if (reason !== undefined && !EXPLAIN_REASONS.includes(reason))
        throw argumentError('The parameter reason', reason, `must be one of ${EXPLAIN_REASONS.join(', ')}`)
      const all = registry.explain(parameter, query.get('version'), options)
      const explanations = reason === undefined ? all : all.filter((each) => each.reason === reason)
      return json({ service: parameter, explanations })
    }),
    '/v1/why/:name': read(['version', ...WHY], ({ parameter, query }) =>
      json(registry.why(parameter, query.get('version'), readOptions(query, WHY))),
    ),
    '/v1/history': read(['service', ...HISTORY], ({ query }) =>
      json({ records: registry.history(query.get('service'), readOptions(query, HISTORY)) }),
    ),
    '/v1/unavailable': read([], () => json({ services: registry.unavailable() })),
    '/v1/nodes': read([], () => json({ nodes: registry.nodes() })),
    '/v1/diagnostics': read([], () => json(registry.diagnostics())),
  }
}

const MISS_DETAILS: Readonly<Record<LookupError, string>> = {
  noservice: 'No instance of this service is known',
  noversion: 'Instances exist, but none has a matching version',
  nofunction: 'Instances with a matching version exist, but none offers the function',
  noinstance:
    'Instances with a matching version exist, but none is in the requested state (default: ready), on the requested node or has the requested capability and metadata',
}

const missResponse = (error: LookupError, degraded: boolean): HttpResponse =>
  problem(404, error, MISS_DETAILS[error], { degraded })
