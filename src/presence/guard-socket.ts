import { setDeadline } from '../base/time/deadline.ts'
import { backgroundClock } from '../base/time/system.ts'
import { argumentError, checkOption, checkOptions, hasMethods } from '../base/validation.ts'
import { monitorOf } from './arguments.ts'
import { checkDuration } from './options.ts'

/** What `guardSocket` uses of a socket of the package `ws`. */
export interface GuardedSocket {
  readonly readyState: number
  readonly bufferedAmount: number
  send(text: string): void
  ping(): void
  terminate(): void
  on(event: 'error' | 'pong', listener: () => void): unknown
}

export interface GuardOptions {
  /** Time between two pings, and for the answer, ms. Default: 15,000. */
  readonly pingPeriodMs?: number | undefined
  /** Most bytes that may still wait for the client when the next message is sent. Default: 4 MiB. */
  readonly maxBufferedBytes?: number | undefined
  /** Also sends the message `heartbeat`, at first and with each ping, because a page cannot see pings. Default: false. */
  readonly heartbeat?: boolean | undefined
}

const OPEN = 1
/** A ping follows each so many bytes. So a client that is loading answers, although the last ping waits behind the rest. */
const BYTES_PER_PING = 32 * 1024

/** `send` of the package `ws`. */
type SendPart = (part: Uint8Array, options: { readonly binary: boolean; readonly fin: boolean }) => void

/**
 * Ends a socket of `ws` that has an error, answers no ping, or reads too slowly. Call it once for each socket. Returns a
 * listener for `subscribe` and `subscribeCount`, which sends the messages.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_INVALID_OPTION`.
 */
export function guardSocket(
  socket: GuardedSocket,
  options: GuardOptions = {},
): (message: { readonly json: string }) => void {
  if (!hasMethods(socket, ['send', 'ping', 'terminate', 'on'])) {
    throw argumentError('The socket', socket, 'must be a socket of the package ws')
  }
  checkOptions(options, ['pingPeriodMs', 'maxBufferedBytes', 'heartbeat'])
  const { pingPeriodMs = 15_000, maxBufferedBytes = 4 * 1024 * 1024, heartbeat = false } = options
  checkDuration('pingPeriodMs', pingPeriodMs, 1)
  const isSize = Number.isSafeInteger(maxBufferedBytes) && maxBufferedBytes >= 0
  checkOption(isSize, 'maxBufferedBytes', maxBufferedBytes, 'must be an integer of at least 0')
  checkOption(typeof heartbeat === 'boolean', 'heartbeat', heartbeat, 'must be true or false')

  const send = senderOf(socket)
  const sign = JSON.stringify({
    topic: 'rollcall/socket',
    event: 'heartbeat',
    payload: { periodMs: pingPeriodMs },
  })
  const showLife = (): void => {
    if (heartbeat && socket.readyState === OPEN) send(sign)
  }
  let hasAnswered = true
  const ping = (): void => {
    if (!hasAnswered) {
      socket.terminate()
      return
    }
    hasAnswered = false
    timer = setDeadline(backgroundClock, ping, pingPeriodMs)
    if (socket.readyState === OPEN) socket.ping()
    showLife()
  }
  monitorOf(socket).onClose(() => timer.cancel())
  let timer = backgroundClock.setTimer(ping, pingPeriodMs)
  socket.on('pong', () => (hasAnswered = true))
  socket.on('error', () => socket.terminate())
  showLife()
  return ({ json }) => {
    if (socket.bufferedAmount > maxBufferedBytes) socket.terminate()
    else send(json)
  }
}

/**
 * Whether `send` is that of the package `ws` itself. A wrapper, a subclass or an imitation, such as that of Bun, may treat each
 * part as a message. The socket may come from any copy of `ws`, so only the source of the method shows it.
 */
const takesParts = (socket: GuardedSocket): boolean =>
  /^send\(\w+, ?\w+, ?\w+\)[^]*\bfin: ?(?:true|!0)[^]*\bthis\._sender\.send\(/.test(
    Function.prototype.toString.call(Reflect.get(socket, 'send')),
  )

/** Returns a function that sends a text, with pings between its parts. */
function senderOf(socket: GuardedSocket): (text: string) => void {
  let sincePing = 0
  const count = (bytes: number): void => {
    sincePing += bytes
    if (sincePing < BYTES_PER_PING || socket.readyState !== OPEN) return
    sincePing = 0
    socket.ping()
  }
  return (text) => {
    if (text.length <= BYTES_PER_PING || !takesParts(socket)) {
      socket.send(text)
      count(text.length)
      return
    }
    const bytes = Buffer.from(text)
    for (let at = 0; at < bytes.length; at += BYTES_PER_PING) {
      const part = bytes.subarray(at, at + BYTES_PER_PING)
      ;(socket.send as unknown as SendPart)(part, { binary: false, fin: at + part.length === bytes.length })
      count(part.length)
    }
  }
}
