import type { Socket } from 'node:net'
import { Client, errors, type buildConnector, type Dispatcher, type Pool } from 'undici'
import { setImmediate } from '../base/timers.ts'
import { outsideRequests, type Context } from '../base/context.ts'

/**
 * As a `servername`: the certificate must fit the address of the instance, whatever the `Host` header says. undici has no such
 * value for an IP address, so `connect` gets this name and removes it.
 */
export const NAME_OF_ADDRESS = 'address.invalid'

/** Errors which say that the other side has closed the connection. */
const CLOSED: readonly unknown[] = ['UND_ERR_SOCKET', 'ECONNRESET', 'ECONNABORTED', 'EPIPE']

/**
 * How an instance closed a connection on which it had sent something:
 * - `idle`: as any server may when it sees no request
 * - `abrupt`: over HTTP/2 without GOAWAY, with which a server announces that
 */
export type Close = 'idle' | 'abrupt'

const closes = new WeakMap<Error, Close>()

/** Undefined for any other error. */
export function closeOf(error: Error): Close | undefined {
  // undici 7 fails the request before the socket has the error. undici 8 sends it again by itself.
  const isGoAway =
    error instanceof errors.SocketError && error.message.endsWith('"GOAWAY" frame received with code 0')
  return isGoAway ? 'idle' : closes.get(error)
}

/** A request that may have to wait in its pool for a free connection. */
export interface Queued {
  /** It starts in this context, also after the wait. Tracers take the parent of its span from there. */
  readonly context: Context
  /** Called when a connection is free for it. Returns false if it is no longer wanted. */
  readonly takeTurn: () => boolean
}

const queuedRequests = new WeakMap<object, Queued>()

/** Returns the request to give to the pool. */
export function asQueued<Request extends object>(request: Request, queued: Queued): Request {
  const copy = { ...request }
  queuedRequests.set(copy, queued)
  return copy
}

/** The context of the request that a pool is given in this moment. */
let dispatching: Context | undefined

/** Sends a request whose bytes are written in this context. A mock of sockets finds the caller by it. */
export function dispatchIn(context: Context, pool: Pool, ...args: Parameters<Dispatcher['dispatch']>): void {
  dispatching = context
  try {
    pool.dispatch(...args)
  } finally {
    dispatching = undefined
  }
}

/** Returns the option `factory` of a pool whose sockets are watched. */
export function watchingFactory(pool: Pool.Options): NonNullable<Pool.Options['factory']> {
  return (origin, given) => {
    const { connect } = given as { readonly connect: buildConnector.connector }
    // That of the last request. Weak, because the connection outlives it.
    let writer: WeakRef<Context> | undefined
    const watching: buildConnector.connector = (to, connected) =>
      outsideRequests(() =>
        connect(to.servername === NAME_OF_ADDRESS ? { ...to, servername: '' } : to, (...result) => {
          if (result[0] === null) {
            watch(result[1])
            writeIn(() => writer?.deref(), result[1])
          }
          connected(...result)
        }),
      )
    const options = { ...given, connect: watching }
    const client = pool.factory?.(origin, options) ?? new Client(origin, options)
    const dispatch = client.dispatch.bind(client)
    client.dispatch = (request, handler) => {
      const queued = queuedRequests.get(request)
      // To abort it later would close the connection. With true, the pool goes on to its next request.
      if (queued?.takeTurn() === false) return true
      const waited = queued?.context
      const context = waited ?? dispatching
      writer = context && new WeakRef(context)
      return waited?.runInAsyncScope(dispatch, undefined, request, handler) ?? dispatch(request, handler)
    }
    return client
  }
}

function watch(socket: Socket & { readonly alpnProtocol?: unknown }): void {
  socket.on('error', (error: NodeJS.ErrnoException) => {
    if (CLOSED.includes(error.code) && socket.bytesRead > 0)
      closes.set(error, socket.alpnProtocol === 'h2' ? 'abrupt' : 'idle')
  })
  readBeforeFailing(socket)
}

/** undici writes a request that had to wait in the context of the connection. */
function writeIn(contextOf: () => Context | undefined, socket: Socket): void {
  for (const method of ['_write', '_writev'] as const) {
    const write = socket[method]?.bind(socket) as ((...args: unknown[]) => void) | undefined
    if (write === undefined) continue
    socket[method] = (...args: unknown[]): void => {
      const context = contextOf()
      if (context === undefined) write(...args)
      else context.runInAsyncScope(write, undefined, ...args)
    }
  }
}

type WriteCallback = (error?: Error | null) => void

/**
 * A server may answer an upload early, and close. The next write then fails, and Node destroys the socket with the answer
 * unread. So the error of a write waits until the event loop has polled the socket once.
 */
function readBeforeFailing(socket: Socket): void {
  const late =
    (done: WriteCallback): WriteCallback =>
    (error) => {
      if (error) setImmediate(() => setImmediate(() => done(error)))
      else done()
    }
  const write = socket._write.bind(socket)
  const writev = socket._writev?.bind(socket)
  socket._write = (chunk, encoding, done) => write(chunk, encoding, late(done))
  if (writev !== undefined) socket._writev = (chunks, done) => writev(chunks, late(done))
}
