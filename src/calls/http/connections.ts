import type { Socket } from 'node:net'
import type { buildConnector, Dispatcher, Pool } from 'undici'
import { setImmediate } from '../../base/timers.ts'
import { currentContext, outsideRequests, type Context } from '../../base/context.ts'
import { Http2Request } from './http2.ts'
import { undici } from './undici-api.ts'

/**
 * As a `servername`: the certificate must fit the address of the instance, whatever the `Host` header says. undici has no such
 * value for an IP address, so `connect` gets this name and removes it.
 */
export const NAME_OF_ADDRESS = 'address.invalid'

/** Errors which say that the other side has closed the connection. */
const CLOSED: readonly unknown[] = ['UND_ERR_SOCKET', 'ECONNRESET', 'ECONNABORTED', 'EPIPE']

/**
 * How an instance ended a request without a response:
 * - `idle`: it closed a connection on which it had sent something, as any server may when it sees no request
 * - `abrupt`: the same over HTTP/2 without GOAWAY, with which a server announces that. Or the connection had no room for it
 * - `refused`: HTTP/2 says that it has not processed the request (RFC 9113, section 8.7)
 */
export type Close = 'idle' | 'abrupt' | 'refused'

const closes = new WeakMap<Error, Close>()

/** Undefined for any other error. */
export const closeOf = (error: Error): Close | undefined => closes.get(error)

/** Connections to one instance. */
export interface Connections {
  /** False: the request is taken, but a further one would have to wait. */
  dispatch(request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean
  /** Closes them after their requests. */
  close(): void
  /** Call it in `onRequestStart`. Returns undefined unless the connections use HTTP/2. */
  readonly followHttp2?: (() => Http2Request | undefined) | undefined
}

export interface PoolEvents {
  /** After `dispatch` has returned false, there is room again. */
  readonly drained: () => void
  /** It has no connection and no request, or later requests need other connections. */
  readonly unused: () => void
}

export interface SimulatedEvents extends PoolEvents {
  readonly closedWhenUsed: typeof closedWhenUsed
}

/** Stands in for `openPool` if the instance is a handler of a test. It may come from another copy of the package. */
export type OpenSimulated = (options: Pool.Options, events: SimulatedEvents) => Connections

/** The instance has closed a connection on which it had sent something. */
export const closedWhenUsed = (error: Error): void => void closes.set(error, 'idle')

/** Opens a pool of undici whose sockets are watched. Throws for invalid options. */
export function openPool(
  origin: string,
  options: Pool.Options,
  { drained, unused }: PoolEvents,
): Connections {
  let usesHttp2 = false
  const factory: Pool.Options['factory'] = (url, given) => {
    const { connect } = given as { readonly connect: buildConnector.connector }
    const watching: buildConnector.connector = (to, connected) => {
      const writer = [currentContext()]
      outsideRequests(() =>
        connect(to.servername === NAME_OF_ADDRESS ? { ...to, servername: '' } : to, (...result) => {
          if (result[0] === null) usesHttp2 = watch(result[1], writer) || usesHttp2
          else explainRefusal(result[0])
          connected(...result)
        }),
      )
    }
    const all = { ...given, connect: watching }
    return options.factory?.(url, all) ?? new (undici().Client)(url, all)
  }
  const pool = new (undici().Pool)(origin, { ...options, factory })
  const checkUse = (): void => {
    if (pool.stats.connected + pool.stats.size === 0) unused()
  }
  pool.on('drain', drained).on('disconnect', checkUse).on('connectionError', checkUse)
  return {
    dispatch: (request, handler) => pool.dispatch(request, handler),
    close: () => pool.close(() => undefined),
    followHttp2: () => (usesHttp2 ? new Http2Request(unused) : undefined),
  }
}

/** OpenSSL's own message names no protocol. */
function explainRefusal(error: NodeJS.ErrnoException): void {
  if (error.code === 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL')
    error.message = 'the server refuses HTTP/1.1. If it speaks only HTTP/2, set pool: { allowH2: true }'
}

/**
 * Returns whether the socket uses HTTP/2.
 *
 * @param writer - has the context of the call that opened it, until its first write. A mock of sockets finds the caller by that.
 */
function watch(socket: Socket & { readonly alpnProtocol?: unknown }, writer: Context[]): boolean {
  const isHttp2 = socket.alpnProtocol === 'h2'
  socket.on('error', (error: NodeJS.ErrnoException) => {
    if (CLOSED.includes(error.code) && socket.bytesRead > 0) closes.set(error, isHttp2 ? 'abrupt' : 'idle')
  })
  // HTTP/2 does not write through the methods below, so they would never release the context of the call.
  if (isHttp2) writer.pop()
  for (const method of ['_write', '_writev'] as const) {
    const write = socket[method]?.bind(socket) as ((...args: unknown[]) => void) | undefined
    if (write === undefined) continue
    socket[method] = (...args: unknown[]): void => {
      args.push(afterReading(args.pop() as WriteCallback))
      const context = writer.pop()
      if (context === undefined) write(...args)
      else context.runInAsyncScope(write, undefined, ...args)
    }
  }
  return isHttp2
}

type WriteCallback = (error?: Error | null) => void

/**
 * A server may answer an upload early, and close. The next write then fails, and Node destroys the socket with the answer
 * unread. So the error of a write waits until the event loop has polled the socket once.
 */
const afterReading =
  (done: WriteCallback): WriteCallback =>
  (error) => {
    if (error) setImmediate(() => setImmediate(() => done(error)))
    else done()
  }
