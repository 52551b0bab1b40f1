import { readSettings, FLAG, SIGNAL, between, whole } from '../base/option-table.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { backgroundClock } from '../base/time/system.ts'
import { argumentError, hasMethods } from '../base/validation.ts'
import { follow } from '../tracker/monitors/follow.ts'
import { endingWith } from '../tracker/monitors/listeners.ts'
import { monitorOf } from '../tracker/monitors/monitor-of.ts'
import { LoadTime, LONG_BYTES } from './load-time.ts'

/** What `guardSocket` uses of a socket of the package `ws`. */
export interface GuardedSocket {
  readonly readyState: number
  readonly bufferedAmount: number
  send(text: string): void
  ping(data?: string): void
  terminate(): void
  /** Needed only for the option `until`. */
  close?(code?: number): void
  on(event: 'error' | 'pong', listener: (data?: unknown) => void): unknown
}

export interface GuardOptions {
  /** Time between two pings, and for the answer, ms. Default: 15,000. */
  readonly pingPeriodMs?: number | undefined
  /** Most bytes that may still wait for the client when the next message is sent. Default: 4 MiB. */
  readonly maxBufferedBytes?: number | undefined
  /** Also sends the message `heartbeat`, at first and with each ping, because a page cannot see pings. Default: true. */
  readonly heartbeat?: boolean | undefined
  /**
   * When this signal aborts, or if it has already, the socket closes with the code 1001, after which a page reconnects. Pass
   * `registry.stopping`. A client that does not confirm the close within a second is cut off.
   */
  readonly until?: AbortSignal | undefined
}

const OPEN = 1
/** The close code of a server that goes down: RFC 6455, section 7.4.1. */
const GOING_AWAY = 1001
/** `ws` would wait 30 s for the close frame of a client that has lost its network, ms. */
const CLOSE_MS = 1_000
/** A ping follows each so many bytes. So a client that is loading answers, although the last ping waits behind the rest. */
const BYTES_PER_PING = 32 * 1024
/** A pong repeats the data of its ping. The prefix tells our pings from those of the program. */
const PING_PREFIX = 'rollcall '

const OPTIONS = {
  pingPeriodMs: [between(1), 15_000],
  maxBufferedBytes: [whole(0), 4 * 1024 * 1024],
  heartbeat: [FLAG, true],
  until: [SIGNAL],
} as const

/**
 * Ends a socket of `ws` that has an error, answers no ping, or reads too slowly. Call it once for each socket. Returns a
 * listener for `subscribe` and `subscribeCount`, which sends the messages. Each subscription with this listener ends with
 * the socket, also one of a pubsub. If you wrap the listener in a function of your own, pass the socket as `until`.
 *
 * A client can answer a ping only after it has loaded the messages before it. So for a message of more than 64 KiB, it gets 15
 * s more for each 256 KiB, which is enough at 17 kB a second. A shorter `pingPeriodMs` does not shorten this time. For still
 * slower clients, raise `pingPeriodMs` above 15 s: then each 256 KiB get one period. In return, a client that loses its
 * network while it loads 1 MiB stays for up to a minute longer.
 *
 * The extra time ends when the client answers a ping that was sent after the message. Until then, the pings carry a text such
 * as `rollcall 7`. So a wrapper of the socket should pass on the data of `ping` and `pong`.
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
  const { pingPeriodMs, maxBufferedBytes, heartbeat, until } = readSettings(OPTIONS, options)
  if (until !== undefined && !hasMethods(socket, ['close']))
    throw argumentError('The socket', socket, 'must have the method close for the option until')

  let sincePing = 0
  /** Periods that have begun since the last answer. */
  let silentPeriods = 0
  let pings = 0
  const load = new LoadTime(pingPeriodMs)
  const ping = (): void => {
    if (socket.readyState !== OPEN) return
    sincePing = 0
    pings++
    // The program's own listeners see each pong. So a ping has data only when the answer needs it.
    if (load.hasUnconfirmed) socket.ping(`${PING_PREFIX}${pings}`)
    else socket.ping()
  }
  const send = (text: string): void => {
    const bytes = Buffer.byteLength(text)
    if (sincePing > 0 && sincePing + bytes > LONG_BYTES) ping()
    socket.send(text)
    load.sent(bytes, pings + 1)
    sincePing += bytes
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
    load.tick()
    if (silentPeriods++ > load.extraPeriods) {
      socket.terminate()
      return
    }
    timer = setDeadline(backgroundClock, check, pingPeriodMs)
    ping()
    showLife()
  }
  monitorOf(socket).onClose(() => timer.cancel())
  let timer = backgroundClock.setTimer(check, pingPeriodMs)
  socket.on('pong', (data) => {
    silentPeriods = 0
    const text = String(data)
    load.answered(text.startsWith(PING_PREFIX) ? Number(text.slice(PING_PREFIX.length)) : undefined)
  })
  socket.on('error', () => socket.terminate())
  if (until !== undefined) closeAt(until, socket)
  showLife()
  return endingWith(socket, ({ json }: { readonly json: string }) => {
    if (socket.bufferedAmount > maxBufferedBytes) socket.terminate()
    else send(json)
  })
}

function closeAt(signal: AbortSignal, socket: GuardedSocket): void {
  const close = (): void => {
    socket.close?.(GOING_AWAY)
    // It does nothing to a socket that has closed by then.
    setDeadline(backgroundClock, () => socket.terminate(), CLOSE_MS)
  }
  if (signal.aborted) close()
  else monitorOf(socket).onClose(follow(signal, close))
}
