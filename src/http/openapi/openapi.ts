import { ref, text } from '../../base/json-schema.ts'
import { LIBRARY_VERSION } from '../../base/version.ts'
import { problem, ROUTES, type RouteSpec } from './route-table.ts'
import { BODIES } from './bodies.ts'
import { SHAPES } from './generated/schemas.ts'
import type { OpenApi, Operation, Parameter } from './types.ts'

/** Errors of every operation, except the health checks. */
const COMMON_ERRORS = {
  400: problem('The query, the path or the body is invalid. The detail names the value and the rule.'),
  403: problem('The Host header is not accepted, or the options or the token do not allow the operation.'),
  429: {
    ...problem('Too many requests from this address.'),
    headers: { 'Retry-After': { description: 'Seconds to wait.', schema: text } },
  },
  500: problem('Internal error of rollcall.'),
  503: problem('The node is closed or closing, or a limit is reached.'),
}

const TOKEN_ERRORS = {
  401: {
    ...problem('The bearer token is missing or wrong.'),
    headers: { 'WWW-Authenticate': { description: 'The scheme: Bearer.', schema: text } },
  },
}

const BODY_ERRORS = {
  413: problem('The body is too long.'),
  415: problem('The body is not JSON in UTF-8, or it is compressed.'),
}

/** A read needs no token if the API lets everyone read. */
const SECURITY = { open: [], read: [{}, { bearer: [] }], write: [{ bearer: [] }], admin: [{ bearer: [] }] }

export const parametersOf = ({
  line,
  parameters = {},
}: Pick<RouteSpec, 'line' | 'parameters'>): Parameter[] =>
  Object.entries(parameters).flatMap(([key, { inUrl: name = key, text: description, schema = text }]) => {
    const place = line.includes(`{${name}}`)
      ? ({ in: 'path', required: true } as const)
      : ({ in: 'query' } as const)
    return description === undefined ? [] : { name, ...place, description, schema }
  })

function operationOf(operationId: string, spec: RouteSpec): Operation {
  const { summary, access, body, responses, isUnconditional } = spec
  const isOpen = access === 'open'
  return {
    operationId,
    summary,
    security: SECURITY[access],
    ...(!isOpen && { parameters: parametersOf(spec) }),
    ...(body && {
      requestBody: { required: body[1], content: { 'application/json': { schema: ref(body[0]) } } },
    }),
    responses: {
      ...(isUnconditional !== true && COMMON_ERRORS),
      ...(!isOpen && TOKEN_ERRORS),
      ...(body && BODY_ERRORS),
      ...responses,
    },
  }
}

const paths: Record<string, Record<string, Operation>> = {}
for (const [id, spec] of Object.entries(ROUTES)) {
  const [method = '', path = ''] = spec.line.split(' ')
  paths[path] = { ...paths[path], [method.toLowerCase()]: operationOf(id, spec) }
}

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
  paths,
  components: {
    schemas: { ...SHAPES, ...BODIES },
    securitySchemes: { bearer: { type: 'http', scheme: 'bearer' } },
  },
}
