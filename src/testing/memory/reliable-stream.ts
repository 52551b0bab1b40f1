import Denque from 'denque'
import { backoff } from '../../base/backoff.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { ChannelPurpose } from '../../tracker/ports.ts'
import { CPU_MS, spend } from './cpu-costs.ts'
import { deliveryDelays } from './settings.ts'
import type { NetworkSettings } from './settings.ts'

/** First wait before a lost piece is sent again: the shortest retransmission time-out of TCP on Linux. */
const RETRANSMIT_MS = 200

/** Longest wait between two attempts. TCP waits up to two minutes, but simulations should use a healed link soon. */
const RETRANSMIT_MAX_MS = { real: 120_000, quick: 1_000 }

/** The data of one TCP packet, and what gossipsub, yamux and Noise add to a message. */
const PACKET_BYTES = 1_448
export const ENVELOPE_BYTES = 190

/** One end of a link. */
export interface LinkEnd {
  readonly address: string
  /** Runs what arrives here. Tests stall a process by its clock. */
  readonly clock: Clock
  /** The host of a stopped process still answers for it, with resets and refusals. */
  state: 'new' | 'running' | 'stopped'
}

/** A message of the node, as the link policy sees it. Other pieces only maintain the connection. */
export interface MessageInfo {
  readonly kind: 'gossip' | ChannelPurpose
  readonly payload: Uint8Array
}

interface Queued<P> {
  readonly piece: P
  readonly info: MessageInfo | undefined
}

/**
 * One direction of a connection. Like TCP, it delivers every piece once and in order. A lost piece is sent again, and
 * delays the pieces after it. On a `realistic` network these then share packets. Otherwise each would risk a loss of its
 * own, and a link that loses a fifth would carry only 15 messages a second.
 */
export class ReliableStream<P> {
  readonly #settings: NetworkSettings
  readonly #from: LinkEnd
  readonly #to: LinkEnd
  readonly #deliver: (piece: P) => void
  readonly #queue = new Denque<Queued<P>>()
  /** Every arrival delivers the first of these, so that equal arrival times cannot change the order. */
  readonly #inFlight = new Denque<Queued<P>>()
  #retry: Timer | undefined
  #retries = 0
  #notBefore = 0
  #giveUpAt = Infinity

  constructor(settings: NetworkSettings, from: LinkEnd, to: LinkEnd, deliver: (piece: P) => void) {
    this.#settings = settings
    this.#from = from
    this.#to = to
    this.#deliver = deliver
  }

  /** Nothing waits to be sent again. */
  get isIdle(): boolean {
    return this.#queue.length === 0
  }

  send(piece: P, info?: MessageInfo): void {
    spend(this.#from.clock, CPU_MS.message)
    this.#queue.push({ piece, info })
    if (this.#retry === undefined) this.#pump()
  }

  /** Pieces sent from now on arrive at this time of the network's clock or later. */
  delayUntil(at: number): void {
    this.#notBefore = Math.max(this.#notBefore, at)
  }

  /**
   * Sends the last piece. Drops pieces that are not in flight yet. Gives up on a lost last piece after
   * `partitionNoticeMs`.
   */
  sendLast(piece: P): void {
    this.#queue.clear()
    this.#giveUpAt = this.#settings.clock.now() + this.#settings.partitionNoticeMs
    this.send(piece)
  }

  /** Sends the last piece again at once, in answer to something that arrived after it. */
  resendLast(piece: P): void {
    this.#retry?.cancel()
    this.#retry = undefined
    this.#retries = 0
    this.sendLast(piece)
  }

  #pump(): void {
    const { clock, realistic } = this.#settings
    let room = 0
    for (;;) {
      const next = this.#queue.peekFront()
      if (next === undefined) return
      const bytes = ENVELOPE_BYTES + (next.info?.payload.length ?? 0)
      const sharesPacket = realistic && bytes <= room
      room = (sharesPacket ? room : PACKET_BYTES) - bytes
      const [delay] = deliveryDelays(this.#settings, {
        from: this.#from.address,
        to: this.#to.address,
        kind: next.info?.kind ?? 'control',
        payload: next.info?.payload,
        ...(sharesPacket && { sharesPacket }),
      })
      if (delay === undefined) {
        this.#retryLater()
        return
      }
      this.#retries = 0
      this.#queue.shift()
      this.#inFlight.push(next)
      this.delayUntil(clock.now() + delay)
      const receiver = this.#to.state === 'stopped' ? clock : this.#to.clock
      receiver.setTimer(() => this.#arrive(), this.#notBefore - clock.now())
    }
  }

  #retryLater(): void {
    const { clock } = this.#settings
    if (clock.now() >= this.#giveUpAt) {
      this.#queue.clear()
      return
    }
    const mostMs = RETRANSMIT_MAX_MS[this.#settings.realistic ? 'real' : 'quick']
    this.#retry = clock.setTimer(
      () => {
        this.#retry = undefined
        this.#pump()
      },
      backoff(RETRANSMIT_MS, mostMs, this.#retries++),
    )
  }

  #arrive(): void {
    const next = this.#inFlight.shift()
    if (next === undefined) return
    spend(this.#to.clock, CPU_MS.message + CPU_MS.byte * (next.info?.payload.length ?? 0))
    this.#deliver(next.piece)
  }
}
