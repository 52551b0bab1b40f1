import { request as requestHttp } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { request as requestHttps } from 'node:https'
import { createParser } from 'eventsource-parser'
import type { EventSourceMessage } from 'eventsource-parser'
import type { QuestionName } from '../../questions/questions.ts'
import { RollcallError } from '../../base/errors.ts'
import type { RollcallErrorCode } from '../../base/errors.ts'
import { isRecord } from '../../base/validation.ts'
import type { RemoteNode } from './remote-node.ts'
import { routeOf } from './routes.ts'
import type { Args, Route, RouteRequest } from './routes.ts'

/** The longest response or event, in UTF-16 units. 100,000 instances need about a fifth of it. */
const MAX_LENGTH = 256 * 1024 * 1024
/** A stream can be silent for any time. After this silence, TCP checks whether the other host is still there. */
const KEEP_ALIVE_MS = 5_000

/**
 * Runs one command over the HTTP API of a node, and yields the values that `call` yields for a console. Ends when the
 * command is done or `signal` aborts. It follows no redirect, so the token goes to no other server.
 *
 * `events` gets only the events of `/v1/events`, and they are printed with the time of this machine. The event `reset` says
 * that some were missed.
 *
 * Throws `ROLLCALL_URL_NO_ROUTE`, `ROLLCALL_URL_UNREACHABLE`, `ROLLCALL_URL_TIMEOUT`, `ROLLCALL_URL_PROTOCOL`,
 * `ROLLCALL_URL_ENDED`, and every error that the node answers.
 */
export async function* callUrl(
  node: RemoteNode,
  command: QuestionName,
  args: Args,
  signal?: AbortSignal,
): AsyncGenerator<unknown, undefined> {
  const route = routeOf(command)
  let response: IncomingMessage | undefined
  try {
    response = await send(node, route.request(args), signal)
    yield* readValues(node, route, response)
  } catch (cause) {
    if (signal?.aborted === true) return
    if (cause instanceof RollcallError) throw cause
    if (response !== undefined) throw endedError(node)
    // The error of a host with several addresses has no message.
    const { message, code } = cause as NodeJS.ErrnoException
    throw new RollcallError('ROLLCALL_URL_UNREACHABLE', `Cannot reach ${node.url}: ${message || code}`, {
      cause,
    })
  } finally {
    response?.destroy()
  }
}

function send(node: RemoteNode, asked: RouteRequest, signal?: AbortSignal): Promise<IncomingMessage> {
  const { method = 'GET', path, query = {}, body } = asked
  const url = new URL(node.url)
  const token = method === 'GET' ? node.readToken : node.adminToken
  const given = Object.entries(query).filter(([, value]) => value !== undefined)
  const search = new URLSearchParams(given.map(([name, value]): [string, string] => [name, String(value)]))
  return new Promise((resolve, reject) => {
    let response: IncomingMessage | undefined
    const request = (url.protocol === 'https:' ? requestHttps : requestHttp)(url, {
      method,
      // A URL would resolve the names `.` and `..`.
      path: `${url.pathname.replace(/\/$/, '')}${path}${given.length > 0 ? '?' : ''}${search.toString()}`,
      headers: {
        ...(token !== undefined && { Authorization: `Bearer ${token}` }),
        ...(body !== undefined && { 'Content-Type': 'application/json' }),
      },
      agent: false,
      timeout: node.timeoutMs,
      signal,
    })
    request.on('response', (received) => resolve((response = received)))
    request.on('error', reject)
    request.on('timeout', () => {
      if (response !== undefined && response.listenerCount('timeout') > 0) return
      const message = `${node.url} did not answer within ${node.timeoutMs} ms`
      ;(response ?? request).destroy(new RollcallError('ROLLCALL_URL_TIMEOUT', message))
    })
    request.end(body === undefined ? undefined : JSON.stringify(body))
  })
}

async function* readValues(node: RemoteNode, route: Route, response: IncomingMessage): AsyncGenerator {
  const { statusCode = 0, headers } = response
  const type = headers['content-type']?.split(';')[0]
  response.setEncoding('utf8')
  if (type === 'application/problem+json') {
    yield readProblem(node, route, parse(node, await readText(response)))
  } else if (statusCode >= 300 || type !== (route.type ?? 'application/json')) {
    throw protocolError(node, `status ${statusCode} with the type ${type ?? 'none'}`)
  } else if (type === 'text/event-stream') {
    yield* readEvents(node, route, response)
  } else if (type === 'text/plain') {
    yield await readText(response)
  } else {
    const body = parse(node, await readText(response))
    const values = route.list === undefined ? [body] : body[route.list]
    if (!Array.isArray(values)) throw protocolError(node, `JSON without the list ${route.list}`)
    yield* values
  }
}

function readProblem(node: RemoteNode, route: Route, problem: Args): unknown {
  const { code, detail } = problem
  if (typeof code !== 'string' || typeof detail !== 'string') throw protocolError(node, 'an unknown problem')
  const value = route.valueOfProblem?.(problem)
  if (value !== undefined) return value
  if (!/^ROLLCALL_[A-Z_]+$/.test(code)) throw protocolError(node, 'an unknown problem')
  // A later version may have more codes.
  throw new RollcallError(code as RollcallErrorCode, detail)
}

async function* readEvents(node: RemoteNode, route: Route, response: IncomingMessage): AsyncGenerator {
  response.socket.setKeepAlive(true, KEEP_ALIVE_MS)
  askWhenSilent(node, response)
  const events: EventSourceMessage[] = []
  const parser = createParser({ onEvent: (event) => events.push(event) })
  let length = 0
  for await (const chunk of response as AsyncIterable<string>) {
    length = chunk.includes('\n\n') ? 0 : checkLength(length + chunk.length)
    parser.feed(chunk)
    for (const { event = '', data } of events.splice(0)) {
      const parsed = parse(node, data)
      const value = route.valueOfEvent === undefined ? parsed : route.valueOfEvent(event, parsed)
      if (value !== undefined) yield value
    }
  }
  throw endedError(node)
}

/** Ends a silent stream if its process answers no other request either. TCP does not notice a process that hangs. */
function askWhenSilent(node: RemoteNode, stream: IncomingMessage): void {
  const closed = new AbortController()
  stream.once('close', () => closed.abort())
  const ask = async (): Promise<void> => {
    try {
      const answer = await send(node, routeOf('nodes').request({}), closed.signal)
      answer.destroy()
    } catch (error) {
      if (error instanceof RollcallError) stream.destroy(error)
    }
    if (!stream.destroyed) stream.setTimeout(node.timeoutMs)
  }
  stream.on('timeout', () => void ask())
}

async function readText(response: IncomingMessage): Promise<string> {
  let text = ''
  for await (const chunk of response as AsyncIterable<string>) checkLength((text += chunk).length)
  return text
}

function checkLength(length: number): number {
  if (length <= MAX_LENGTH) return length
  throw new RollcallError('ROLLCALL_LIMIT_EXCEEDED', `The response is longer than ${MAX_LENGTH} characters`)
}

function parse(node: RemoteNode, text: string): Args {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    throw protocolError(node, 'invalid JSON')
  }
  if (!isRecord(value)) throw protocolError(node, 'JSON that is not an object')
  return value
}

const protocolError = ({ url }: RemoteNode, answer: string): RollcallError =>
  new RollcallError('ROLLCALL_URL_PROTOCOL', `${url} is not the HTTP API of rollcall: it answered ${answer}`)

const endedError = ({ url }: RemoteNode): RollcallError =>
  new RollcallError('ROLLCALL_URL_ENDED', `The node at ${url} ended, or the connection broke`)
