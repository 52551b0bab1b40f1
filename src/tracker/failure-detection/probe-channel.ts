import { BoundedMap } from '../../base/bounded-map.ts'
import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import { decodeProbeMessage, encodeProbeMessage, type ProbeMessage } from '../../wire/probe-message.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Channel } from '../ports.ts'
import { NORMAL_DELAY_MS } from '../../base/time/ticker.ts'

export interface ProbeChannelPorts {
  /** Rejects when the channel cannot be opened, or when the signal aborts. */
  readonly open: (signal: AbortSignal) => Promise<Channel>
  /** The peer sent a message. Also called for an answer that is too late. */
  readonly heard: () => void
  /** A timer fired late because this node's own event loop was blocked. */
  readonly late: () => void
  /** The peer sent an invalid message. */
  readonly rejected: (error: RollcallError) => void
}

/** One error for all channels, because to create one takes long. */
const ENDED = new RollcallError('ROLLCALL_SYNC_FAILED', 'the probe channel has ended')

/** Reads a probe channel until it ends, and aborts it at the first invalid message. Never rejects. */
export async function readProbes(
  channel: Channel,
  receive: (message: ProbeMessage) => Promise<void> | void,
  rejected: (error: RollcallError) => void,
): Promise<void> {
  try {
    for await (const bytes of channel.messages) {
      const message = decode(bytes, rejected)
      if (message === 'broken') break
      if (message !== undefined) await receive(message)
    }
  } catch {
    // A broken channel needs no report: the missing answers show it.
  }
  channel.abort(ENDED)
}

/** Undefined for a message kind of a later protocol version, which is ignored. */
function decode(
  bytes: Uint8Array,
  rejected: (error: RollcallError) => void,
): ProbeMessage | 'broken' | undefined {
  try {
    return decodeProbeMessage(bytes)
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    rejected(error)
    return error.code === 'ROLLCALL_MESSAGE_UNKNOWN' ? undefined : 'broken'
  }
}

/** Results of the pings to one peer. */
export interface ProbeCounts {
  readonly asked: number
  /** Unanswered pings in a row, up to now. */
  readonly unanswered: number
  /** Round trip of the last ping that was answered, ms. */
  readonly roundTripMs: number | undefined
}

interface PendingProbe {
  readonly answer: 'pong' | 'pingResult' | 'proof'
  /** Undefined: there was no answer in time. */
  readonly settle: (answer: ProbeMessage | undefined) => void
}

/** Unanswered pings whose times are kept, to measure late answers too. */
const MAX_PING_TIMES = 8

interface Estimate {
  readonly smoothedMs: number
  readonly variationMs: number
}

function refine(estimate: Estimate | undefined, ms: number): Estimate {
  if (estimate === undefined) return { smoothedMs: ms, variationMs: ms / 2 }
  const { smoothedMs, variationMs } = estimate
  return {
    smoothedMs: 0.875 * smoothedMs + 0.125 * ms,
    variationMs: 0.75 * variationMs + 0.25 * Math.abs(smoothedMs - ms),
  }
}

/**
 * Estimates how long a peer usually takes to answer, as TCP does for its retransmissions (RFC 6298, section 2). A peer that
 * hung answers all its pings at once. Only the last of these answers counts, because the others show how long it hung.
 */
class RoundTrips {
  #estimate: Estimate | undefined
  /** The estimate when the last ping was sent. */
  #before: Estimate | undefined
  #lastMs: number | undefined

  get lastMs(): number | undefined {
    return this.#lastMs
  }

  /** A later answer is unusual, ms. Undefined before the first measurement. */
  get usualMs(): number | undefined {
    return this.#estimate && this.#estimate.smoothedMs + 4 * this.#estimate.variationMs
  }

  /** A ping is sent. */
  begin(): void {
    this.#before = this.#estimate
  }

  add(ms: number): void {
    this.#lastMs = ms
    this.#estimate = refine(this.#before, ms)
  }
}

/** Sends probes to one peer. The channel is opened for the first probe, and again after it broke. */
export class ProbeChannel {
  readonly #clock: Clock
  readonly #ports: ProbeChannelPorts
  /** Unanswered probes by number. */
  readonly #pending = new Map<number, PendingProbe>()
  readonly #stopped = new AbortController()
  #channel: Promise<Channel> | undefined
  #lastNumber = 0
  #pings = 0
  #unanswered = 0
  readonly #roundTrips = new RoundTrips()
  /** When each unanswered ping was sent. Oldest first. */
  readonly #pingedAt = new BoundedMap<number, number>(MAX_PING_TIMES)

