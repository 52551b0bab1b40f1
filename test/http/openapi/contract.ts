import { Ajv2020 } from 'ajv/dist/2020.js'
import type { ValidateFunction } from 'ajv/dist/2020.js'
import { expect } from 'vitest'
import { OPENAPI } from '../../../src/http/openapi/openapi.ts'
import type { Operation, Response } from '../../../src/http/openapi/types.ts'

/** A response as the client receives it. */
export interface ReceivedResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly text: string
}

interface DocumentedOperation {
  /** The path in the document: `/v1/services/{name}`. */
  readonly path: string
  readonly operation: Operation | undefined
}

/** The document with `additionalProperties: false` everywhere. So an undocumented field in a response is an error. */
const closed = close(structuredClone(OPENAPI)) as object

const ajv = new Ajv2020({ strict: false, allErrors: true, schemas: { openapi: closed } })
const validators = new Map<string, ValidateFunction>()

function close(schema: unknown): unknown {
  if (typeof schema !== 'object' || schema === null) return schema
  for (const inner of Object.values(schema)) close(inner)
  const isRecord = 'type' in schema && schema.type === 'object' && 'properties' in schema
  if (isRecord && !('additionalProperties' in schema)) Object.assign(schema, { additionalProperties: false })
  return schema
}

/** Responses checked so far, such as `GET /v1/nodes 200`. */
export const seenResponses = new Set<string>()

/** All responses of the document, in the same form. */
export const documentedResponses = (): string[] =>
  Object.entries(OPENAPI.paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, { responses }]) =>
      Object.keys(responses).map((status) => `${method.toUpperCase()} ${path} ${status}`),
    ),
  )

/** Throws when the value does not match a schema of the document. */
export function checkSchema(name: string, value: unknown): void {
  expect(schemaErrors(`#/components/schemas/${name}`, value), name).toEqual([])
}

/**
 * Throws when the response differs from the document. Also throws when the server has accepted a body that the document
 * forbids.
 */
export function checkContract(
  method: string,
  target: string,
  body: string,
  received: ReceivedResponse,
): void {
  const { path, operation } = findOperation(method, target)
  const { status } = received
  const what = `${method} ${target} ${status}`
  checkHeaders(what, method, received)
  if (operation === undefined) {
    const known = OPENAPI.paths[path] !== undefined
    if (status !== 403 && status !== 429) expect(status, what).toBe(known ? 405 : 404)
    if (method !== 'HEAD') expect(checkBody('#/components/schemas/Problem', received), what).toEqual([])
    return
  }
  seenResponses.add(`${method === 'HEAD' ? 'GET' : method} ${path} ${status}`)
  const response: Response | undefined = operation.responses[status]
  expect(response, `${what} is not documented: ${received.text}`).toBeDefined()
  const [type] = Object.keys(response?.content ?? {})
  expect(received.headers['content-type'], what).toBe(type)
  if (type === undefined || method === 'HEAD') expect(received.text, what).toBe('')
  else {
    const steps = [
      'paths',
      path,
      method.toLowerCase(),
      'responses',
      String(status),
      'content',
      type,
      'schema',
    ]
    expect(checkBody(`#/${steps.map(escape).join('/')}`, received), `${what}: ${received.text}`).toEqual([])
  }
  const [requestBody] = Object.values(operation.requestBody?.content ?? {})
  if (requestBody !== undefined && body !== '' && status < 300) {
    checkSchema(String(requestBody.schema.$ref?.split('/').at(-1)), JSON.parse(body))
  }
  for (const name of Object.keys(response?.headers ?? {})) {
    expect(received.headers[name.toLowerCase()], `${what}: ${name}`).toBeDefined()
  }
}

/** Checks the headers that all responses have. */
function checkHeaders(what: string, method: string, { status, headers, text }: ReceivedResponse): void {
  expect(headers, what).toMatchObject({
    'cache-control': expect.stringMatching(/^no-store\b/) as string,
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'no-referrer',
  })
  const cors = Object.keys(headers).filter((name) => name.startsWith('access-control-'))
  expect(cors, what).toEqual([])
  if (status === 204 || status === 304 || headers['content-type'] === 'text/event-stream')
    expect(headers['content-length'], what).toBeUndefined()
  else if (method !== 'HEAD') expect(headers['content-length'], what).toBe(String(Buffer.byteLength(text)))
  expect(text, what).not.toMatch(/\n\s+at |node_modules|\/src\/|<html/i)
}

export const isJson = (headers: ReceivedResponse['headers']): boolean =>
  headers['content-type']?.endsWith('json') === true

/** Errors of a body. */
function checkBody(pointer: string, { text, status, headers }: ReceivedResponse): unknown[] {
  if (!isJson(headers)) return schemaErrors(pointer, text)
  const body = JSON.parse(text) as { readonly status?: unknown }
  if (typeof body.status === 'number') expect(body.status).toBe(status)
  return schemaErrors(pointer, body)
}

function schemaErrors(pointer: string, value: unknown): unknown[] {
  const validate = validators.get(pointer) ?? ajv.compile({ $ref: `openapi${pointer}` })
  validators.set(pointer, validate)
  validate(value)
  return validate.errors ?? []
}

const escape = (step: string): string => encodeURIComponent(step.replaceAll('~', '~0').replaceAll('/', '~1'))

function findOperation(method: string, target: string): DocumentedOperation {
  const [requested = ''] = target.replace(/^http:\/\/[^/]*/, '').split('?')
  const path = Object.keys(OPENAPI.paths).find((known) => patternOf(known).test(requested)) ?? requested
  const name = (method === 'HEAD' ? 'get' : method.toLowerCase()) as 'get'
  return { path, operation: OPENAPI.paths[path]?.[name] }
}

const patternOf = (path: string): RegExp =>
  new RegExp(`^${path.replaceAll('.', '\\.').replaceAll(/\{\w+\}/g, '[^/]+')}$`)
