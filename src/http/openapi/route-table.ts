import { flag, listOf, object, oneOf, ref, text, type Schema } from '../../base/json-schema.ts'
import { FILTERS, SERVICE, type Parameters } from '../../questions/parameters.ts'
import { QUESTION_NAMES, QUESTIONS, responseOf, type QuestionName } from '../../questions/questions.ts'
import { SHAPES } from './generated/schemas.ts'
import type { Response } from './types.ts'
import type { Guard } from '../requests/auth.ts'

/** One method at one path. The router and the OpenAPI document are derived from it. */
export interface RouteSpec extends Guard {
  /** A body may have so many bytes, unless the user has set `maxBodyBytes` below its default. */
  readonly longBodyBytes?: number
  /**
   * Skips the checks of the `Host` header, the request rate and the closed registry. A supervisor must always get the health of
   * the process.
   */
  readonly isUnconditional?: boolean
  readonly line: `${'GET' | 'PUT' | 'POST' | 'DELETE'} /${string}`
  readonly summary: string
  /** Those that the path lacks go into the query. */
  readonly parameters?: Parameters
  readonly body?: readonly [schema: string, isRequired: boolean]
  readonly responses: Readonly<Record<string, Response>>
}

const response = (description: string, schema: Schema, ...types: readonly string[]): Response => ({
  description,
  content: Object.fromEntries(
    (types.length > 0 ? types : ['application/json']).map((type) => [type, { schema }]),
  ),
})

/** RFC 9457. */
export const problem = (description: string, schema = ref('Problem')): Response =>
  response(description, schema, 'application/problem+json')

export const EXPLAIN_REASONS = SHAPES.Explanation.properties.reason.enum as readonly string[]

const METRICS_TYPES = ['text/plain; version=0.0.4', 'application/openmetrics-text; version=1.0.0']

/** What only the route of a question has. */
const FURTHER: Partial<Record<QuestionName, Partial<Pick<RouteSpec, 'parameters' | 'body' | 'responses'>>>> =
  {
    lookup: { responses: { 404: problem('No instance matches. The code says why.', ref('Miss')) } },
    explain: {
      parameters: {
        reason: { text: 'Returns only explanations with this reason.', schema: oneOf(...EXPLAIN_REASONS) },
      },
    },
    metrics: {
      responses: {
        404: problem('The option metrics is not set.'),
        500: problem('A metric of the program cannot be read.'),
        501: problem('The process has no package prom-client.'),
      },
    },
    pull: { body: ['LeverBody', true] },
    release: { responses: { 404: problem('No lever with this id is in force.') } },
  }

function specOf(name: QuestionName): [string, RouteSpec][] {
  const [{ route, args, options }, further] = [QUESTIONS[name], FURTHER[name]]
  if (typeof route === 'string') return []
  const { method = 'GET', path, id = name, summary, returns, type = 'application/json' } = route
  const types = type === 'text/plain' ? METRICS_TYPES.map((each) => `${each}; charset=utf-8`) : [type]
  const spec = {
    ...further,
    line: `${method} ${path}` as RouteSpec['line'],
    access: method === 'GET' ? 'read' : 'admin',
    summary,
    parameters: { ...args, ...options, ...further?.parameters },
    responses: {
      [method === 'POST' ? 201 : 200]: response(returns, responseOf(route), ...types),
      ...further?.responses,
    },
  } as const
  return [[id, spec]]
}

const ID: Parameters = {
  id: {
    text: 'Id of a registration. The client chooses it.',
    schema: { ...text, pattern: '^[A-Za-z0-9._~-]{1,128}$' },
  },
}

const UNKNOWN = { 404: problem('No registration has this id, or its lease has expired.') }

const registration = (description: string): Response => response(description, ref('Registration'))

const FEED: Parameters = {
  service: { text: 'Returns only instances of this service. Default: all services.' },
  requirement: SERVICE.requirement,
  ...FILTERS,
}

const ETAG = {
  ETag: { description: 'Send it as If-None-Match to get 304 while nothing changes.', schema: text },
}

const feed = (description: string, schema: Schema): RouteSpec['responses'] => ({
  200: { ...response(description, schema), headers: ETAG },
  304: { description: 'Nothing has changed.', headers: ETAG },
})

const status = (value: string, more: Schema['properties'] = {}): Schema =>
  object({ status: { const: value }, ...more })

