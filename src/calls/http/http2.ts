// What a call needs beyond undici when it uses HTTP/2.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ClientHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { queueMicrotask } from '../../base/timers.ts'

/** Node publishes each new stream here, while undici is still sending the request. */
const CREATED = 'http2.client.stream.created'

/** The error code ENHANCE_YOUR_CALM (RFC 9113, section 7). */
const TOO_MUCH_LOAD = 11

/** The HTTP/2 connections of one pool. */
export class Sessions {
  readonly #sockets = new Set<Socket>()
  readonly #replace: () => void

  /** @param replace - gives later requests a new pool */
  constructor(replace: () => void) {
    this.#replace = replace
  }

  add(socket: Socket): void {
    this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)))
  }

  /** Call it in `onRequestStart`. Undefined if the request does not use HTTP/2. */
  follow(): Http2Request | undefined {
    return this.#sockets.size === 0 ? undefined : new Http2Request(this.#sockets, this.#replace)
  }
}

/** One request over HTTP/2. */
export class Http2Request {
  /** Whether the server has reset the stream before the end of the response. undici takes that for the end. */
  isCut = false
  readonly #bytesBefore: (readonly [Socket, number])[]
  readonly #replace: () => void
  #stream: ClientHttp2Stream | undefined

  constructor(sockets: Iterable<Socket>, replace: () => void) {
    this.#bytesBefore = Array.from(sockets, (socket) => [socket, socket.bytesRead])
    this.#replace = replace
    const onCreated = (message: unknown): void => {
      unsubscribe(CREATED, onCreated)
      this.#watch((message as { readonly stream: ClientHttp2Stream }).stream)
    }
    subscribe(CREATED, onCreated)
    queueMicrotask(() => unsubscribe(CREATED, onCreated))
  }

  /**
   * The request is given up without a response. With HTTP/1.1, that closes its connection. Here the connection is replaced if it
   * has received nothing since the request was sent, because a NAT may have forgotten it. undici would notice that after two minutes.
   */
  giveUp(): void {
    if (this.#bytesBefore.some(([socket, bytes]) => socket.bytesRead === bytes)) this.#replace()
  }

  /**
   * Call it when the request has failed. If the server has no room for it on this connection, replaces that, and returns true. A
   * server of Node has none while 10 MB of other responses wait for their reader.
   */
  leaveIfFull(): boolean {
    if (this.#stream?.rstCode !== TOO_MUCH_LOAD) return false
    this.#replace()
    return true
  }

  /**
   * undici loses what a paused stream holds when the trailers arrive, or when the server closes the connection. So at the end of
   * a response, the rest is passed on in spite of a pause. The window of the stream limits its size, by default to 256 KiB.
   */
  #watch(stream: ClientHttp2Stream): void {
    this.#stream = stream
    // `read` emits `data`, to which undici listens.
    const passOn = (): void => {
      while (stream.read() !== null);
    }
    stream.prependListener('trailers', passOn).prependListener('aborted', passOn)
    // Node has no event for the arrival of the last frame. It pushes `null` then, or else after a reset has closed the stream.
    const push = stream.push.bind(stream)
    let hasEnded = false
    stream.push = (chunk: unknown): boolean => {
      if (chunk === null && !hasEnded) {
        hasEnded = true
        this.isCut = stream.closed
        process.nextTick(passOn)
      }
      return push(chunk)
    }
  }
}
