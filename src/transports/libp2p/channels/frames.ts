import { RollcallError } from '../../../base/errors.ts'

// Each message is sent as its length (uint32, big endian) and its bytes.

/** In place of a length: the sender has finished. Without it, a dropped connection would look like a clean end. */
export const END_MARK = 0xffff_ffff
export const HEADER_BYTES = 4
const NOTHING = Buffer.alloc(0)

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
  #later: Uint8Array[] = []
  #unreadBytes = 0

  constructor(maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes
  }

  get isInMessage(): boolean {
    return this.#unreadBytes > 0
  }

  add(bytes: Uint8Array): void {
    if (this.#unreadBytes > 0) this.#later.push(bytes)
    else
      this.#first = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#unreadBytes += bytes.length
  }

  /** Undefined until all of the next message has arrived. Throws `ROLLCALL_FRAME_LIMIT`. */
  take(): Uint8Array | 'end' | undefined {
    if (!this.#gather(HEADER_BYTES)) return undefined
    const length = this.#first.readUInt32BE(this.#at)
    if (length === END_MARK) return 'end'
    if (length > this.#maxMessageBytes) {
      const sizes = `${String(length)} bytes, maxMessageBytes is ${String(this.#maxMessageBytes)}`
      throw new RollcallError('ROLLCALL_FRAME_LIMIT', `the peer sends a message of ${sizes}`)
    }
    if (!this.#gather(HEADER_BYTES + length)) return undefined
    const { buffer, byteOffset } = this.#first
    // `slice` of a Buffer shares its memory, which callers of a `Uint8Array` do not expect.
    const message = new Uint8Array(buffer, byteOffset + this.#at + HEADER_BYTES, length)
    this.#at += HEADER_BYTES + length
    this.#unreadBytes -= HEADER_BYTES + length
    if (this.#unreadBytes === 0) [this.#first, this.#at] = [NOTHING, 0]
    return message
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
