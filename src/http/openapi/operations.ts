import { ref, text } from './schemas.ts'
import type { Operation, Parameter, Response, Schema } from './types.ts'

export const jsonResponse = (description: string, schema: Schema): Response => ({
  description,
  content: { 'application/json': { schema } },
})

/** Server-sent events. */
export const streamResponse = (description: string): Response => ({
  description,
  content: { 'text/event-stream': { schema: text } },
})

/** A problem (RFC 9457). */
export const problemResponse = (description: string, headers?: Response['headers']): Response => ({
  description,
  ...(headers && { headers }),
  content: { 'application/problem+json': { schema: ref('Problem') } },
})

/** An optional query parameter. */
export const queryParameter = (name: string, description: string, schema: Schema = text): Parameter => ({
  name,
  in: 'query',
  description,
  schema,
})

export const pathParameter = (name: string, schema: Schema, description: string): Parameter => ({
  name,
  in: 'path',
  required: true,
  description,
  schema,
})

/** Errors of every operation, except the health checks. */
export const COMMON_ERRORS = {
  '400': problemResponse(
    'The query, the path or the body is invalid. The detail names the value and the rule.',
  ),
  '403': problemResponse(
    'The Host header is not accepted, or the options or the token do not allow the operation.',
  ),
  '429': problemResponse('Too many requests from this address.', {
    'Retry-After': { description: 'Seconds to wait.', schema: text },
  }),
  '500': problemResponse('Internal error of rollcall.'),
  '503': problemResponse('The node is closed or closing, or a limit is reached.'),
} as const

/** Errors of operations that may need a token. */
const TOKEN_ERRORS = {
  ...COMMON_ERRORS,
  '401': problemResponse('The bearer token is missing or wrong.', {
    'WWW-Authenticate': { description: 'The scheme: Bearer.', schema: text },
  }),
} as const

const TOKEN_REQUIRED = [{ bearer: [] }]
const TOKEN_OPTIONAL = [{}, { bearer: [] }]

/** An operation that needs a token, unless the API lets everyone read. */
export const readOperation = (
  operationId: string,
  summary: string,
  parameters: readonly Parameter[],
  responses: Operation['responses'],
): Operation => ({
  operationId,
  summary,
  security: TOKEN_OPTIONAL,
  parameters,
  responses: { ...responses, ...TOKEN_ERRORS },
})

/** The JSON body of a request. */
interface Body {
  readonly required: boolean
  /** The name of a component schema. */
  readonly schema: string
}

/** Adds a body and its errors to an operation. */
export const withBody = (operation: Operation, { required, schema }: Body): Operation => ({
  ...operation,
  requestBody: { required, content: { 'application/json': { schema: ref(schema) } } },
  responses: {
    ...operation.responses,
    '413': problemResponse('The body is too long.'),
    '415': problemResponse('The body is not JSON in UTF-8, or it is compressed.'),
  },
})

/** An operation that needs the token for writes. Without `body`, it has none. */
export function writeOperation(
  operationId: string,
  summary: string,
  parameters: readonly Parameter[],
  body: Body | undefined,
  responses: Operation['responses'],
): Operation {
  const operation = {
    ...readOperation(operationId, summary, parameters, responses),
    security: TOKEN_REQUIRED,
  }
  return body === undefined ? operation : withBody(operation, body)
}

/** An operation that never needs a token. */
export const openOperation = (
  operationId: string,
  summary: string,
  responses: Operation['responses'],
): Operation => ({
  operationId,
  summary,
  security: [],
  responses,
})
