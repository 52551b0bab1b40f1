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
}

const OPEN = 1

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
  checkOptions(options, ['pingPeriodMs', 'maxBufferedBytes'])
  const { pingPeriodMs = 15_000, maxBufferedBytes = 4 * 1024 * 1024 } = options
  checkDuration('pingPeriodMs', pingPeriodMs, 1)
  const isSize = Number.isSafeInteger(maxBufferedBytes) && maxBufferedBytes >= 0
  checkOption(isSize, 'maxBufferedBytes', maxBufferedBytes, 'must be an integer of at least 0')

  let hasAnswered = true
  const ping = (): void => {
    if (!hasAnswered) {
      socket.terminate()
      return
    }
    hasAnswered = false
    timer = setDeadline(backgroundClock, ping, pingPeriodMs)
    if (socket.readyState === OPEN) socket.ping()
  }
  monitorOf(socket).onClose(() => timer.cancel())
  let timer = backgroundClock.setTimer(ping, pingPeriodMs)
  socket.on('pong', () => (hasAnswered = true))
  socket.on('error', () => socket.terminate())
  return ({ json }) => {
    if (socket.bufferedAmount > maxBufferedBytes) socket.terminate()
    else socket.send(json)
  }
}
