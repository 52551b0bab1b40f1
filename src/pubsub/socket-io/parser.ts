import { RollcallError, toError } from '../../base/errors.ts'

/** The option `parser` of Socket.IO, as its manual describes it. */
export interface ParserOption {
  readonly Encoder: new () => { encode(packet: object): readonly (string | ArrayBufferView | ArrayBuffer)[] }
  readonly Decoder: new () => {
    on(event: 'decoded', listener: (packet: { readonly data: unknown[] }) => void): unknown
    add(chunk: unknown): void
    destroy(): void
  }
}

/** One packet, as a custom parser encodes it. A string chunk travels as `[Buffer]`, because JSON would escape its text a second time. */
export type Chunks = readonly (ArrayBufferView | ArrayBuffer | [Buffer])[]

/** The types of packets in the protocol of Socket.IO. */
const EVENT = 2
const ACK = 3

/** Carries values between servers in the encoding of a custom parser, which may keep what JSON does not, such as a `Date`. */
export class Parser {
  readonly #option: ParserOption
  readonly #encoder: InstanceType<ParserOption['Encoder']>
  readonly #nsp: string

  constructor(option: ParserOption, namespace: string) {
    this.#option = option
    this.#encoder = new option.Encoder()
    this.#nsp = namespace
  }

  /**
   * Encodes the name of an event and its arguments. The returned `data` is what other servers will decode from the chunks. Throws
   * `ROLLCALL_INVALID_ARGUMENT` if the parser cannot encode or decode them, or cannot encode the decoded values again.
   */
  encodeEvent(data: readonly unknown[]): { readonly chunks: Chunks; readonly data: unknown[] } {
    const chunks = this.#encode({ type: EVENT, data, nsp: this.#nsp })
    let packet
    try {
      packet = this.decode(chunks)
    } catch (cause) {
      throw refusal('decode', cause)
    }
    // Each server will encode the decoded packet for its clients. Try that here, so that a failure throws to the caller of `emit`.
    this.#encode({ ...packet, nsp: this.#nsp })
    return { chunks, data: packet.data }
  }

  canEncode(data: readonly unknown[]): boolean {
    try {
      this.#encode({ type: EVENT, data, nsp: this.#nsp })
      return true
    } catch {
      return false
    }
  }

  /** Throws `ROLLCALL_INVALID_ARGUMENT`. */
  encodeAck(value: unknown): Chunks {
    // Most encodings have no `undefined`, but all have an acknowledgement without a value.
    return this.#encode({ type: ACK, data: value === undefined ? [] : [value], nsp: this.#nsp, id: 0 })
  }

  /** Throws if another parser has made the chunks. */
  decode(chunks: Chunks): { readonly type: number; readonly data: unknown[] } {
    // A decoder has state, and a failure would leave a part of a packet in it.
    const decoder = new this.#option.Decoder()
    let data: unknown[] | undefined
    decoder.on('decoded', (packet) => (data = packet.data))
    try {
      for (const chunk of chunks) decoder.add(Array.isArray(chunk) ? chunk[0].toString() : chunk)
    } finally {
      decoder.destroy()
    }
    if (!Array.isArray(data)) throw new Error('the decoder has given no packet at once')
    return { type: EVENT, data }
  }

  #encode(packet: object): Chunks {
    try {
      return this.#encoder
        .encode(packet)
        .map((chunk) => (typeof chunk === 'string' ? [Buffer.from(chunk)] : chunk))
    } catch (cause) {
      throw refusal('encode', cause)
    }
  }
}

function refusal(step: 'encode' | 'decode', cause: unknown): RollcallError {
  const text = `the option parser of Socket.IO cannot ${step} the value: ${toError(cause).message}`
  return new RollcallError('ROLLCALL_INVALID_ARGUMENT', text, { cause })
}
