import type { IncomingMessage, ServerResponse } from 'node:http'
import { RollcallError } from '../../base/errors.ts'
import type { Registry } from '../../registry/registry.ts'
import type { FilterOptions, StaleOptions } from '../../registry/api/lookups.ts'
import type { Snapshot } from '../../registry/api/watches.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { backgroundClock } from '../../base/time/system.ts'
import { AddressLimit } from '../requests/address-limit.ts'
import { httpTurns } from '../turns.ts'
import { EventBroadcaster } from './event-broadcaster.ts'
import { EventStream } from './event-stream.ts'
import { lastEventId } from './sse.ts'
import { StatusBroadcaster } from './status-broadcaster.ts'
import { sendSnapshots, sinceOf } from './watch-stream.ts'

/** Time for a client to read the last events, ms. */
const CLOSE_MS = 500

export interface StreamsOptions {
  /** Time between two heartbeats. A client that cannot receive two heartbeats in a row is disconnected. */
  readonly heartbeatMs: number
  /** Size of the event log for slow and reconnecting clients. A client that falls further behind is disconnected. */
  readonly maxBufferBytes: number
  /** Number of streams open at the same time. */
  readonly maxStreams: number
  /** Number of these that one remote address may have. */
  readonly maxStreamsPerAddress: number
  /** Default: the system clock, with timers that do not keep the process alive. */
  readonly clock?: Clock | undefined
}

/**
 * Sends watches and events of a registry as server-sent events. Every event has the id `epoch:number`. A client that
 * reconnects with its last id (see `lastEventId`) continues after that event. If this is not possible, it first receives
 * `reset`, and must discard its earlier data.
 */
export class Streams {
  readonly #registry: Registry
  readonly #options: StreamsOptions
  readonly #clock: Clock
  readonly #events: EventBroadcaster
  readonly #status: StatusBroadcaster
  /** Each with the function that stops counting it for its address. */
  readonly #streams = new Map<EventStream, () => void>()
  readonly #perAddress: AddressLimit
  readonly #watches = new Map<EventStream, AsyncIterator<Snapshot, undefined>>()
  /** Each stream has at most two waiting tasks: its data, and its heartbeat. */
  readonly #turns = httpTurns()
  #heartbeat: Timer | undefined
  #closeTimer: Timer | undefined
  #closed = false

  constructor(registry: Registry, options: StreamsOptions) {
    this.#registry = registry
    this.#options = options
    this.#clock = options.clock ?? backgroundClock
    this.#perAddress = new AddressLimit(options.maxStreamsPerAddress)
    this.#events = new EventBroadcaster(registry, options.maxBufferBytes, this.#clock, this.#turns)
    this.#status = new StatusBroadcaster(registry, this.#clock)
    registry.tracker.once('close', this.#close)
  }

  /** Number of open streams. */
  get size(): number {
    return this.#streams.size
  }

  /**
   * Sends the snapshots of `registry.watch` as events named `snapshot`. The first one is named `reset` when the stream cannot
   * continue after the client's last id. A slow client skips snapshots, but always gets the newest. When the registry closes,
   * the stream ends after the last snapshot.
   *
   * Throws as `registry.watch`, and `ROLLCALL_HTTP_BUSY`. After an error nothing has been written.
   */
  watch(
    request: IncomingMessage,
    response: ServerResponse,
    name: string,
    requirement: string | undefined,
    options: FilterOptions & StaleOptions,
  ): void {
    this.#checkRoom(request)
    const last = lastEventId(request)
    const watch = this.#registry.watch(name, requirement, { ...options, since: last && sinceOf(last) })
    const stream = this.#open(request, response)
    if (stream === undefined) return
    const snapshots = watch[Symbol.asyncIterator]()
    this.#watches.set(stream, snapshots)
    sendSnapshots(snapshots, stream, this.#turns)
  }

  /**
   * Sends the events about services and nodes, by their own names. Problems with a peer are left out. Two more events exist:
   * - `begin`: the first event of a new client. Data read from the registry after it includes all earlier changes.
   * - `reset`: events are missing, because the last id is unknown or a burst was larger than the log.
   *
   * With `withStatus`, the client also receives the event `status` (see `NodeStatus`): first of all, and then every 1.5 s.
   *
   * Throws `ROLLCALL_HTTP_BUSY` and `ROLLCALL_CLOSED`. After an error nothing has been written.
   */
  events(request: IncomingMessage, response: ServerResponse, withStatus = false): void {
    this.#checkRoom(request)
    const stream = this.#open(request, response)
    if (stream === undefined) return
    if (withStatus) this.#status.add(stream)
    this.#events.addReader(stream, lastEventId(request))
  }

  /** Ends every stream, after the events that are being sent. A client that reads nothing is cut off. Idempotent. Also happens when the registry closes. */
  close(): void {
    this.#close()
  }

  #checkRoom({ socket }: IncomingMessage): void {
    if (this.#closed || this.#registry.closed) throw new RollcallError('ROLLCALL_CLOSED')
    const { maxStreams, maxStreamsPerAddress } = this.#options
    if (this.#streams.size >= maxStreams) {
      throw new RollcallError(
        'ROLLCALL_HTTP_BUSY',
        `${maxStreams} event streams are open, which is the limit (see the option maxStreams)`,
      )
    }
    if (this.#perAddress.isReached(socket.remoteAddress)) {
      throw new RollcallError(
        'ROLLCALL_HTTP_BUSY',
        `This address has ${maxStreamsPerAddress} event streams open, which is the limit (see the option maxStreamsPerAddress)`,
      )
    }
  }

  /** Undefined if the client wants only the head. */
  #open(request: IncomingMessage, response: ServerResponse): EventStream | undefined {
    const ended = this.#perAddress.open(request.socket.remoteAddress)
    const stream = new EventStream(request, response)
    this.#streams.set(stream, ended)
    stream.onClose(this.#remove)
    this.#heartbeat ??= this.#startHeartbeat()
    if (request.method !== 'HEAD') return stream
    stream.end()
    return undefined
  }

  readonly #remove = (stream: EventStream): void => {
    this.#streams.get(stream)?.()
    void this.#watches.get(stream)?.return?.()
    this.#watches.delete(stream)
    this.#streams.delete(stream)
    if (this.#streams.size > 0) return
    this.#closeTimer?.cancel()
    this.#heartbeat?.cancel()
    this.#heartbeat = undefined
  }

  #startHeartbeat(): Timer {
    return this.#clock.setTimer(() => {
      this.#heartbeat = this.#startHeartbeat()
      for (const stream of this.#streams.keys()) this.#turns.run(stream.heartbeat)
    }, this.#options.heartbeatMs)
  }

  readonly #close = (): void => {
    if (this.#closed) return
    this.#closed = true
    this.#registry.tracker.off('close', this.#close)
    const abortAll = (): void => [...this.#streams.keys()].forEach((stream) => stream.abort())
    if (this.#streams.size > 0) this.#closeTimer = setDeadline(this.#clock, abortAll, CLOSE_MS)
    this.#events.close()
    // When the registry closes, its watches end by themselves, after their last snapshot.
    if (this.#registry.closed) return
    for (const snapshots of this.#watches.values()) void snapshots.return?.()
  }
}
