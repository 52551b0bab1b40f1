import { Duplex } from 'node:stream'
import type { Timer } from '../../base/time/clock.ts'
import { queueMicrotask } from '../../base/timers.ts'
import type { Host } from '../memory/network.ts'

/**
 * One end of a stream of bytes within one process, with what `node:http` and usual middleware need of a socket. Its
 * time-out runs on the clock of that process. After a crash it carries nothing, so that no code of the process runs.
 */
export class Pipe extends Duplex {
  bytesRead = 0
  bytesWritten = 0
  remoteAddress: string | undefined
  readonly #host: Host
  #other: Pipe = this
  /** Completes the write of the other end that has filled the buffer. */
  #onRoom: (() => void) | undefined
  #timeoutMs = 0
  #timer: Timer | undefined

  private constructor(host: Host) {
    super({ allowHalfOpen: false })
    this.#host = host
  }

  static pair(host: Host): readonly [Pipe, Pipe] {
    const [a, b] = [new Pipe(host), new Pipe(host)]
    a.#other = b
    b.#other = a
    return [a, b]
  }

  override _write(chunk: Buffer, _: string, done: () => void): void {
    this.bytesWritten += chunk.length
    this.#restartTimer()
    this.#send((other) => {
      other.bytesRead += chunk.length
      other.#restartTimer()
      // A copy, because the writer may use its buffer again.
      if (other.push(Buffer.from(chunk))) done()
      else other.#onRoom = done
    })
  }

  override _read(): void {
    const onRoom = this.#onRoom
    this.#onRoom = undefined
    onRoom?.()
  }

  override _final(done: () => void): void {
    this.#sendEnd()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#timer?.cancel()
    // As in TCP, the other end can still read what was sent, unless this end leaves data unread.
    if (this.#onRoom === undefined) this.#sendEnd()
    else this.#send((other) => other.destroy())
    done(error)
  }

  setTimeout(ms: number, callback?: () => void): this {
    this.#timeoutMs = ms
    if (callback !== undefined) this.once('timeout', callback)
    this.#restartTimer()
    return this
  }

  readonly setNoDelay = (): this => this
  readonly setKeepAlive = (): this => this
  readonly ref = (): this => this
  readonly unref = (): this => this

  #sendEnd(): void {
    this.#send((other) => {
      other.push(null)
      // Without a read, an idle stream would not emit `end`.
      other.read(0)
    })
  }

  #send(arrive: (other: Pipe) => void): void {
    queueMicrotask(() => {
      if (!this.#host.hasCrashed && !this.#other.destroyed) arrive(this.#other)
    })
  }

  #restartTimer(): void {
    this.#timer?.cancel()
    if (this.#timeoutMs > 0 && !this.destroyed)
      this.#timer = this.#host.process.clock.setTimer(() => this.emit('timeout'), this.#timeoutMs)
  }
}
