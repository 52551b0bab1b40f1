import type { Socket } from 'node:net'
import { tcp } from '@libp2p/tcp'
import { performance, setImmediate, setTimeout } from '../../../base/timers.ts'
import { networkOf, RateLimiter } from '../../../base/rate-limiter.ts'
import { systemClock } from '../../../base/time/system.ts'
import type { Endpoint } from '../addresses.ts'
import { Arrivals, type ArrivalRules } from './arrivals.ts'
import { KEEP_ALIVE_MS } from './flood-check.ts'
import { changeListeners, interceptSockets, type Guest, type Transports } from './internals/tcp-server.ts'

export interface InboundLimits {
  /** Connections of one address that have not proved their identity yet. */
  readonly maxPendingConnections: number
  /** Connections of one address that may begin to prove their identity, per second. */
  readonly maxHandshakesPerSecond: number
}

/** The connections of one IPv4 address, or of one IPv6 network, that are not authenticated. */
interface Host {
  /** Wait until the rate allows another handshake. The newest is last. */
  readonly waiting: Guest[]
  /** In their handshake, by remote address. The newest is last. */
  readonly pending: Map<string, Socket>
  /** Admits the next one. Set until its wait is over, even if nobody waits. */
  next: NodeJS.Timeout | NodeJS.Immediate | undefined
  admitted: number
  closed: number
}

/**
 * Connections of one address that wait. They cost a file descriptor and some kB each. A stranger opens another one for
 * each that is closed, which costs this node more.
 */
const MAX_WAITING = 2_000
/**
 * Connections that the kernel holds until this process accepts them. The default of 511 overflows in a flood. Then the
 * kernel drops those of members as well, and each tries again only after 1 to 3 s.
 */
const BACKLOG = 4_096
/** One of so many admitted connections is the oldest that waits, the others are the newest. */
const OLDEST_EVERY = 4
/** Time in which closed connections are counted before they are reported. */
const REPORT_AFTER_MS = 1_000

const newHost = (): Host => ({ waiting: [], pending: new Map(), next: undefined, admitted: 0, closed: 0 })

const keyOf = (host = '', port = 0): string => `${host.replace(/^::ffff:(?=\d+\.)/, '')} ${String(port)}`

/**
 * Decides which inbound connections may start a handshake, which costs this node some milliseconds of CPU.
 *
 * The limits apply to each remote address. A connection above the rate waits, and the oldest is closed when too many
 * wait. A member must still be able to connect while another process on its host floods this node:
 *
 * - A flood that keeps its connections open fills the queue. So the newest connection goes first.
 * - A flood that closes its connections soon always has the newest one. So every fourth time, the oldest goes first.
 *
 * A flood that does both, and fast, can keep out members at the same address. Nothing tells them apart before the
 * handshake.
 */
export class InboundGate {
  /** Connections since the start, also those that were closed at once. */
  arrivals = 0
  readonly #limits: InboundLimits
  readonly #limiter: RateLimiter
  readonly #onClosed: (address: string, reason: string) => void
  readonly #hosts = new Map<string, Host>()

  /** @param onClosed - called once per address and second in which connections were closed */
  constructor(limits: InboundLimits, onClosed: (address: string, reason: string) => void) {
    this.#limits = limits
    this.#limiter = new RateLimiter(limits.maxHandshakesPerSecond, systemClock)
    this.#onClosed = onClosed
  }

  /** The TCP transport of libp2p, whose listeners ask this gate. */
  transport(rules: ArrivalRules): Transports {
    const arrivals = new Arrivals(rules)
    // Without `exclusive`, all workers of node:cluster would share one port. The types of libp2p do not know it.
    const listenOpts: object = { exclusive: true }
    // By default, libp2p closes a socket after 2 minutes of silence. With long periods, a healthy one is silent for longer.
    const idleMs = 2 * KEEP_ALIVE_MS
    const create = tcp({
      backlog: BACKLOG,
      listenOpts,
      inboundSocketInactivityTimeout: idleMs,
      outboundSocketInactivityTimeout: idleMs,
    })
    return changeListeners(create, (listener) =>
      interceptSockets(
        listener,
        (guest) => this.#arrived(guest, arrivals),
        () => {
          this.#closeWaiting()
          arrivals.closeAll()
        },
      ),
    )
  }

