import type { NodeId } from '../../core/frame.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { Channel, ChannelPurpose } from '../../tracker/ports.ts'
import { GossipQueue } from '../../transports/shared/gossip-queue.ts'
import { ChannelTable } from './channel-table.ts'
import type { ChannelSignal } from './channel-table.ts'
import { ReliableStream } from './reliable-stream.ts'
import type { MessageInfo, LinkEnd } from './reliable-stream.ts'
import { deliveryDelays } from './settings.ts'
import type { NetworkSettings } from './settings.ts'

/** A gossip message in flight. */
export interface Gossip {
  readonly author: NodeId
  readonly payload: Uint8Array
  /** The processes at which it has arrived. */
  readonly receivers: Set<Process>
}

/** The control messages of gossipsub. */
export type GossipControl =
  | { readonly kind: 'graft' }
  | { readonly kind: 'prune' }
  | { readonly kind: 'have'; readonly gossips: readonly Gossip[] }
  | { readonly kind: 'want'; readonly gossips: readonly Gossip[] }

/** A running transport, as its connections see it. */
export interface Process extends LinkEnd {
  readonly id: NodeId
  /** A connection opened. */
  opened(end: ConnectionEnd): void
  /** A connection broke, or the other end closed it. Not called when this process closes it. */
  closed(end: ConnectionEnd, hasTimedOut: boolean): void
  /** @param isRepeat - whether the link delivered a repeat of the message */
  gossipReceived(end: ConnectionEnd, gossip: Gossip, isRepeat: boolean): void
  controlReceived?(end: ConnectionEnd, control: GossipControl): void
  /** The other end opened a channel. */
  channelOpened(end: ConnectionEnd, purpose: ChannelPurpose, channel: Channel): void
}

/** Longest time that a gossip message delays what follows it: the shortest retransmission time-out of TCP on Linux. */
const MAX_HOLD_MS = 200

type Signal = 'accept' | 'alive' | 'ping' | 'pong' | 'reset'
type Piece =
  | { readonly kind: Signal }
  | ChannelSignal
  | { readonly kind: 'gossip'; readonly gossip: Gossip }
  | { readonly kind: 'control'; readonly control: GossipControl }

/** Keep-alive messages per `partitionNoticeMs`. A few late ones then do not break the connection. */
const KEEP_ALIVES = 3

/** One end of a connection between two processes. Gossip may be lost; channels and signals are reliable. */
export class ConnectionEnd {
  readonly local: Process
  readonly remote: Process
  readonly isOutbound: boolean
  readonly #settings: NetworkSettings
  readonly #stream: ReliableStream<Piece>
  readonly #channels: ChannelTable
  #other: ConnectionEnd | undefined
  #state: 'opening' | 'open' | 'closed' = 'opening'
  #dialled: { accepted(): void; broken?(): void } | undefined
  /** Gossip that overtook the acceptance. */
  #early: (() => void)[] = []
  #queue: GossipQueue<Gossip> | undefined
  #heardAt = 0
  #keepAlive: Timer | undefined
  readonly #pings: ((answered: boolean) => void)[] = []

