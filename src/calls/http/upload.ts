import { Blob } from 'node:buffer'
import { toError } from '../../base/errors.ts'
import { isBlob, isBytes } from '../../base/realms.ts'

/** The call that sends an upload. */
export interface UploadOwner {
  /** From now on, the call waits for the source of the body, or for the instance. */
  waitsFor(side: 'source' | 'instance'): void
  fail(error: Error): void
}

type Chunk = Promise<IteratorResult<unknown>>

/**
 * What Node writes to a socket before it waits. A longer body is sent in parts of this size, because only then is its progress
 * visible. So much of a stream is kept to send it again.
 */
const PART_BYTES = 65_536

/** Whether a body that is no stream needs several parts. */
export const isLong = (body: unknown): body is string | Uint8Array | Blob =>
  (typeof body === 'string' || isBytes(body) ? body.length : isBlob(body) ? body.size : 0) > PART_BYTES

function* partsOf(chunk: unknown): Iterable<unknown> {
  const bytes = isBytes(chunk) ? chunk : Buffer.from(chunk as string)
  if (bytes.length <= PART_BYTES) yield bytes
  else for (let at = 0; at < bytes.length; at += PART_BYTES) yield bytes.subarray(at, at + PART_BYTES)
}

/** A long body that can be sent again. As a blob, it tells undici its length. */
export class LongBody extends Blob {
  readonly #chunks: () => AsyncIterable<unknown> | Iterable<unknown>
  readonly #owner: UploadOwner

  constructor(body: string | Uint8Array | Blob, owner: UploadOwner) {
    super([], { type: isBlob(body) ? body.type : '' })
    Object.defineProperty(this, 'size', { value: isBlob(body) ? body.size : Buffer.byteLength(body) })
    this.#chunks = () => (isBlob(body) ? body.stream() : [body])
    this.#owner = owner
  }

  override stream(): never {
    return this.#parts() as never
  }

  async *#parts(): AsyncIterable<unknown> {
    try {
      for await (const chunk of this.#chunks()) {
        for (const part of partsOf(chunk)) {
          this.#owner.waitsFor('instance')
          yield part
        }
      }
    } catch (error) {
      // A blob may stand for a file, and reading that can fail. The call then ends here, so that the error does not
      // count against the instance.
      this.#owner.fail(toError(error))
      throw error
    }
  }
}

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

  constructor(body: AsyncIterable<unknown>, owner: UploadOwner) {
    this.#body = body
    this.#owner = owner
  }

  get canRestart(): boolean {
    return this.#source === undefined || this.#kept !== undefined
  }

  /** Returns the body from its start. A further call needs `canRestart`. */
  read(keepsStart: boolean): AsyncIterable<unknown> {
    if (this.#source === undefined) this.#kept = keepsStart ? [] : undefined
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
        if (chunk.done === true) {
          this.#owner.waitsFor('instance')
          return
        }
        for (const part of partsOf(chunk.value)) {
          this.#owner.waitsFor('instance')
          yield part
        }
      }
    } catch (error) {
      this.#owner.fail(toError(error))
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
      // The chunk is kept to send it again. It is copied, because the source may reuse its buffer for the next chunk.
      const value = Buffer.from(chunk.value as Uint8Array)
      if ((this.#keptBytes += value.length) > PART_BYTES) this.#kept = undefined
      return { value }
    })
    this.#kept.push(copy)
    return copy
  }
}
