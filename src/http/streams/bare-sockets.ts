import { createServer, IncomingMessage, ServerResponse } from 'node:http'
import type { Server, ServerOptions } from 'node:http'
import type { Socket } from 'node:net'
import { followPause } from '../reading-turns.ts'
import { hasBody } from '../requests/body.ts'
import { ChunkedBody, type StreamBody } from './stream-body.ts'

// node:http holds 5 kB for each open response, and a bare socket takes 1 kB. With 10,000 streams, that difference makes a full
// garbage collection block for more than 50 ms. node:http gives up a connection only for an upgrade, so a stream is marked as one.
// `request.upgrade` is not in Node's documentation. If Node ignores it one day, streams are ordinary responses again.

const STREAM_PATH = /^\/v1\/(?:watch\/|events(?:\?|$))/

/** A client has nothing to send after its request, whose head Node limits to 16 kB. */
const MAX_READ_BYTES = 65_536

/** Connections that have had an ordinary request. Its response may still be in progress, so they stay with node:http. */
const ordinary = new WeakSet<Socket>()

/** The request for a stream, until node:http gives up its connection. Node 26 first parses the requests behind it. */
const asked = new WeakMap<Socket, IncomingMessage>()

class StreamRequest extends IncomingMessage {
  #isBare: boolean | undefined

  /** Node reads this when it has parsed the head. */
  get upgrade(): boolean {
    this.#isBare ??= decide(this)
    return this.#isBare || this.method === 'CONNECT'
  }

  /** Node sets it if the client asks for another protocol. This server knows none. */
  set upgrade(_: boolean) {}
}

/** Whether the connection of this request becomes a bare socket. Its first request decides. */
function decide(request: IncomingMessage): boolean {
  const { socket } = request
  if (ordinary.has(socket)) return false
  if (asked.has(socket)) return true
  if (isPlainStream(request)) asked.set(socket, request)
  else ordinary.add(socket)
  return asked.has(socket)
}

/** Node itself must answer a request without `Host`, or with `Expect`. */
const isPlainStream = (request: IncomingMessage): boolean =>
  request.method === 'GET' &&
  STREAM_PATH.test(request.url ?? '') &&
  request.headers.host !== undefined &&
  request.headers.expect === undefined &&
  !hasBody(request)

/** The response to a request whose connection node:http has given up. It is the last one of that connection. */
export class BareResponse extends ServerResponse {
  override shouldKeepAlive = false

  /** Returns the rest of the body. Call it after the head is sent. Then nothing holds the request or this response. */
  detach(): StreamBody {
    const { socket } = this.req
    this.detachSocket(socket)
    return this.chunkedEncoding ? new ChunkedBody(socket) : socket
  }
}

/** As `createServer` of node:http. But if the first request of a connection asks for a stream, it gets a `BareResponse`. */
export function createBareSocketServer(options: ServerOptions): Server {
  const server = createServer({ ...options, IncomingMessage: StreamRequest })
  return server.on('upgrade', ({ socket }, given) => {
    const request = asked.get(socket)
    asked.delete(socket)
    // Node 26 keeps the socket while a later request has an incomplete body.
    if (request === undefined || given !== socket) {
      given.destroy()
      return
    }
    socket.allowHalfOpen = false
    // Heartbeats find a client that has stopped.
    socket.setTimeout(0)
    // All sockets share these listeners.
    socket.on('error', destroy).on('finish', destroy)
    socket.on('pause', followPause).on('resume', followPause).on('data', discard)
    const response = new BareResponse(request)
    response.assignSocket(socket)
    response.on('finish', () => socket.end())
    server.emit('request', request, response)
  })
}

function destroy(this: Socket): void {
  this.destroy()
}

function discard(this: Socket): void {
  if (this.bytesRead > MAX_READ_BYTES) this.destroy()
}
