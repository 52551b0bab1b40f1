import Denque from 'denque'
import { ReliableStream, type LinkEnd } from '../memory/reliable-stream.ts'
import type { NetworkSettings } from '../memory/settings.ts'

type HeaderList = [name: string, value: string][]

export interface RequestHead {
  readonly kind: 'request'
  readonly method: string
  readonly path: string
  readonly headers: HeaderList
  /** If so, pieces with `data` follow, and then `end`. */
  readonly hasBody: boolean
}

export interface ResponseHead extends Pick<RequestHead, 'headers' | 'hasBody'> {
  readonly kind: 'response'
  readonly status: number
  readonly statusText: string
}

export type Piece =
  | RequestHead
  | ResponseHead
  | { readonly kind: 'data'; readonly bytes: Buffer }
  | { readonly kind: 'connect' | 'accept' | 'end' }

/** The sender says `full` after each window of a body. The receiver answers `more` when it has read so far. */
type Signal = { readonly kind: 'full' } | { readonly kind: 'more' } | { readonly kind: 'reset' } | Fin

/** Unlike a reset, it closes the connection only when the receiver has read all that came before. */
interface Fin {
  readonly kind: 'fin'
}

export type Chunks = AsyncIterable<unknown> | Iterable<unknown>

export interface SocketOwner {
  received(piece: Piece): void
  /** The other end has closed the connection, or has refused it. */
  reset(): void
}

/** One end of a simulated connection for HTTP. */
export class Socket {
  owner: SocketOwner | undefined
  readonly #stream: ReliableStream<Piece | Signal>
  readonly #windowBytes: number
  readonly #unread = new Denque<Piece | Fin | { readonly kind: 'full' }>()
  #isPaused = false
  #isClosed = false
  #onMore: (() => void) | undefined

  private constructor(settings: NetworkSettings, from: LinkEnd, to: LinkEnd, other: () => Socket) {
    this.#stream = new ReliableStream(settings, from, to, (piece) => other().#arrived(piece))
    this.#windowBytes = settings.windowBytes
  }

  static pair(network: NetworkSettings, a: LinkEnd, b: LinkEnd): readonly [Socket, Socket] {
    // Loopback has no faults.
    const settings = a.address === b.address ? { ...network, policy: undefined } : network
    const ofA: Socket = new Socket(settings, a, b, () => ofB)
    const ofB: Socket = new Socket(settings, b, a, () => ofA)
    return [ofA, ofB]
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  send(piece: Piece | Signal): void {
    if (!this.#isClosed) this.#stream.send(piece)
  }

  /** Reads the body only as fast as the other end does, and no further once the socket is closed. Rejects as the body. */
  async sendBody(body: Chunks): Promise<void> {
    let room = this.#windowBytes
    for await (const chunk of body) {
      // A copy, because the source may use its buffer again.
      const bytes = Buffer.from(chunk as Uint8Array)
      this.send({ kind: 'data', bytes })
      if ((room -= bytes.length) <= 0 && !this.#isClosed) {
        this.send({ kind: 'full' })
        await new Promise<void>((resolve) => (this.#onMore = resolve))
        room = this.#windowBytes
      }
      if (this.#isClosed) return
    }
    this.send({ kind: 'end' })
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#read()
  }

  close(): void {
    if (this.#isClosed) return
    this.#stop()
    this.#stream.sendLast({ kind: 'reset' })
  }

  /** Closes it, but still delivers what was sent. */
  end(): void {
    this.send({ kind: 'fin' })
    this.#stop()
  }

  #stop(): void {
    this.#isClosed = true
    this.#unread.clear()
    this.#onMore?.()
  }

  #arrived(piece: Piece | Signal): void {
    if (this.#isClosed) {
      if (piece.kind !== 'reset') this.#stream.resendLast({ kind: 'reset' })
    } else if (piece.kind === 'reset') {
      this.#stop()
      this.owner?.reset()
    } else if (piece.kind === 'more') this.#onMore?.()
    else {
      this.#unread.push(piece)
      this.#read()
    }
  }

  #read(): void {
    for (let piece; !this.#isPaused && (piece = this.#unread.shift()) !== undefined;) {
      if (piece.kind === 'full') this.send({ kind: 'more' })
      else if (piece.kind === 'fin') this.#arrived({ kind: 'reset' })
      else this.owner?.received(piece)
    }
  }
}
