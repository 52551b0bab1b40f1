import type { IncomingMessage, ServerResponse } from 'node:http'
import { inspect } from 'node:util'
import { hidePasswords } from '../base/passwords.ts'
import { isError } from '../base/realms.ts'
import { hasMethods, isRecord, printValue } from '../base/validation.ts'

export type Handler = (request: IncomingMessage, response: ServerResponse) => unknown

export type ErrorListener = (error: unknown, request: IncomingMessage) => unknown

/** Returns a promise while the handler, or the listener for its error, is still running. It never rejects. */
export type GuardedHandler = (request: IncomingMessage, response: ServerResponse) => Promise<void> | undefined

const ADAPT =
  'It must answer through its second argument. Adapt a handler in the style of fetch, such as app.fetch of Hono, with getRequestListener of @hono/node-server'

const HEADER_METHODS = ['writeHead', 'setHeader', 'setHeaders', 'appendHeader', 'removeHeader'] as const
const MAX_CAUSES = 5
/** An object that is no error may be a request or a response, with secrets in its other fields and even in their names. */
const SHOWN = ['code', 'status', 'statusCode', 'message', 'error', 'error_description']
const FLAT = { depth: 0, breakLength: Infinity, compact: true }
const MAX_LENGTH = 1_000

/** Returns a listener in which an error of the handler costs only its own request. */
export function guardedHandler(
  handler: Handler,
  service: string,
  log: (text: string, error?: unknown) => void,
  listener: ErrorListener | undefined,
): GuardedHandler {
  const who = `the handler of ${JSON.stringify(service)}`
  let hasExplained = false
  return (request, response) => {
    // A router may change them.
    const { method = '', url = '' } = request
    const report = (culprit: string, error: unknown): void =>
      // The query may have secrets.
      log(`${culprit} failed at ${method} ${JSON.stringify(url.split('?', 1)[0])}: ${describe(error)}`, error)
    const onError = async (error: unknown): Promise<void> => {
      fail(response)
      report(who, error)
      try {
        await listener?.(error, request)
      } catch (own) {
        report(`onError of ${JSON.stringify(service)}`, own)
      }
    }
    const onResult = (result: unknown): void => {
      if (response.headersSent || !isMeantAsAnswer(result, handler)) return
      fail(response)
      if (!hasExplained) log(`${who} returned a Response, so its callers get 500. ${ADAPT}`)
      hasExplained = true
    }
    try {
      const result = handler(request, response)
      if (hasMethods(result, ['then'])) return Promise.resolve(result).then(onResult, onError)
      onResult(result)
    } catch (error) {
      return onError(error)
    }
    return undefined
  }
}

/** Answers 500 without details. A response that has begun is cut, so that the caller does not take it for complete. */
function fail(response: ServerResponse): void {
  if (response.writableEnded) return
  if (response.headersSent) {
    response.destroy()
    return
  }
  // They describe the answer that was not sent. Only `Connection` is about the connection. Without it, Node could not announce a close.
  for (const name of response.getHeaderNames()) if (name !== 'connection') response.removeHeader(name)
  try {
    response.writeHead(500, 'Internal Server Error', { 'Content-Length': 0 }).end()
  } catch {
    // Middleware can hook into `writeHead`.
    response.destroy()
  }
  // A callback of the handler may still answer. Node would throw there, and so end the process.
  for (const method of HEADER_METHODS) Reflect.set(response, method, () => response)
  response.on('error', () => undefined)
}

/** A request listener may return the result of a `fetch` of its own, and answer later. That result has a URL, or is being read. */
function isMeantAsAnswer(result: unknown, handler: Handler): boolean {
  if (!isRecord(result) || Reflect.get(result, Symbol.toStringTag) !== 'Response') return false
  const { url, bodyUsed, body } = result as unknown as Response
  return (url === '' || handler.length === 1) && !bodyUsed && body?.locked !== true
}

/** The message may quote the request, so it stays on one line. The frames of the stack follow it, and then its causes. */
function describe(error: unknown, depth = 0): string {
  try {
    const causes = causesOf(error, depth).map((each) => `\n  caused by ${describe(each, depth + 1)}`)
    return (isError(error) ? traceOf(error) : oneLine(gistOf(error)).slice(0, MAX_LENGTH)) + causes.join('')
  } catch {
    // A getter or a proxy can throw.
    return 'an object that cannot be read'
  }
}

function traceOf(error: Error): string {
  const [name, message, stack] = [error.name, error.message, error.stack].map(textOf) as [
    string,
    string,
    string,
  ]
  const at = stack.indexOf(message)
  const frames = at < 0 ? [] : (stack.slice(at + message.length).match(/\n +at .*/g) ?? [])
  const code = fieldOf(error, 'code')
  // A message that is one URL may have a space in its password. Within the whole line, that password would not be found.
  return (
    oneLine(`${name}: ${hidePasswords(message)}${code === undefined ? '' : ` (${textOf(code)})`}`) +
    frames.join('')
  )
}

function causesOf(value: unknown, depth: number): unknown[] {
  if (typeof value !== 'object' || value === null || depth >= MAX_CAUSES) return []
  // An `AggregateError` has several. They are listed only near the top, because they may form a circle.
  const list = Array.isArray(value) ? value : fieldOf(value, 'errors')
  const parts: unknown[] = depth < 2 ? [list].flat().slice(0, MAX_CAUSES) : []
  const cause = fieldOf(value, 'cause')
  return isError(value)
    ? [cause, ...parts].filter((each) => each !== undefined)
    : [cause ?? fieldOf(value, 'error'), ...parts].filter(isError)
}

/** It runs no getter, so that one which throws does not hide the rest of an error. */
const fieldOf = (object: object, field: string): unknown =>
  Object.getOwnPropertyDescriptor(object, field)?.value

function gistOf(value: unknown): string {
  if (Object(value) !== value) return inspect(value, FLAT)
  const shown = SHOWN.map((field): [string, unknown] => [field, Reflect.get(value as object, field)]).filter(
    ([, each]) => typeof each === 'string' || typeof each === 'number',
  )
  return shown.length > 0 ? inspect(Object.fromEntries(shown), FLAT) : 'an object that is no Error'
}

const oneLine = (text: string): string => text.replaceAll(/\p{Cc}+/gu, ' ')

/** A program can set the fields of an error to anything. */
const textOf = (value: unknown): string => (typeof value === 'string' ? value : printValue(value))