  /** A peer has proved its identity. */
  authenticated({ host = '', port }: Partial<Endpoint> = {}): void {
    const network = networkOf(host)
    const state = this.#hosts.get(network)
    state?.pending.delete(keyOf(host, port))
    if (state !== undefined) this.#forgetIfIdle(network, state)
  }

  #arrived(guest: Guest, arrivals: Arrivals): void {
    const { socket } = guest
    this.arrivals++
    const network = networkOf(socket.remoteAddress ?? '')
    const host = this.#hosts.getOrInsertComputed(network, newHost)
    const key = keyOf(socket.remoteAddress, socket.remotePort)
    // A reset while nobody else listens would otherwise be an uncaught error.
    socket.on('error', () => undefined)
    socket.once('close', () => {
      if (host.pending.get(key) === socket) host.pending.delete(key)
      this.#forgetIfIdle(network, host)
    })
    host.waiting.push({ socket, admit: () => arrivals.sort(guest, () => host.pending.get(key) === socket) })
    if (host.waiting.length > MAX_WAITING) this.#close(network, host, host.waiting.shift()?.socket)
    if (host.next === undefined) this.#admitNext(network, host)
  }

  /**
   * Admits one connection, and the next one in the next turn of the event loop. When half of
   * `maxPendingConnections` have not proved their identity, the next one also waits for as long as that turn took. So a flood
   * can never fill more than half of the turns, however slow this machine is, and members get their handshakes in between.
   * A cluster that starts on one machine stays below, and should not wait.
   */
  #admitNext(network: string, host: Host): void {
    host.next = undefined
    const isOldestNext = host.admitted % OLDEST_EVERY === OLDEST_EVERY - 1
    const takeNext = (): Guest | undefined => (isOldestNext ? host.waiting.shift() : host.waiting.pop())
    let guest = takeNext()
    while (guest?.socket.destroyed === true) guest = takeNext()
    if (guest === undefined) {
      this.#forgetIfIdle(network, host)
      return
    }
    const waitMs = this.#limiter.take(network)
    if (waitMs > 0) {
      if (isOldestNext) host.waiting.unshift(guest)
      else host.waiting.push(guest)
      host.next = setTimeout(() => this.#admitNext(network, host), waitMs).unref()
      return
    }
    host.admitted++
    const since = performance.now()
    host.next = setImmediate(() => {
      const turnMs = performance.now() - since
      if (host.pending.size <= this.#limits.maxPendingConnections / 2) this.#admitNext(network, host)
      else host.next = setTimeout(() => this.#admitNext(network, host), turnMs).unref()
    }).unref()
    host.pending.set(keyOf(guest.socket.remoteAddress, guest.socket.remotePort), guest.socket)
    if (host.pending.size > this.#limits.maxPendingConnections) {
      const [oldest] = host.pending.values()
      this.#close(network, host, oldest)
    }
    guest.admit()
  }

  /** Closes a connection above the limits. */
  #close(network: string, host: Host, socket: Socket | undefined): void {
    socket?.destroy()
    host.closed++
    if (host.closed > 1) return
    setTimeout(() => {
      const count = `closed ${String(host.closed)} connections within a second`
      host.closed = 0
      this.#onClosed(network, `${count}: this address opens too many of them without joining the cluster`)
    }, REPORT_AFTER_MS).unref()
  }

  #closeWaiting(): void {
    for (const { waiting } of this.#hosts.values())
      for (const { socket } of waiting.splice(0)) socket.destroy()
  }

  #forgetIfIdle(network: string, host: Host): void {
    const isIdle = host.next === undefined && host.waiting.length === 0 && host.pending.size === 0
    if (isIdle && this.#hosts.get(network) === host) this.#hosts.delete(network)
  }
}
