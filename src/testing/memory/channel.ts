import { RollcallError } from '../../base/errors.ts'
import type { Channel } from '../../tracker/ports.ts'

/** Sends signals to the other end of a channel. */
export interface ChannelOutput {
  data(payload: Uint8Array): void
  /** The reader has consumed this many bytes. */
  credit(bytes: number): void
  /** This end sends no more messages. */
  end(): void
  /** Both directions end at once. */
  abort(): void
  /** The channel is over: this end needs no more signals. */
  closed(): void
}

interface Waiting {
  readonly message: Uint8Array
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

interface Reader {
  readonly resolve: (result: IteratorResult<Uint8Array, undefined>) => void
  readonly reject: (error: Error) => void
}

const DONE: IteratorResult<Uint8Array, undefined> = { done: true, value: undefined }

/**
 * Copies a message, because the sender may reuse its buffer, as with a real network. A short copy is a part of Node's
 * buffer pool. Memory of its own would take longer than the rest of the delivery.
 */
export function copyOf(message: Uint8Array): Uint8Array {
  const { buffer, byteOffset, length } = Buffer.from(message)
  return new Uint8Array(buffer, byteOffset, length)
}

/**
 * One end of a channel. `windowBytes` limits the data that is in flight or unread. The message that exceeds the limit
 * is still sent. Then `send` waits for the reader.
 */
export class MemoryChannel implements Channel {
  readonly #output: ChannelOutput
  readonly #windowBytes: number
  /** Bytes that may still be sent. Below 0 after a message that exceeded the window. */
  #credit: number
  #waiting: Waiting[] = []
  #sending: 'open' | 'closing' | 'ended' = 'open'
  #closed: (() => void)[] = []
  #inbox: Uint8Array[] = []
  #reader: Reader | undefined
  #reading: 'open' | 'ended' | 'left' = 'open'
  /** Bytes consumed but not yet credited to the sender. */
  #uncredited = 0
  #broken: Error | undefined

  constructor(output: ChannelOutput, windowBytes: number) {
    this.#output = output
    this.#windowBytes = windowBytes
    this.#credit = windowBytes
  }

  send(message: Uint8Array): Promise<void> {
    if (this.#broken !== undefined) return Promise.reject(this.#broken)
    if (this.#sending !== 'open') {
      return Promise.reject(new RollcallError('ROLLCALL_SYNC_FAILED', 'the channel is closed'))
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ message: copyOf(message), resolve, reject })
      this.#flush()
    })
  }

  readonly messages: AsyncIterable<Uint8Array> = {
    [Symbol.asyncIterator]: () => ({
      next: () => this.#read(),
      return: () => {
        this.#leave()
        return Promise.resolve(DONE)
      },
    }),
  }

  close(): Promise<void> {
    if (this.#broken !== undefined || this.#sending === 'ended') return Promise.resolve()
    this.#sending = 'closing'
    return new Promise((resolve) => {
      this.#closed.push(resolve)
      this.#flush()
    })
  }

  abort(reason: Error): void {
    if (this.#broken !== undefined || this.#isOver()) return
    this.#output.abort()
    this.#inbox = []
    this.break(reason)
  }

  /** The other end sent a message. */
  receive(message: Uint8Array): void {
    if (this.#broken !== undefined || this.#reading !== 'open') return
    const reader = this.#reader
    if (reader === undefined) {
      this.#inbox.push(message)
      return
    }
    this.#reader = undefined
    this.#consume(message)
    reader.resolve({ done: false, value: message })
  }

  /** The other end consumed this many bytes. */
  receiveCredit(bytes: number): void {
    this.#credit += bytes
    this.#flush()
  }

  /** The other end sends no more messages. */
  receiveEnd(): void {
    if (this.#reading === 'open') this.#reading = 'ended'
    this.#reader?.resolve(DONE)
    this.#reader = undefined
    if (this.#isOver()) this.#output.closed()
  }

  /**
   * The channel broke. Messages that have arrived can still be read. After them, reading throws. Sending throws at
   * once.
   */
  break(error: Error): void {
    if (this.#broken !== undefined) return
    this.#broken = error
    const waiting = this.#waiting
    this.#waiting = []
    for (const { reject } of waiting) reject(error)
    this.#reader?.reject(error)
    this.#reader = undefined
    this.#settleClosed()
    this.#output.closed()
  }

  #isOver(): boolean {
    return this.#sending === 'ended' && this.#reading !== 'open'
  }

  #flush(): void {
    while (this.#credit > 0) {
      const next = this.#waiting.shift()
      if (next === undefined) break
      this.#credit -= next.message.length
      this.#output.data(next.message)
      next.resolve()
    }
    if (this.#sending !== 'closing' || this.#waiting.length > 0) return
    this.#sending = 'ended'
    this.#output.end()
    this.#settleClosed()
    this.#endIfLeft()
  }

  #settleClosed(): void {
    const closed = this.#closed
    this.#closed = []
    for (const resolve of closed) resolve()
  }

  #read(): Promise<IteratorResult<Uint8Array, undefined>> {
    const message = this.#inbox.shift()
    if (message !== undefined) {
      this.#consume(message)
      return Promise.resolve({ done: false, value: message })
    }
    if (this.#reading !== 'open') return Promise.resolve(DONE)
    if (this.#broken !== undefined) return Promise.reject(this.#broken)
    return new Promise((resolve, reject) => {
      this.#reader = { resolve, reject }
    })
  }

  /** Credits the sender after each half of the window. So it never waits while there is room, and gets few signals. */
  #consume(message: Uint8Array): void {
    this.#uncredited += message.length
    if (this.#broken !== undefined || this.#uncredited < this.#windowBytes / 2) return
    this.#output.credit(this.#uncredited)
    this.#uncredited = 0
  }

  #leave(): void {
    if (this.#reading === 'left') return
    this.#inbox = []
    const open = this.#reading === 'open'
    this.#reading = 'left'
    if (open) this.#endIfLeft()
  }

  /** Closes a channel that this end neither reads nor writes. The abort wakes a peer that waits to send. */
  #endIfLeft(): void {
    if (!this.#isOver() || this.#broken !== undefined) return
    if (this.#reading === 'left') this.#output.abort()
    this.#output.closed()
  }
}
