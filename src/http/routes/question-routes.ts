import { argumentError } from '../../base/validation.ts'
import { FILTERS } from '../../questions/parameters.ts'
import { QUESTION_NAMES, QUESTIONS, type Args, type Question } from '../../questions/questions.ts'
import type { LookupError } from '../../registry/api/lookups.ts'
import type { Registry } from '../../registry/registry.ts'
import { readOptions } from '../requests/query-string.ts'
import { problem } from '../responses/problem.ts'
import { json, type HttpResponse } from '../responses/response.ts'
import type { Handlers, RouteRequest } from './route.ts'
import { EXPLAIN_REASONS } from '../openapi/route-table.ts'

const MISS_DETAILS: Readonly<Record<LookupError, string>> = {
  noservice: 'No instance of this service is known',
  noversion: 'Instances exist, but none has a matching version',
  nofunction: 'Instances with a matching version exist, but none offers the function',
  noinstance:
    'Instances with a matching version exist, but none is in the requested state (default: ready), on the requested node or has the requested capability and metadata',
}

function argsOf({ args = {}, options = {} }: Question, { parameter, query }: RouteRequest): Args {
  const given: Record<string, unknown> = { options: readOptions(query, options) }
  for (const [name, { inUrl = name }] of Object.entries(args)) given[name] = query.get(inUrl)
  // Only the first argument can be in the path.
  const [first] = Object.keys(args)
  if (first !== undefined && parameter !== '') given[first] = parameter
  return given
}

/** The questions whose answers are JSON, and the list of one service. */
export function questionHandlers(registry: Registry): Handlers {
  const handlers = QUESTION_NAMES.flatMap((name) => {
    const question = QUESTIONS[name]
    const { route, run } = question
    if (typeof route === 'string' || run === undefined) return []
    const { id = name, list, method } = route
    const respond = (answer: unknown): HttpResponse => json(list === undefined ? answer : { [list]: answer })
    const handle = (request: RouteRequest): HttpResponse | Promise<HttpResponse> => {
      if (method === 'POST') return request.body().then((spec) => json(run(registry, { spec }), 201))
      const answer = run(registry, argsOf(question, request))
      return answer instanceof Promise ? answer.then(respond) : respond(answer)
    }
    return [[id, handle] as const]
  })
  return {
    ...Object.fromEntries(handlers),
    services: (request) => {
      const [{ id, name }, args] = [registry.tracker, argsOf(QUESTIONS.services, request)]
      return json({
        node: { id, name },
        degraded: registry.degraded,
        services: registry.services(args.name, args.options),
      })
    },
    service: ({ parameter, query }) => {
      const zone = query.get('zone')
      if (zone === '') throw argumentError('The parameter zone', zone, 'must not be empty')
      const found = registry.lookupAll(parameter, query.get('version'), readOptions(query, FILTERS))
      const instances = zone === undefined ? found : found.filter((instance) => instance.zone === zone)
      const degraded =
        registry.degraded || (instances.length === 0 && !registry.internals.local.knowledge.has('lookups'))
      return json({ service: parameter, degraded, instances })
    },
    lookup: (request) => {
      const { name = '', requirement, options } = argsOf(QUESTIONS.lookup, request)
      const result = registry.lookup(name, requirement, options)
      return result.ok
        ? json(result)
        : problem(404, result.error, MISS_DETAILS[result.error], { degraded: result.degraded })
    },
    explain: (request) => {
      const { name = '', requirement, options } = argsOf(QUESTIONS.explain, request)
      const reason = request.query.get('reason')
      if (reason !== undefined && !EXPLAIN_REASONS.includes(reason))
        throw argumentError('The parameter reason', reason, `must be one of ${EXPLAIN_REASONS.join(', ')}`)
      const all = registry.explain(name, requirement, options)
      return json({
        service: name,
        explanations: all.filter((each) => (reason ?? each.reason) === each.reason),
      })
    },
  }
}
