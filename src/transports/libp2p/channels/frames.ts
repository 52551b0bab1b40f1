import { RollcallError } from '../../../base/errors.ts'

// Each message is sent as its length (uint32, big endian) and its bytes.

/** In place of a length: the sender has finished. Without it, a dropped connection would look like a clean end. */
export const END_MARK = 0xffff_ffff
export const HEADER_BYTES = 4
const NOTHING = Buffer.alloc(0)

/** Buffers that no reader is using. A few are enough, because a message is mostly read in the turn in which it is taken. */
const spares: Buffer[] = []
const MAX_SPARES = 4

export function headerOf(length: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt32BE(length)
  return header
}

/** Cuts a stream of bytes into messages. Memory is allocated as bytes arrive, never for an announced length. */
export class FrameReader {
  readonly #maxMessageBytes: number
  /** The oldest bytes, with the place of the first unread one, and those after them. */
  #first: Buffer = NOTHING
  #at = 0
  #later: Buffer[] = []
  #unreadBytes = 0
  readonly #lends: boolean
  /** The memory of the last message, if it is only lent. */
  #lent: Buffer | undefined

  /**
   * @param lends - a message is valid only until the next call of `take`. A new buffer for each long message makes V8 collect the
   * whole heap several times a second
   */
  constructor(maxMessageBytes: number, lends = false) {
    this.#maxMessageBytes = maxMessageBytes
    this.#lends = lends
  }

  get isInMessage(): boolean {
    return this.#unreadBytes > 0
  }

  add(bytes: Uint8Array): void {
    const chunk = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    if (this.#unreadBytes > 0) this.#later.push(chunk)
    else this.#first = chunk
    this.#unreadBytes += bytes.length
  }

  /** Undefined until all of the next message has arrived. Throws `ROLLCALL_FRAME_LIMIT`. */
  take(): Uint8Array | 'end' | undefined {
    if (this.#lent !== undefined && spares.length < MAX_SPARES) spares.push(this.#lent)
    this.#lent = undefined
    if (!this.#gather(HEADER_BYTES)) return undefined
    const length = this.#first.readUInt32BE(this.#at)
    if (length === END_MARK) return 'end'
    if (length > this.#maxMessageBytes) {
      const sizes = `${String(length)} bytes, maxMessageBytes is ${String(this.#maxMessageBytes)}`
      throw new RollcallError('ROLLCALL_FRAME_LIMIT', `the peer sends a message of ${sizes}`)
    }
    if (this.#unreadBytes < HEADER_BYTES + length) return undefined
    if (this.#lends && this.#first.length - this.#at < HEADER_BYTES + length) return this.#lend(length)
    this.#gather(HEADER_BYTES + length)
    const { buffer, byteOffset } = this.#first
    // `slice` of a Buffer shares its memory, which callers of a `Uint8Array` do not expect.
    const message = new Uint8Array(buffer, byteOffset + this.#at + HEADER_BYTES, length)
    this.#at += HEADER_BYTES + length
    this.#consume(HEADER_BYTES + length)
    return message
  }

  /** Takes a message that has arrived in several chunks. */
  #lend(length: number): Uint8Array {
    const spare = spares.pop()
    const target = (this.#lent =
      spare !== undefined && spare.length >= length ? spare : Buffer.allocUnsafeSlow(length))
    let at = this.#first.copy(target, 0, this.#at + HEADER_BYTES)
    let used = 0
    while (at < length) {
      this.#first = this.#later[used++] ?? NOTHING
      this.#at = this.#first.copy(target, at, 0, length - at)
      at += this.#at
    }
    this.#later.splice(0, used)
    this.#consume(HEADER_BYTES + length)
    return new Uint8Array(target.buffer, 0, length)
  }

  #consume(count: number): void {
    this.#unreadBytes -= count
    if (this.#at < this.#first.length) return
    this.#first = this.#later.shift() ?? NOTHING
    this.#at = 0
  }

  /** Puts so many bytes into one buffer, if they have arrived. */
  #gather(count: number): boolean {
    if (this.#unreadBytes < count) return false
    if (this.#first.length - this.#at >= count) return true
    this.#first = Buffer.concat([this.#first.subarray(this.#at), ...this.#later], this.#unreadBytes)
    this.#at = 0
    this.#later = []
    return true
  }
}
