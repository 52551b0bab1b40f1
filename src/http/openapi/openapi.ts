import { BALANCES } from '../../registry/lookup/query.ts'
import { EXPLAIN_REASONS } from '../requests/explain-reasons.ts'
import { LIBRARY_VERSION } from '../../base/version.ts'
import { EXAMINE, PUBSUBS } from './cluster.ts'
import { LEVER_PATHS } from './lever-paths.ts'
import { journalPaths } from './journal-paths.ts'
import {
  COMMON_ERRORS,
  jsonResponse,
  withBody,
  openOperation,
  pathParameter,
  problemResponse,
  queryParameter,
  readOperation,
  streamResponse,
  writeOperation,
} from './operations.ts'
import { flag, listOf, object, oneOf, ref, SCHEMAS, state, text } from './schemas.ts'
import type { OpenApi, Operation, Schema } from './types.ts'

const NAME = pathParameter('name', { ...text, minLength: 1 }, 'Name of a service.')
const ID = pathParameter(
  'id',
  { ...text, pattern: '^[A-Za-z0-9._~-]{1,128}$' },
  'Id of a registration. The client chooses it.',
)

const NODE = queryParameter('node', 'Returns only instances on this node. An id or a name.')

const VERSION = queryParameter(
  'version',
  'Version requirement, in the syntax of Elixir or npm. A bare version matches its whole major version. Default: any version.',
)

const FILTERS = [
  NODE,
  queryParameter('function', 'Returns only instances that offer this function, as name/arity.'),
  queryParameter('state', 'Returns only instances in this state. Default: ready.', {
    ...state,
    enum: [...(state.enum ?? []), 'any'],
  }),
  queryParameter('capability', 'Returns only instances whose capability of this name is ready.'),
  queryParameter(
    'metadata',
    'Returns only instances whose metadata has these values. JSON, such as {"region":"eu","tier":["gold","silver"]}.',
  ),
  queryParameter(
    'prerelease',
    'Whether a requirement without a pre-release also matches pre-releases. Default: exclude for an npm range other than *, and otherwise include.',
    oneOf('include', 'exclude'),
  ),
]

const STALE = [
  queryParameter(
    'stale',
    'What to return when no instance matches: nothing (fail-closed), or the instances that matched last (keep-last).',
    oneOf('fail-closed', 'keep-last'),
  ),
  queryParameter(
    'maxStaleMs',
    'With keep-last: how long an instance may be returned after it last matched, in ms.',
    {
      type: 'number',
      minimum: 1,
    },
  ),
]

const LOOKUP = [
  NAME,
  VERSION,
  ...FILTERS,
  queryParameter(
    'versions',
    'Which of the matching versions get calls. Default: all for the balances hash and owner without minShare, else highest.',
    oneOf('highest', 'all'),
  ),
  queryParameter(
    'minShare',
    'Share of the weight of the matching instances that the highest version needs to get all lookups. Default: 0, or 0.5 if safeRollouts is true.',
    { type: 'number', minimum: 0 },
  ),
  queryParameter('zone', 'Prefers instances in this zone.'),
  queryParameter(
    'minZoneInstances',
    'Number of instances that the zone must have before other zones are excluded. Default: 1.',
    { type: 'integer', minimum: 1 },
  ),
  queryParameter(
    'balance',
    'How to choose between several instances. Default: weighted.',
    oneOf(...BALANCES),
  ),
  queryParameter('key', 'With balance=hash or balance=owner: chooses the instance.'),
  ...STALE,
]

const REASON = queryParameter(
  'reason',
  'Returns only explanations with this reason.',
  oneOf(...EXPLAIN_REASONS),
)

const LAST_EVENT_ID = queryParameter(
  'lastEventId',
  'Continues after this event. The header Last-Event-ID does the same and has priority.',
)

const WITH_STATUS = queryParameter(
  'status',
  'Adds the event status every 1.5 s. It shows that the node still runs, and says whether it is frozen or isolated.',
  { type: 'boolean' },
)

const SELECTION = [
  queryParameter('service', 'Returns only instances of this service. Default: all services.'),
  VERSION,
  ...FILTERS,
]

const ETAG = {
  ETag: { description: 'Send it as If-None-Match to get 304 while nothing changes.', schema: text },
}

