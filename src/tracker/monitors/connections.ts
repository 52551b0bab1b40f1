import { Socket } from 'node:net'
import { backgroundClock } from '../../base/time/system.ts'
import { hasMethods, isRecord } from '../../base/validation.ts'

/** How a connection ends. */
export interface Ending {
  readonly reason: 'close' | 'disconnect'
  readonly hasEnded: boolean
  /** Calls back at the end. Returns a function that cancels this. */
  listen(callback: () => void): () => void
  /** The underlying connection, such as the TCP socket of a response. Set only if the object emits no event when that connection ends. */
  readonly carrier?: object | undefined
}

/** The methods of `node:events` that a monitor uses. */
export interface EmitterLike {
  on(event: string | symbol, listener: () => void): unknown
  off(event: string | symbol, listener: () => void): unknown
}

/** A response of an HTTP server. Only that of HTTP/2 has a `stream`. */
interface Response extends EmitterLike {
  readonly writableEnded: boolean
  readonly destroyed?: boolean
  readonly stream?: { readonly destroyed: boolean }
  readonly socket?: object | null
  readonly req: { readonly socket: object }
}

interface SocketIoSocket extends EmitterLike {
  readonly connected: boolean
  /** Of a server's socket. */
  readonly conn?: { readonly readyState: string }
  /** Of a client's socket: it is connected, or tries to connect. */
  readonly active?: boolean
}

interface WebSocketLike extends EventTarget {
  readonly readyState: number
}

/** From this `readyState` on, a WebSocket carries no more messages. */
const CLOSING = 2
const OPEN = 1
const REFUSAL_POLL_MS = 250

/**
 * Recognises the connections of a web server. They are told by their shape, so that no package is imported. Undefined for
 * any other object.
 */
export function endingOf(source: object): Ending | undefined {
  if (isResponse(source)) {
    // With HTTP pipelining, a response that waits behind another one has no socket yet, and emits no `close` if the client leaves. So the
    // socket of its request is followed too.
    const carrier = source.socket === null ? source.req.socket : undefined
    const hasEnded = source.writableEnded || (source.stream ?? source).destroyed === true
    return { reason: 'close', hasEnded, listen: listenTo(source, 'close'), carrier }
  }
  if (isWebSocket(source)) {
    const listen = isEmitter(source) ? listenTo(source, 'close') : listenToStandard(source)
    return { reason: 'close', hasEnded: source.readyState >= CLOSING, listen }
  }
  return isSocketIo(source) ? endingOfSocketIo(source) : undefined
}

/** True only for a connection that shows that it is in use. Some kinds can connect again after their end. */
export function isConnected(source: object): boolean {
  if (source instanceof Socket) return !source.destroyed
  return isWebSocket(source) ? source.readyState === OPEN : isSocketIo(source) && source.connected
}

export const isEmitter = (source: unknown): source is EmitterLike => hasMethods(source, ['on', 'off'])

const isResponse = (source: object): source is Response =>
  hasMethods(source, ['writeHead', 'on', 'off']) && 'req' in source && isRecord(source.req)

const isWebSocket = (source: unknown): source is WebSocketLike =>
  isRecord(source) &&
  typeof source['readyState'] === 'number' &&
  hasMethods(source, ['send', 'addEventListener', 'removeEventListener'])

const isSocketIo = (source: unknown): source is SocketIoSocket =>
  isRecord(source) && typeof source['connected'] === 'boolean' && 'nsp' in source && isEmitter(source)

/** `close` and `exit` do not count: the other side can send events with these names. */
function endingOfSocketIo(socket: SocketIoSocket): Ending {
  const listen = socket.connected ? listenTo(socket, 'disconnect') : listenToConnecting(socket)
  if (socket.connected || socket.active === true) return { reason: 'disconnect', hasEnded: false, listen }
  // `connected` is false both for a socket that is still in a middleware and for one that has ended. The documented interface cannot tell
  // them apart. But when a socket ends, Socket.IO 4 gives it an own property `join`.
  const hasEnded =
    socket.conn === undefined || socket.conn.readyState === 'closed' || Object.hasOwn(socket, 'join')
  return { reason: 'disconnect', hasEnded, listen, carrier: socket.conn }
}

/**
 * Polls until the socket has connected or ended. A socket that a middleware refuses emits no `disconnect`, and its connection may stay
 * open for another namespace.
 */
const listenToConnecting =
  (socket: SocketIoSocket): Ending['listen'] =>
  (callback) => {
    const poll = (): void => {
      if (endingOfSocketIo(socket).hasEnded) callback()
      else if (!socket.connected) timer = backgroundClock.setTimer(poll, REFUSAL_POLL_MS)
    }
    let timer = backgroundClock.setTimer(poll, REFUSAL_POLL_MS)
    const stop = listenTo(socket, 'disconnect')(callback)
    return () => {
      timer.cancel()
      stop()
    }
  }

const listenTo =
  (source: EmitterLike, event: string): Ending['listen'] =>
  (callback) => {
    source.on(event, callback)
    return () => void source.off(event, callback)
  }

/** An `error` always ends a standard WebSocket, and not every implementation sends `close` after it. */
const listenToStandard =
  (source: EventTarget): Ending['listen'] =>
  (callback) => {
    for (const event of ['close', 'error']) source.addEventListener(event, callback)
    return () => {
      for (const event of ['close', 'error']) source.removeEventListener(event, callback)
    }
  }
