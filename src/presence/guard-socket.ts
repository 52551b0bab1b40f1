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
/** No ping fits inside a message. So a client gets one more period to answer for each so many bytes of a long message. */
const BYTES_PER_PERIOD = 256 * 1024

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

  let sincePing = 0
  /** Periods that have begun since the last answer. */
  let silentPeriods = 0
  /** The periods that a slow client needs for the longest of the recent messages, and for all of them. */
  const load = { longest: 0, left: 0 }
  const ping = (): void => {
    if (socket.readyState !== OPEN) return
    sincePing = 0
    socket.ping()
  }
  const send = (text: string): void => {
    socket.send(text)
    const periods = (text.length > BYTES_PER_PING ? Buffer.byteLength(text) : text.length) / BYTES_PER_PERIOD
    load.longest = Math.max(load.longest, Math.floor(periods))
    // For a long message, the period that is running does not count.
    load.left = Math.max(load.left, periods >= 1 ? 1 : 0) + periods
    sincePing += text.length
    if (sincePing >= BYTES_PER_PING) ping()
  }
  const sign = JSON.stringify({
    topic: 'rollcall/socket',
    event: 'heartbeat',
    payload: { periodMs: pingPeriodMs },
  })
  const showLife = (): void => {
    if (heartbeat && socket.readyState === OPEN) send(sign)
  }
  const check = (): void => {
    if (load.left-- < 1) load.longest = 0
    if (silentPeriods++ > load.longest) {
      socket.terminate()
      return
    }
    timer = setDeadline(backgroundClock, check, pingPeriodMs)
    ping()
    showLife()
  }
  monitorOf(socket).onClose(() => timer.cancel())
  let timer = backgroundClock.setTimer(check, pingPeriodMs)
  socket.on('pong', () => (silentPeriods = 0))
  socket.on('error', () => socket.terminate())
  showLife()
  return ({ json }) => {
    if (socket.bufferedAmount > maxBufferedBytes) socket.terminate()
    else send(json)
  }
}