const discoveryResponses = (description: string, schema: Schema): Operation['responses'] => ({
  '200': { ...jsonResponse(description, schema), headers: ETAG },
  '304': { description: 'Nothing has changed.', headers: ETAG },
  '503': problemResponse('The node has not joined its cluster yet, or it is closed.'),
})

const UNKNOWN_REGISTRATION = problemResponse('No registration has this id, or its lease has expired.')

/** The OpenAPI document of the HTTP API. */
export const OPENAPI: OpenApi = {
  openapi: '3.1.1',
  info: {
    title: 'rollcall',
    version: LIBRARY_VERSION,
    summary: 'Services and nodes of a cluster, as one node sees them.',
    description:
      'Every response comes from the local replica of the node that answers. HEAD works wherever GET does. An unsupported method ' +
      'returns 405 with the header Allow. An unknown path returns 404. Both responses are problems.',
  },
  servers: [{ url: '.' }],
  paths: {
    '/v1/services': {
      get: readOperation(
        'services',
        'Lists all instances, in every state.',
        [queryParameter('name', 'Returns only instances of this service.'), NODE],
        {
          '200': jsonResponse(
            'Sorted by name, then by version, highest first.',
            object({
              node: object({ id: text, name: text }),
              degraded: flag,
              services: listOf(ref('Instance')),
            }),
          ),
        },
      ),
    },
    '/v1/services/{name}': {
      get: readOperation(
        'service',
        'Lists the ready instances of one service. With `state=any`: all.',
        [NAME, VERSION, queryParameter('zone', 'Returns only instances in this zone.'), ...FILTERS],
        {
          '200': jsonResponse(
            'Sorted by version, highest first. Empty when no instance matches.',
            object({ service: text, degraded: flag, instances: listOf(ref('Instance')) }),
          ),
        },
      ),
    },
    '/v1/lookup/{name}': {
      get: readOperation(
        'lookup',
        'Returns one instance to call. Repeated lookups spread the load.',
        LOOKUP,
        {
          '200': jsonResponse('An instance.', ref('Hit')),
          '404': {
            description: 'No instance matches. The code says why.',
            content: { 'application/problem+json': { schema: ref('Miss') } },
          },
        },
      ),
    },
    '/v1/explain/{name}': {
      get: readOperation(
        'explain',
        'Explains why a lookup does or does not return each instance.',
        [...LOOKUP, REASON],
        {
          '200': jsonResponse(
            'One explanation per instance.',
            object({ service: text, explanations: listOf(ref('Explanation')) }),
          ),
        },
      ),
    },
    ...journalPaths(LOOKUP),
    '/v1/nodes': {
      get: readOperation('nodes', 'Lists the known nodes.', [], {
        '200': jsonResponse('The node that answers comes first.', object({ nodes: listOf(ref('Node')) })),
      }),
    },
    '/v1/diagnostics': {
      get: readOperation('diagnostics', 'Returns internal counters and states of the node.', [], {
        '200': jsonResponse('Counters start at 0 when the node starts.', ref('Diagnostics')),
      }),
    },
    '/v1/cluster': { get: EXAMINE },
    '/v1/pubsubs': { get: PUBSUBS },
    '/v1/watch/{name}': {
      get: readOperation(
        'watch',
        'Streams the instances of a service: once at the start, then after every change.',
        [NAME, VERSION, ...FILTERS, ...STALE, LAST_EVENT_ID],
        {
          '200': streamResponse(
            'Events named snapshot, each with a Snapshot as data. The first event is named reset when the stream cannot continue ' +
              'after the last event id.',
          ),
        },
      ),
    },
    '/v1/events': {
      get: readOperation('events', 'Streams the events of the cluster.', [WITH_STATUS, LAST_EVENT_ID], {
        '200': streamResponse(
          'Events such as service_up and node_down, each with its payload as data. A new client first receives begin. The event ' +
            'reset means that events are missing: read all data again.',
        ),
      }),
    },
    '/v1/registrations': {
      get: readOperation('registrations', 'Lists the registrations made over HTTP.', [], {
        '200': jsonResponse(
          'Sorted by creation, oldest first.',
          object({ registrations: listOf(ref('Registration')) }),
        ),
      }),
    },
    '/v1/registrations/{id}': {
      get: readOperation('registration', 'Returns one registration.', [ID], {
        '200': jsonResponse('The registration.', ref('Registration')),
        '404': UNKNOWN_REGISTRATION,
      }),
      put: writeOperation(
        'register',
        'Registers a service until its lease expires. On an existing registration, replaces all fields and renews the lease.',
        [ID],
        { required: true, schema: 'RegistrationBody' },
        {
          '200': jsonResponse('The registration existed and is now replaced.', ref('Registration')),
          '201': jsonResponse('The registration is new.', ref('Registration')),
          '409': problemResponse('The id belongs to a service with another name or version.'),
        },
      ),
      delete: writeOperation('unregister', 'Ends a registration.', [ID], undefined, {
        '204': { description: 'The registration has ended.' },
        '404': UNKNOWN_REGISTRATION,
      }),
    },
    '/v1/registrations/{id}/renew': {
      post: writeOperation(
        'renew',
        'Renews the lease. Can also change the state of the service.',
        [ID],
        { required: false, schema: 'RenewalBody' },
        {
          '200': jsonResponse('The lease is renewed.', ref('Registration')),
          '404': UNKNOWN_REGISTRATION,
        },
      ),
    },
    '/v1/registrations/{id}/drain': {
      post: writeOperation(
        'drain',
        'Sets the service to draining, so that lookups no longer return it. Ends the registration after graceMs.',
        [ID],
        { required: false, schema: 'DrainBody' },
        {
          '202': jsonResponse('The service is draining.', ref('Registration')),
          '404': UNKNOWN_REGISTRATION,
        },
      ),
    },
    ...LEVER_PATHS,
    '/v1/sd/prometheus': {
      get: readOperation(
        'prometheus',
        'Lists the ready instances for the HTTP service discovery of Prometheus.',
        SELECTION,
        discoveryResponses('One target group for each instance with an address.', listOf(ref('TargetGroup'))),
      ),
    },
    '/v1/sd/traefik': {
      get: readOperation(
        'traefik',
        'Lists the ready instances for the HTTP provider of Traefik.',
        [
          ...SELECTION,
          queryParameter('domain', 'Adds a router for the host <service>.<domain> to each service.'),
          queryParameter(
            'keep',
            'Names with commas between them. These services are listed even if the node does not know them.',
          ),
        ],
        discoveryResponses('A dynamic configuration of Traefik.', { type: 'object' }),
      ),
    },
    '/v3/discovery:endpoints': {
      post: withBody(
        readOperation(
          'envoy',
          'Lists the ready instances for the endpoint discovery (EDS) of Envoy.',
          [],
          discoveryResponses(
            'A DiscoveryResponse with one ClusterLoadAssignment for each name.',
            object({ version_info: text, type_url: text, resources: listOf({ type: 'object' }) }),
          ),
        ),
        { required: true, schema: 'DiscoveryRequest' },
      ),
    },
    '/metrics': {
      get: readOperation('metrics', 'Returns metrics for Prometheus. Needs the option metrics.', [], {
        '200': {
          description: 'Metrics in the text format of Prometheus, or as OpenMetrics.',
          content: {
            'text/plain; version=0.0.4; charset=utf-8': { schema: text },
            'application/openmetrics-text; version=1.0.0; charset=utf-8': { schema: text },
          },
        },
        '404': problemResponse('The option metrics is not set.'),
        '500': problemResponse('A metric of the program cannot be read.'),
        '501': problemResponse('The process has no package prom-client.'),
      }),
    },
    '/healthz': {
      get: openOperation('health', 'Liveness: whether the process responds and its registry is open.', {
        '200': jsonResponse('The registry is open.', object({ status: { const: 'ok' } })),
        '503': jsonResponse('The registry is closed or closing.', object({ status: { const: 'closed' } })),
      }),
    },
    '/readyz': {
      get: openOperation('readiness', 'Readiness: whether the node knows enough to answer lookups.', {
        '200': jsonResponse('The node is ready.', object({ status: { const: 'ready' } })),
        '503': jsonResponse(
          'The node is closed, has not met another node yet, or has lost contact with most nodes.',
          object({ status: { const: 'unready' }, why: oneOf('closed', 'joining', 'isolated') }),
        ),
      }),
    },
    '/openapi.json': {
      get: openOperation('openapi', 'Returns this document.', {
        '200': jsonResponse('An OpenAPI 3.1 document.', { type: 'object' }),
        ...COMMON_ERRORS,
      }),
    },
  },
  components: {
    schemas: SCHEMAS,
    securitySchemes: { bearer: { type: 'http', scheme: 'bearer' } },
  },
}