/** By the id of the operation, which also names its handler. */
export const ROUTES: Readonly<Record<string, RouteSpec>> = {
  ...Object.fromEntries(QUESTION_NAMES.flatMap(specOf)),
  service: {
    line: 'GET /v1/services/{name}',
    access: 'read',
    summary: 'Lists the ready instances of one service. With `state=any`: all.',
    parameters: { ...SERVICE, zone: { text: 'Returns only instances in this zone.' }, ...FILTERS },
    responses: {
      200: response(
        'Sorted by version, highest first. Empty when no instance matches.',
        object({ service: text, degraded: flag, instances: listOf(ref('Instance')) }),
      ),
    },
  },
  registrations: {
    line: 'GET /v1/registrations',
    access: 'read',
    summary: 'Lists the registrations made over HTTP.',
    responses: {
      200: response(
        'Sorted by creation, oldest first.',
        object({ registrations: listOf(ref('Registration')) }),
      ),
    },
  },
  registration: {
    line: 'GET /v1/registrations/{id}',
    access: 'read',
    summary: 'Returns one registration.',
    parameters: ID,
    responses: { 200: registration('The registration.'), ...UNKNOWN },
  },
  register: {
    line: 'PUT /v1/registrations/{id}',
    access: 'write',
    summary:
      'Registers a service until its lease expires. On an existing registration, replaces all fields and renews the lease.',
    parameters: ID,
    body: ['RegistrationBody', true],
    responses: {
      200: registration('The registration existed and is now replaced.'),
      201: registration('The registration is new.'),
      409: problem('The id belongs to a service with another name or version.'),
    },
  },
  unregister: {
    line: 'DELETE /v1/registrations/{id}',
    access: 'write',
    summary: 'Ends a registration.',
    parameters: ID,
    responses: { 204: { description: 'The registration has ended.' }, ...UNKNOWN },
  },
  renew: {
    line: 'POST /v1/registrations/{id}/renew',
    access: 'write',
    summary: 'Renews the lease. Can also change the state of the service.',
    parameters: ID,
    body: ['RenewalBody', false],
    responses: { 200: registration('The lease is renewed.'), ...UNKNOWN },
  },
  drain: {
    line: 'POST /v1/registrations/{id}/drain',
    access: 'write',
    summary:
      'Sets the service to draining, so that lookups no longer return it. Ends the registration after graceMs.',
    parameters: ID,
    body: ['DrainBody', false],
    responses: { 202: registration('The service is draining.'), ...UNKNOWN },
  },
  prometheus: {
    line: 'GET /v1/sd/prometheus',
    access: 'read',
    summary: 'Lists the ready instances for the HTTP service discovery of Prometheus.',
    parameters: FEED,
    responses: feed('One target group for each instance with an address.', listOf(ref('TargetGroup'))),
  },
  traefik: {
    line: 'GET /v1/sd/traefik',
    access: 'read',
    summary: 'Lists the ready instances for the HTTP provider of Traefik.',
    parameters: {
      ...FEED,
      domain: { text: 'Adds a router for the host <service>.<domain> to each service.' },
      keep: {
        text: 'Names with commas between them. These services are listed even if the node does not know them.',
      },
    },
    responses: feed('A dynamic configuration of Traefik.', { type: 'object' }),
  },
  envoy: {
    line: 'POST /v3/discovery:endpoints',
    access: 'read',
    isForEnvoy: true,
    // Envoy describes itself in each request, with all its extensions. In version 1.26 that takes 40 kB.
    longBodyBytes: 1_048_576,
    summary: 'Lists the ready instances for the endpoint discovery (EDS) of Envoy.',
    body: ['DiscoveryRequest', true],
    responses: feed(
      'A DiscoveryResponse with one ClusterLoadAssignment for each name.',
      object({ version_info: text, type_url: text, resources: listOf({ type: 'object' }) }),
    ),
  },
  health: {
    line: 'GET /healthz',
    access: 'open',
    isUnconditional: true,
    summary: 'Liveness: whether the process responds and its registry is open.',
    responses: {
      200: response('The registry is open.', status('ok')),
      503: response('The registry is closed or closing.', status('closed')),
    },
  },
  readiness: {
    line: 'GET /readyz',
    access: 'open',
    isUnconditional: true,
    summary: 'Readiness: whether the node knows enough to answer lookups.',
    responses: {
      200: response('The node is ready.', status('ready')),
      503: response(
        'The node is closed, has not met another node yet, or has lost contact with most nodes.',
        status('unready', { why: oneOf('closed', 'joining', 'isolated') }),
      ),
    },
  },
  openapi: {
    line: 'GET /openapi.json',
    access: 'open',
    summary: 'Returns this document.',
    responses: { 200: response('An OpenAPI 3.1 document.', { type: 'object' }) },
  },
}