  private constructor(settings: NetworkSettings, local: Process, remote: Process, firstNumber: 1 | 2) {
    this.#settings = settings
    this.local = local
    this.remote = remote
    this.isOutbound = firstNumber === 1
    this.#stream = new ReliableStream(settings, local, remote, (piece) => this.#other?.receive(piece))
    this.#channels = new ChannelTable({
      firstNumber,
      windowBytes: settings.windowBytes,
      send: (piece, info) => this.#send(piece, info),
      incoming: (purpose, channel) => this.local.channelOpened(this, purpose, channel),
    })
  }

  /**
   * Creates a connection that `target` has accepted, and returns the dialler's end. Later either `accepted` is
   * called, when that end is open, or `broken`, when the acceptance was lost and only a reset arrived.
   */
  static accept(
    settings: NetworkSettings,
    dialler: Process,
    target: Process,
    accepted: (end: ConnectionEnd) => void,
    broken: () => void,
  ): ConnectionEnd {
    const near = new ConnectionEnd(settings, dialler, target, 1)
    const far = new ConnectionEnd(settings, target, dialler, 2)
    near.#other = far
    far.#other = near
    near.#dialled = { accepted: () => accepted(near), broken }
    far.#stream.send({ kind: 'accept' })
    far.#dialled = { accepted: () => (target.state === 'running' ? target.opened(far) : far.close()) }
    // A real handshake needs an answer of the dialler.
    if (!settings.realistic) far.receive({ kind: 'accept' })
    return near
  }

  get state(): 'opening' | 'open' | 'closed' {
    return this.#state
  }

  /** Neither end has noticed a fault. */
  get isIntact(): boolean {
    return this.#state !== 'closed' && this.#other?.state !== 'closed'
  }

  control(control: GossipControl): void {
    this.#send({ kind: 'control', control })
  }

  gossip(gossip: Gossip): void {
    const { clock, realistic } = this.#settings
    if (realistic) {
      this.#queue ??= new GossipQueue(this.local.clock, {
        send: (each) =>
          this.#send({ kind: 'gossip', gossip: each }, { kind: 'gossip', payload: each.payload }),
        drained: () => Promise.resolve(),
        askReceipt: () => this.ping(),
      })
      this.#queue.add(gossip, gossip.payload.length)
      return
    }
    const copies = deliveryDelays(this.#settings, {
      from: this.local.address,
      to: this.remote.address,
      kind: 'gossip',
      payload: gossip.payload,
    })
    for (const [copy, delay] of copies.entries()) {
      const isRepeat = copy > 0
      // Gossip and resets share one socket, so a reset must not overtake a goodbye. But one very late message must
      // not hide the end of the connection for seconds.
      if (!isRepeat) this.#stream.delayUntil(clock.now() + Math.min(delay, MAX_HOLD_MS))
      // The receiver would drop it. This saves more than half of the timers of a flood.
      if (!isRepeat && this.isIntact && gossip.receivers.has(this.remote)) continue
      const receiver = this.remote.state === 'stopped' ? clock : this.remote.clock
      receiver.setTimer(() => this.#other?.receiveGossip(gossip, isRepeat), delay)
    }
  }

  /** Sends the gossip that waits for room. */
  flush(): void {
    this.#queue?.flush()
  }

  receiveGossip(gossip: Gossip, isRepeat: boolean): void {
    if (this.#state === 'closed') this.#resetAgain()
    if (this.#state === 'opening') this.#early.push(() => this.receiveGossip(gossip, isRepeat))
    if (this.#state !== 'open') return
    this.#heardAt = this.local.clock.now()
    this.local.gossipReceived(this, gossip, isRepeat)
  }

  /** The dialler still wants the connection. */
  confirm(): void {
    if (this.#settings.realistic) this.#send({ kind: 'accept' })
  }

  /** Opens a channel. Rejects with `ROLLCALL_PEER_UNREACHABLE`. */
  openChannel(purpose: ChannelPurpose, signal: AbortSignal): Promise<Channel> {
    return this.#channels.open(purpose, signal)
  }

  /** Resolves with true when the other end answers, with false when the connection breaks first. */
  ping(): Promise<boolean> {
    if (this.#state !== 'open') return Promise.resolve(false)
    return new Promise((resolve) => {
      this.#pings.push(resolve)
      this.#send({ kind: 'ping' })
    })
  }

  /** Closes this end at once and notifies the other end. Does not call `closed` here. */
  close(): void {
    if (this.#state === 'closed') return
    this.#markClosed('the connection was closed')
    this.#stream.sendLast({ kind: 'reset' })
  }

  /** Breaks the connection like a network fault. Both ends notice soon. */
  sever(): void {
    this.local.clock.setTimer(() => this.#break('the connection was cut'), 0)
  }

  /** Something arrived from the other end. */
  receive(piece: Piece): void {
    if (this.#state === 'closed') {
      if (piece.kind !== 'reset') this.#resetAgain()
      return
    }
    this.#heardAt = this.local.clock.now()
    // The queue hears its own receipts, after it has counted them.
    if (piece.kind !== 'pong') this.#queue?.heard()
    switch (piece.kind) {
      case 'accept':
        this.#open()
        this.#dialled?.accepted()
        for (const receive of this.#early.splice(0)) receive()
        return
      case 'reset':
        this.#break('the peer closed the connection')
        return
      case 'gossip':
        this.receiveGossip(piece.gossip, false)
        return
      case 'control':
        this.local.controlReceived?.(this, piece.control)
        return
      case 'alive':
        return
      case 'ping':
        this.#send({ kind: 'pong' })
        return
      case 'pong':
        this.#pings.shift()?.(true)
        return
      case 'open':
      case 'opened':
      case 'data':
      case 'credit':
      case 'end':
      case 'abort':
        this.#channels.receive(piece)
    }
  }

  #send(piece: Piece, info?: MessageInfo): void {
    if (this.#state === 'closed') return
    this.#stream.send(piece, info)
  }

  #open(): void {
    this.#state = 'open'
    this.#heardAt = this.local.clock.now()
    if (this.#settings.policy !== undefined && !this.#settings.realistic) this.#scheduleKeepAlive()
  }

  #scheduleKeepAlive(): void {
    const { partitionNoticeMs } = this.#settings
    this.#keepAlive = this.local.clock.setTimer(() => {
      if (this.local.clock.now() - this.#heardAt >= partitionNoticeMs) {
        this.#break('the peer was silent for too long', true)
        return
      }
      // A piece that waits to be sent again serves as the sign of life.
      if (this.#stream.isIdle) this.#send({ kind: 'alive' })
      this.#scheduleKeepAlive()
    }, partitionNoticeMs / KEEP_ALIVES)
  }

  /** The connection broke. */
  #break(why: string, hasTimedOut = false): void {
    if (this.#state === 'closed') return
    const wasOpen = this.#state === 'open'
    this.#markClosed(why)
    this.#stream.sendLast({ kind: 'reset' })
    if (wasOpen) this.local.closed(this, hasTimedOut)
    else this.#dialled?.broken?.()
  }

  /** Answers data for a closed connection with a reset, as in RFC 9293, 3.10.7.1. */
  #resetAgain(): void {
    this.#stream.resendLast({ kind: 'reset' })
  }

  #markClosed(why: string): void {
    this.#state = 'closed'
    this.#keepAlive?.cancel()
    for (const resolve of this.#pings.splice(0)) resolve(false)
    this.#channels.fail(why)
  }
}
