import type { NodeId } from '../../core/frame.ts'
import { RollcallError, toError } from '../../base/errors.ts'
import type { AssembledFrame } from '../../wire/chunk-assembler.ts'
import type { WireLimits } from '../../wire/limits.ts'
import { RecentMetas } from '../../wire/recent-metas.ts'
import type { OwnedHead } from '../../wire/signed-head.ts'
import { encodeChunks, encodeHeads, encodeWants, type SignedFrame } from '../../wire/split.ts'
import { decodeSyncMessage, encodeSyncMessage } from '../../wire/sync-message.ts'
import type { ChunkMessage, OfferedHead, SyncMessage, Want } from '../../wire/sync-message.ts'
import type { Channel } from '../ports.ts'
import { ArrivingFrame, type FrameSink } from './arriving-frame.ts'

/**
 * Size at which lists and frames are split, bytes. Smaller if `maxSyncChunkBytes` is. Decoding one message takes a few ms.
 * The first one takes ten times as long, because the code is not compiled yet.
 */
export const CHUNK_BYTES = 64 * 1024
/**
 * Later chunks are larger, because each message costs libp2p about 0.5 ms. A chunk may exceed `CHUNK_BYTES` by this fraction of the bytes
 * sent so far. So large chunks come only when the receiver has compiled its decoding code.
 */
const CHUNK_GROWTH = 1 / 8
const MAX_CHUNK_BYTES = 160 * 1024

/** Messages up to this size share a turn of the event loop, bytes. */
const SMALL_BYTES = 4 * 1024
/**
 * Heads or small messages that a sync handles in one turn of the event loop. Each may need a signature check. The checks for 1,000 nodes
 * take 200 ms of CPU (measured), and a peer may offer ten times as many heads.
 */
export const OWNERS_PER_TURN = 16

/** Passed to `#endTurn` for a want that gets no frame. So a long list of such wants does not block the event loop either. */
const NOTHING = new Uint8Array()

/** What a sync session needs from its node. */
export interface SyncSource extends FrameSink {
  /** Checks some signatures for `heads`. Returns true while there are more. */
  checkPending(): boolean
  /** Heads that this node offers. */
  heads(): readonly OfferedHead[]
  /** The peer has sent all its heads. */
  headsArrived(heads: readonly OfferedHead[]): void
  /**
   * Checks some heads of the peer, and compares them with the heads here. Returns what the peer should send, and heads that
   * end an offered incarnation. Throws `ROLLCALL_FRAME_INVALID`.
   */
  compareHeads(heads: readonly OfferedHead[]): {
    readonly wants: readonly Want[]
    readonly later: readonly OwnedHead[]
  }
  /** The peer proves that these incarnations are over. Throws `ROLLCALL_FRAME_INVALID`. */
  receiveLater(later: readonly OwnedHead[]): void
  /** The frame that the peer wants. Undefined if this node has none. */
  frameFor(want: Want): SignedFrame | undefined
  /** A complete frame has arrived. Throws `ROLLCALL_FRAME_INVALID`. */
  receiveFrame(frame: AssembledFrame): void
  /** Brings the owner of a received frame up. That makes all its entries visible at once. */
  bringUp(owned: OwnedHead): void
  /** A message kind of a later protocol version was skipped. */
  unknownMessage(error: RollcallError): void
  /** Resolves in a later turn of the event loop that no other sync uses. */
  nextTurn(): Promise<void>
}

/**
 * One sync over one channel. Both sides do the same: they send heads, then wants, then the frames that the other side
 * wants, then `done`. They read and write at the same time, so neither side blocks the other.
 */
export class SyncSession {
  readonly #channel: Channel
  readonly #source: SyncSource
  readonly #limits: WireLimits
  readonly #maxItems: number
  readonly #chunkBytes: number
  readonly #arriving: ArrivingFrame
  readonly #sentMetas = new RecentMetas()
  readonly #receivedMetas = new RecentMetas()
  readonly #wanted = new Set<NodeId>()
  readonly #heads = new IncomingList<OfferedHead>()
  readonly #wants = new IncomingList<Want>()
  #offered: ReadonlySet<NodeId> = new Set()
  /** Small messages that were read or sent in this turn. */
  #smallInTurn = 0
  /** Bytes of all chunks that were sent. */
  #sentChunkBytes = 0
  /** Proofs that the peer has sent. */
  #laterCount = 0

