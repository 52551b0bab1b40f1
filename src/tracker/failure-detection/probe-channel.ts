import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import {
  decodeProbeMessage,
  encodeProbeMessage,
  type LinkNews,
  type ProbeMessage,
} from '../../wire/probe-message.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Channel } from '../ports.ts'
import { NORMAL_DELAY_MS } from '../../base/time/ticker.ts'

export interface ProbeChannelPorts {
  /** Rejects when the channel cannot be opened, or when the signal aborts. */
  readonly open: (signal: AbortSignal) => Promise<Channel>
  /** The peer sent a message. Also called for an answer that is too late. */
  readonly heard: () => void
  /** The fields to add to the ping that is being sent. */
  readonly news: () => LinkNews
  /** A pong with these fields has arrived. */
  readonly received: (news: LinkNews) => void
  /** An answer took so long, or a timer was so late. */
  readonly delayed: (ms: number) => void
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
  readonly answer: 'pong' | 'pingResult' | 'proof' | 'releaseResult'
  /** Undefined: there was no answer in time. */
  readonly settle: (answer: ProbeMessage | undefined) => void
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
  #roundTripMs: number | undefined
  /** The ping on the open channel that has no answer yet. `sentAt` is undefined while the channel opens. */
  #openPing: { sentAt?: number } | undefined

  constructor(clock: Clock, ports: ProbeChannelPorts) {
    this.#clock = clock
    this.#ports = ports
  }

  get counts(): ProbeCounts {
    return { asked: this.#pings, unanswered: this.#unanswered, roundTripMs: this.#roundTripMs }
  }

  /**
   * Resolves with true if the peer answers in time. Never rejects.
   *
   * The peer answers in order. So while a ping is on its way, this waits for that answer, and sends nothing. Otherwise the
   * probes of all its neighbours would pile up at a slow node.
   */
  async ping(timeoutMs: number): Promise<boolean> {
    this.#pings++
    const pong = await this.#probe((number) => ({ kind: 'ping', number }), 'pong', timeoutMs)
    const answered = pong !== undefined
    this.#unanswered = answered ? 0 : this.#unanswered + 1
    return answered
  }

  /** Like `ping`, but shows that the peer lives after this call. The answer to a ping on its way may be much older. */
  async pingAnew(timeoutMs: number): Promise<boolean> {
    return (this.#openPing === undefined || (await this.ping(timeoutMs))) && this.ping(timeoutMs)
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

  /** Resolves with true if the peer agrees in time that this node closes their connection. Never rejects. */
  async requestRelease(timeoutMs: number): Promise<boolean> {
    const result = await this.#probe((number) => ({ kind: 'release', number }), 'releaseResult', timeoutMs)
    return result?.kind === 'releaseResult' && result.agreed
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
            this.#ports.delayed(this.#clock.now() - dueAt)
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
    if (message.kind === 'ping' && this.#openPing !== undefined) return
    if (message.kind === 'ping') this.#openPing = {}
    try {
      const channel = await this.#open()
      // The time to open the channel does not count.
      if (message.kind === 'ping') this.#openPing = { sentAt: this.#clock.now() }
      const sent = message.kind === 'ping' ? { ...message, ...this.#ports.news() } : message
      await channel.send(encodeProbeMessage(sent))
    } catch {
      // The probe stays unanswered and times out.
      this.#openPing = undefined
    }
  }

  #open(): Promise<Channel> {
    if (this.#channel !== undefined) return this.#channel
    const channel = this.#ports.open(this.#stopped.signal)
    this.#channel = channel
    void channel
      .then((open) => readProbes(open, (message) => this.#receive(message), this.#ports.rejected))
      .catch(() => undefined)
      .finally(() => (this.#channel = this.#openPing = undefined))
    return channel
  }

  #receive(message: ProbeMessage): void {
    this.#ports.heard()
    const probe = this.#pending.get(message.number)
    if (message.kind === 'pong') {
      this.#ports.received(message)
      this.#receivePong(message)
    } else if (probe?.answer === message.kind) probe.settle(message)
  }

  /** Measures the answer, in time or late. */
  #receivePong(pong: ProbeMessage): void {
    const sentAt = this.#openPing?.sentAt
    if (sentAt === undefined) return
    this.#openPing = undefined
    this.#roundTripMs = this.#clock.now() - sentAt
    this.#ports.delayed(this.#roundTripMs)
    for (const { answer, settle } of this.#pending.values()) if (answer === 'pong') settle(pong)
  }
}
