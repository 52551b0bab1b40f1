// What a call needs beyond undici when it uses HTTP/2.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ClientHttp2Stream, Http2Session } from 'node:http2'
import { outsideRequests } from '../../base/context.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { backgroundClock } from '../../base/time/system.ts'
import { queueMicrotask } from '../../base/timers.ts'

/** Node publishes each new stream here, while undici is still sending the request. */
const CREATED = 'http2.client.stream.created'

/** The type of a frame (RFC 9113, section 6.2). */
const HEADERS = 1
/** An error code (RFC 9113, section 7). */
const REFUSED_STREAM = 7
/** The error code ENHANCE_YOUR_CALM. */
const TOO_MUCH_LOAD = 11

/** The time that a server has to answer a ping, ms. */
const PING_MS = 1_000

/** Connections with an unanswered ping. */
const pinged = new WeakSet<Http2Session>()

/** What the latest GOAWAY of a connection has said. Empty until one comes. */
interface GoAway {
  code?: number
  /** The server has processed no stream with a higher id, and will not. */
  lastStreamId?: number
}

const goAways = new WeakMap<Http2Session, GoAway>()

function followGoAway(session: Http2Session): GoAway {
  const latest: GoAway = {}
  // In front, because the listener of undici fails requests.
  session.prependListener('goaway', (code: number, lastStreamId: number) => {
    Object.assign(latest, { code, lastStreamId })
  })
  return latest
}

/** One request over HTTP/2. Create it in `onRequestStart`. */
export class Http2Request {
  /** Whether the server has reset the stream before the end of the response. undici takes that for the end. */
  isCut = false
  readonly #replace: () => void
  #stream: ClientHttp2Stream | undefined
  #goAway: GoAway | undefined
  #areHeadersUnsent = false

  /** @param replace - gives later requests new connections */
  constructor(replace: () => void) {
    this.#replace = replace
    const onCreated = (message: unknown): void => {
      unsubscribe(CREATED, onCreated)
      this.#watch((message as { readonly stream: ClientHttp2Stream }).stream)
    }
    subscribe(CREATED, onCreated)
    queueMicrotask(() => unsubscribe(CREATED, onCreated))
  }

  /** Whether undici has opened a stream for it. */
  get hasStream(): boolean {
    return this.#stream !== undefined
  }

  /** Whether it is certain that the server has not processed the request (RFC 9113, section 8.7). */
  get isRefused(): boolean {
    if (this.#stream === undefined) return false
    // A stream without an id has not been sent.
    const { id = Infinity, rstCode } = this.#stream
    const { code, lastStreamId } = this.#goAway ?? {}
    if (lastStreamId !== undefined && (id > lastStreamId || this.#areHeadersUnsent)) return true
    // Node copies the code of a GOAWAY to all open streams, also to those that the server has accepted.
    return rstCode === REFUSED_STREAM && code !== REFUSED_STREAM
  }

  /**
   * The request is given up without a response. With HTTP/1.1, that closes its connection. Here the connection is replaced if it
   * answers no ping, because a NAT may have forgotten it. undici would notice that after two minutes.
   */
  giveUp(): void {
    const session = this.#stream?.session
    if (session === undefined || session.destroyed || pinged.has(session)) return
    pinged.add(session)
    outsideRequests(() => {
      const timer = setDeadline(backgroundClock, this.#replace, PING_MS)
      session.ping(() => {
        timer.cancel()
        pinged.delete(session)
      })
    })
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
    this.#goAway = stream.session && goAways.getOrInsertComputed(stream.session, followGoAway)
    // After any GOAWAY, Node sends no headers that were still in its queue.
    stream.prependListener('frameError', (type: number) => {
      this.#areHeadersUnsent ||= type === HEADERS
    })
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
