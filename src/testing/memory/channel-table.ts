import { RollcallError } from '../../base/errors.ts'
import type { Channel, ChannelPurpose } from '../../tracker/ports.ts'
import { MemoryChannel } from './channel.ts'
import type { MessageInfo } from './reliable-stream.ts'

/** What the two ends of a connection send each other about their channels. */
export type ChannelSignal =
  | { readonly kind: 'open'; readonly channel: number; readonly purpose: ChannelPurpose }
  | { readonly kind: 'opened' | 'end' | 'abort'; readonly channel: number }
  | { readonly kind: 'data'; readonly channel: number; readonly payload: Uint8Array }
  | { readonly kind: 'credit'; readonly channel: number; readonly bytes: number }

export interface ChannelTableOptions {
  /** One end numbers its channels 1, 3, 5…, the other end 2, 4, 6… */
  readonly firstNumber: 1 | 2
  readonly windowBytes: number
  readonly send: (signal: ChannelSignal, info?: MessageInfo) => void
  /** The other end opened a channel. */
  readonly incoming: (purpose: ChannelPurpose, channel: Channel) => void
}

interface Opening {
  readonly opened: () => void
  readonly failed: (cause: unknown) => void
}

/** One error for all channels, because to create one takes long. */
const ABORTED = new RollcallError('ROLLCALL_SYNC_FAILED', 'the peer aborted the channel')

/** The channels of one end of a connection. */
export class ChannelTable {
  readonly #options: ChannelTableOptions
  readonly #channels = new Map<number, MemoryChannel>()
  readonly #openings = new Map<number, Opening>()
  #nextNumber: number

  constructor(options: ChannelTableOptions) {
    this.#options = options
    this.#nextNumber = options.firstNumber
  }

  /** Resolves when the peer has accepted the channel. Rejects with `ROLLCALL_PEER_UNREACHABLE`. */
  open(purpose: ChannelPurpose, signal: AbortSignal): Promise<Channel> {
    return new Promise((resolve, reject) => {
      const number = this.#nextNumber
      this.#nextNumber += 2
      const onAbort = (): void => {
        this.#settle(number)?.failed(signal.reason)
        channel.abort(ABORTED)
      }
      const failed = (cause: unknown): void => {
        signal.removeEventListener('abort', onAbort)
        reject(
          new RollcallError('ROLLCALL_PEER_UNREACHABLE', 'the peer did not accept the channel', { cause }),
        )
      }
      if (signal.aborted) {
        failed(signal.reason)
        return
      }
      const channel = this.#add(number, purpose)
      const opened = (): void => {
        signal.removeEventListener('abort', onAbort)
        resolve(channel)
      }
      signal.addEventListener('abort', onAbort)
      this.#openings.set(number, { opened, failed })
      this.#options.send({ kind: 'open', channel: number, purpose })
    })
  }

  receive(signal: ChannelSignal): void {
    if (signal.kind === 'open') {
      const channel = this.#add(signal.channel, signal.purpose)
      this.#options.send({ kind: 'opened', channel: signal.channel })
      this.#options.incoming(signal.purpose, channel)
      return
    }
    // Undefined when this end aborted the channel while the signal was in flight.
    const channel = this.#channels.get(signal.channel)
    switch (signal.kind) {
      case 'opened':
        this.#settle(signal.channel)?.opened()
        return
      case 'data':
        channel?.receive(signal.payload)
        return
      case 'credit':
        channel?.receiveCredit(signal.bytes)
        return
      case 'end':
        channel?.receiveEnd()
        return
      case 'abort':
        this.#settle(signal.channel)?.failed(ABORTED)
        channel?.break(ABORTED)
    }
  }

  /** The connection broke. */
  fail(why: string): void {
    // Most connections have no open channel when they close, and an error takes long to create.
    if (this.#channels.size === 0) return
    const error = new RollcallError('ROLLCALL_SYNC_FAILED', why)
    for (const number of [...this.#openings.keys()]) this.#settle(number)?.failed(error)
    for (const channel of [...this.#channels.values()]) channel.break(error)
  }

  #settle(number: number): Opening | undefined {
    const opening = this.#openings.get(number)
    this.#openings.delete(number)
    return opening
  }

  #add(number: number, purpose: ChannelPurpose): MemoryChannel {
    const { send, windowBytes } = this.#options
    const channel = new MemoryChannel(
      {
        data: (payload) => send({ kind: 'data', channel: number, payload }, { kind: purpose, payload }),
        credit: (bytes) => send({ kind: 'credit', channel: number, bytes }),
        end: () => send({ kind: 'end', channel: number }),
        abort: () => send({ kind: 'abort', channel: number }),
        closed: () => this.#channels.delete(number),
      },
      windowBytes,
    )
    this.#channels.set(number, channel)
    return channel
  }
}