  constructor(clock: Clock, ports: ProbeChannelPorts) {
    this.#clock = clock
    this.#ports = ports
  }

  get counts(): ProbeCounts {
    return { asked: this.#pings, unanswered: this.#unanswered, roundTripMs: this.#roundTrips.lastMs }
  }

  /** An answer to a ping that takes longer than this is unusual for the peer, ms. Undefined if nothing is known. */
  get usualMs(): number | undefined {
    return this.#roundTrips.usualMs
  }

  /** Resolves with true if the peer answers in time. Never rejects. */
  async ping(timeoutMs: number): Promise<boolean> {
    this.#pings++
    const pong = await this.#probe((number) => ({ kind: 'ping', number }), 'pong', timeoutMs)
    const answered = pong !== undefined
    this.#unanswered = answered ? 0 : this.#unanswered + 1
    return answered
  }

  /** Asks the peer to ping `node`. Resolves with true if the peer reports an answer in time. Never rejects. */
  async requestPing(node: NodeId, timeoutMs: number): Promise<boolean> {
    const request = (number: number): ProbeMessage => ({ kind: 'pingRequest', number, node })
    const result = await this.#probe(request, 'pingResult', timeoutMs)
    return result?.kind === 'pingResult' && result.alive
  }

  /** Asks the peer for a signature of `node`, as base64. Resolves with '' if there is none in time. Never rejects. */
  async requestProof(node: NodeId, nonce: string, timeoutMs: number): Promise<string> {
    const request = (number: number): ProbeMessage => ({ kind: 'proofRequest', number, node, nonce })
    const proof = await this.#probe(request, 'proof', timeoutMs)
    return proof?.kind === 'proof' ? proof.signature : ''
  }

  /** Ends all pending probes as unanswered. */
  stop(): void {
    this.#stopped.abort(ENDED)
    for (const { settle } of this.#pending.values()) settle(undefined)
    void this.#channel?.then((channel) => channel.abort(ENDED)).catch(() => undefined)
  }

  #probe(
    messageOf: (number: number) => ProbeMessage,
    answer: PendingProbe['answer'],
    timeoutMs: number,
  ): Promise<ProbeMessage | undefined> {
    this.#lastNumber++
    const number = this.#lastNumber
    return new Promise((resolve) => {
      let timer: Timer | undefined
      const settle: PendingProbe['settle'] = (message) => {
        this.#pending.delete(number)
        timer?.cancel()
        resolve(message)
      }
      this.#pending.set(number, { answer, settle })
      const wait = (): void => {
        const dueAt = this.#clock.now() + timeoutMs
        timer = this.#clock.setTimer(() => {
          if (this.#clock.now() - dueAt > NORMAL_DELAY_MS) {
            // This process was blocked, and the answer may have arrived meanwhile. So the peer gets more time.
            this.#ports.late()
            wait()
          } else {
            // One more turn of the event loop, to read an answer that has already arrived.
            timer = this.#clock.setTimer(() => settle(undefined), 0)
          }
        }, timeoutMs)
      }
      wait()
      void this.#send(messageOf(number))
    })
  }

  async #send(message: ProbeMessage): Promise<void> {
    try {
      const channel = await this.#open()
      // The time to open the channel does not count.
      if (message.kind === 'ping') this.#rememberPing(message.number)
      await channel.send(encodeProbeMessage(message))
    } catch {
      // The probe stays unanswered and times out.
    }
  }

  #open(): Promise<Channel> {
    if (this.#channel !== undefined) return this.#channel
    const channel = this.#ports.open(this.#stopped.signal)
    this.#channel = channel
    void channel
      .then((open) => readProbes(open, (message) => this.#receive(message), this.#ports.rejected))
      .catch(() => undefined)
      .finally(() => (this.#channel = undefined))
    return channel
  }

  #rememberPing(number: number): void {
    this.#roundTrips.begin()
    this.#pingedAt.set(number, this.#clock.now())
  }

  /** Measures an answer, in time or late. The peer answers in order, so earlier pings stay unanswered. */
  #measure(number: number): void {
    const sentAt = this.#pingedAt.get(number)
    if (sentAt === undefined) return
    this.#roundTrips.add(this.#clock.now() - sentAt)
    for (const earlier of this.#pingedAt.keys()) if (earlier <= number) this.#pingedAt.delete(earlier)
  }

  #receive(message: ProbeMessage): void {
    this.#ports.heard()
    if (message.kind === 'pong') this.#measure(message.number)
    const probe = this.#pending.get(message.number)
    if (probe?.answer === message.kind) probe.settle(message)
  }
}
