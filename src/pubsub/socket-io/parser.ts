import { RollcallError, toError } from '../../base/errors.ts'

/** The option `parser` of Socket.IO, as its manual describes it. */
export interface ParserOption {
  readonly Encoder: new () => { encode(packet: object): Chunks }
  readonly Decoder: new () => {
    on(event: 'decoded', listener: (packet: { readonly data: unknown[] }) => void): unknown
    add(chunk: unknown): void
    destroy(): void
  }
}

/** What a parser makes of one packet: texts and binary data. */
export type Chunks = readonly unknown[]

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

  /** Takes the name of an event and its arguments. Throws `ROLLCALL_INVALID_ARGUMENT`. */
  encodeEvent(data: readonly unknown[]): Chunks {
    return this.#encode({ type: EVENT, data, nsp: this.#nsp })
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
      for (const chunk of chunks) decoder.add(chunk)
    } finally {
      decoder.destroy()
    }
    if (!Array.isArray(data)) throw new Error('the decoder has given no packet')
    return { type: EVENT, data }
  }

  #encode(packet: object): Chunks {
    try {
      return this.#encoder.encode(packet)
    } catch (cause) {
      const text = `the option parser of Socket.IO cannot encode the value: ${toError(cause).message}`
      throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', text, { cause })
    }
  }
}
