import { toError } from '../base/errors.ts'

/** The call that sends an upload. */
export interface UploadOwner {
  /** From now on, the call waits for the source of the body, or for the instance. */
  waitsFor(side: 'source' | 'instance'): void
  abort(reason: Error): void
}

type Chunk = Promise<IteratorResult<unknown>>

/** So much of a stream is kept to send it again. It is what Node writes to a socket before it waits. */
const MAX_KEPT_BYTES = 65_536

/** A body that is a stream. It is read only when there is a connection. */
export class Upload {
  readonly #body: AsyncIterable<unknown>
  readonly #owner: UploadOwner
  #source: AsyncIterator<unknown> | undefined
  /** All chunks so far. The last one may not have arrived. Undefined if the body cannot be read again. */
  #kept: Chunk[] | undefined
  #keptBytes = 0
  /** Counts the calls of `read`. Only the last reader may go on. */
  #turn = 0
  #isReading = false

  constructor(body: AsyncIterable<unknown>, owner: UploadOwner, keepsStart: boolean) {
    this.#body = body
    this.#owner = owner
    this.#kept = keepsStart ? [] : undefined
  }

  get canRestart(): boolean {
    return this.#kept !== undefined
  }

  /** Returns the body from its start. A further call needs `canRestart`. */
  read(): AsyncIterable<unknown> {
    this.#isReading = false
    return this.#chunks(++this.#turn, [...(this.#kept ?? [])])
  }

  /** The call has ended. The source closes with its reader. */
  end(): void {
    this.#kept = undefined
    if (!this.#isReading) Promise.resolve(this.#source?.return?.()).catch(() => undefined)
  }

  async *#chunks(turn: number, earlier: Chunk[]): AsyncIterable<unknown> {
    if (turn === this.#turn) this.#isReading = true
    try {
      while (turn === this.#turn) {
        this.#owner.waitsFor('source')
        const chunk = await (earlier.shift() ?? this.#next())
        if (turn !== this.#turn) return
        this.#owner.waitsFor('instance')
        if (chunk.done === true) return
        yield chunk.value
      }
    } catch (error) {
      this.#owner.abort(toError(error))
      throw error
    } finally {
      if (turn === this.#turn) {
        this.#isReading = false
        if (!this.canRestart) this.end()
      }
    }
  }

  #next(): Chunk {
    const next = (this.#source ??= this.#body[Symbol.asyncIterator]()).next()
    if (this.#kept === undefined) return next
    const copy = Promise.resolve(next).then((chunk) => {
      if (chunk.done === true) return chunk
      // The source may use its buffer again.
      const value = Buffer.from(chunk.value as Uint8Array)
      if ((this.#keptBytes += value.length) > MAX_KEPT_BYTES) this.#kept = undefined
      return { value }
    })
    this.#kept.push(copy)
    return copy
  }
}