  /** @param maxItems - largest number of heads, and of wants, that are accepted from the peer */
  constructor(channel: Channel, source: SyncSource, limits: WireLimits, maxItems: number) {
    this.#channel = channel
    this.#source = source
    this.#limits = limits
    this.#maxItems = maxItems
    this.#chunkBytes = Math.min(CHUNK_BYTES, limits.maxChunkBytes)
    this.#arriving = new ArrivingFrame(source, limits)
  }

  /**
   * Resolves when both sides are done. Rejects with the error that ended the sync. The channel is closed in both
   * cases.
   */
  async run(): Promise<void> {
    const halves = [this.#write(), this.#read()]
    try {
      await Promise.all(halves)
      await this.#channel.close()
    } catch (error) {
      const reason = toError(error)
      this.#channel.abort(reason)
      throw reason
    } finally {
      // After an error, the other half may still handle a message and take memory for it.
      void Promise.allSettled(halves).then(() => this.#arriving.release())
    }
  }

  async #write(): Promise<void> {
    await this.#sendHeads()
    await this.#sendWants()
    for (const want of await this.#wants.take()) {
      const signed = this.#offered.has(want.owner) ? this.#source.frameFor(want) : undefined
      if (signed === undefined || signed.frame.from === signed.frame.to) await this.#endTurn(NOTHING)
      else await this.#sendFrame(signed)
    }
    await this.#channel.send(encodeSyncMessage({ kind: 'done' }))
  }

  async #sendHeads(): Promise<void> {
    while (this.#source.checkPending()) await this.#source.nextTurn()
    const heads = this.#source.heads()
    this.#offered = new Set(heads.map((head) => head.owner))
    for (const bytes of encodeHeads(heads, this.#chunkBytes)) await this.#send(bytes)
  }

  async #sendWants(): Promise<void> {
    const { wants, later } = await this.#compareHeads()
    for (const { owner } of wants) this.#wanted.add(owner)
    for (const bytes of encodeWants(wants, later, this.#chunkBytes)) await this.#send(bytes)
  }

  async #sendFrame(signed: SignedFrame): Promise<void> {
    const maxBytes = (): number =>
      Math.min(CHUNK_BYTES + CHUNK_GROWTH * this.#sentChunkBytes, MAX_CHUNK_BYTES, this.#limits.maxChunkBytes)
    for (const bytes of encodeChunks(signed, maxBytes, this.#sentMetas)) {
      this.#sentChunkBytes += bytes.length
      await this.#send(bytes)
    }
  }

  async #send(bytes: Uint8Array): Promise<void> {
    await this.#channel.send(bytes)
    await this.#endTurn(bytes)
  }

  /** Lets the process do something else after a large message, or after some small ones. */
  async #endTurn({ length }: Uint8Array): Promise<void> {
    this.#smallInTurn++
    if (length <= SMALL_BYTES && this.#smallInTurn <= OWNERS_PER_TURN) return
    this.#smallInTurn = 0
    await this.#source.nextTurn()
  }

  /** Compares the heads of the peer with those here, in several turns of the event loop. */
  async #compareHeads(): Promise<{ readonly wants: readonly Want[]; readonly later: readonly OwnedHead[] }> {
    const heads = await this.#heads.take()
    this.#source.headsArrived(heads)
    const wants: Want[] = []
    const later: OwnedHead[] = []
    for (let start = 0; start < heads.length; start += OWNERS_PER_TURN) {
      if (start > 0) await this.#source.nextTurn()
      const compared = this.#source.compareHeads(heads.slice(start, start + OWNERS_PER_TURN))
      wants.push(...compared.wants)
      later.push(...compared.later)
    }
    return { wants, later }
  }

  async #read(): Promise<void> {
    try {
      for await (const bytes of this.#channel.messages) {
        await this.#endTurn(bytes)
        if ((await this.#receive(bytes)) === 'done') return
      }
      throw new RollcallError(
        'ROLLCALL_SYNC_FAILED',
        'the peer closed the channel before the sync was complete',
      )
    } catch (error) {
      this.#heads.fail(error)
      this.#wants.fail(error)
      throw error
    }
  }

  /** Returns undefined for a message kind of a later protocol version. */
  #decode(bytes: Uint8Array): SyncMessage | undefined {
    try {
      return decodeSyncMessage(bytes, this.#limits, this.#receivedMetas)
    } catch (error) {
      if (!(error instanceof RollcallError) || error.code !== 'ROLLCALL_MESSAGE_UNKNOWN') throw error
      this.#source.unknownMessage(error)
      return undefined
    }
  }

  /** Returns the kind of the message. */
  async #receive(bytes: Uint8Array): Promise<SyncMessage['kind'] | undefined> {
    const message = this.#decode(bytes)
    switch (message?.kind) {
      case 'heads':
        this.#heads.add(message.heads, message.more, this.#maxItems)
        break
      case 'wants':
        if (!this.#heads.isComplete) throw outOfOrder('wants before heads')
        await this.#receiveLater(message.later)
        this.#wants.add(message.wants, message.more, this.#maxItems, message.later.length > 0)
        break
      case 'chunk':
        await this.#receiveChunk(message, bytes.length)
        break
      case 'done':
        this.#checkComplete()
        break
      case undefined:
    }
    return message?.kind
  }

  /** Checks the proofs of the peer, in several turns of the event loop. */
  async #receiveLater(later: readonly OwnedHead[]): Promise<void> {
    this.#laterCount += later.length
    if (this.#laterCount > this.#maxItems) throw tooMany(this.#maxItems)
    for (let start = 0; start < later.length; start += OWNERS_PER_TURN) {
      if (start > 0) await this.#source.nextTurn()
      this.#source.receiveLater(later.slice(start, start + OWNERS_PER_TURN))
    }
  }

  async #receiveChunk(chunk: ChunkMessage, bytes: number): Promise<void> {
    if (!this.#wants.isComplete) throw outOfOrder('a frame before wants')
    if (!this.#wanted.has(chunk.owner)) throw outOfOrder(`a frame of ${chunk.owner}, which was not wanted`)
    const assembled = this.#arriving.add(chunk, bytes)
    if (assembled === undefined) return
    const { frame } = assembled
    this.#wanted.delete(chunk.owner)
    const isLarge = frame.writes.length > chunk.writes.length
    // A large frame gets one turn for each step: to decode its last chunk, to apply it, and to show its entries.
    if (isLarge) await this.#source.nextTurn()
    this.#arriving.release()
    this.#source.receiveFrame(assembled)
    if (isLarge) await this.#source.nextTurn()
    this.#source.bringUp(assembled)
    if (isLarge) await this.#source.nextTurn()
  }

  #checkComplete(): void {
    if (!this.#wants.isComplete) throw outOfOrder('done before wants')
    if (this.#arriving.isPending) throw outOfOrder('done within a frame')
  }
}

/** A list that arrives in several messages. */
class IncomingList<T> {
  readonly #items: T[] = []
  #settle: { resolve: () => void; reject: (error: unknown) => void } | undefined
  readonly #complete: Promise<void>
  isComplete = false

  constructor() {
    this.#complete = new Promise<void>((resolve, reject) => {
      this.#settle = { resolve, reject }
    })
    // Prevents an unhandled rejection if nobody waits for the list any longer.
    this.#complete.catch(() => undefined)
  }

  /** Waits for the last part, returns the list and forgets it. Otherwise the heads of a large cluster would use memory until the sync ends. */
  async take(): Promise<readonly T[]> {
    await this.#complete
    return this.#items.splice(0)
  }

  /** @param hasOthers - whether the message also has proofs (`later`). Then its part of this list may be empty */
  add(items: readonly T[], more: boolean, limit: number, hasOthers = false): void {
    if (this.isComplete) throw outOfOrder('a second list')
    if (items.length === 0 && !hasOthers && more) throw outOfOrder('an empty part that is not the last')
    if (this.#items.length + items.length > limit) throw tooMany(limit)
    for (const item of items) this.#items.push(item)
    if (more) return
    this.isComplete = true
    this.#settle?.resolve()
  }

  fail(error: unknown): void {
    this.#settle?.reject(error)
  }
}

const tooMany = (limit: number): RollcallError =>
  new RollcallError('ROLLCALL_FRAME_LIMIT', `a list of more than ${limit} nodes`)

const outOfOrder = (what: string): RollcallError =>
  new RollcallError('ROLLCALL_FRAME_INVALID', `in a sync: ${what}`)
