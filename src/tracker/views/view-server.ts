import type { NodeId } from '../../core/frame.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import { invalid } from '../../wire/check.ts'
import {
  decodeViewMessage,
  encodeViewMessage,
  VIEW_LIMITS,
  viewText,
  type ViewRequest,
} from '../../wire/view-message.ts'
import { encodeView } from '../../wire/view.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Channel } from '../ports.ts'
import type { Report } from '../types.ts'
import { RollcallError } from '../../base/errors.ts'
import type { Deadlines } from './deadlines.ts'
import type { View } from './types.ts'
import { reportFault, requestView, useChannel, type ViewAnswer } from './view-stream.ts'

/** Open view streams of one neighbour: room for two surveys at once. */
const MAX_STREAMS_PER_PEER = 48
/** Open view streams of all neighbours. Each holds at most one view. */
const MAX_STREAMS = 256
/** How often this node sends its own view: to one neighbour, and to all together. One run of the doctor asks for it up to twice. */
const VIEWS_PER_SECOND = { peer: 5, all: 15 }
/** Bytes that this node passes on for one neighbour, counted as the sum of `maxBytes`. That is two surveys a second. */
const RELAY_BYTES_PER_SECOND = 12 * 1024 * 1024
/** A request counts as at least this size. So a neighbour can send at most 384 a second. */
const MIN_RELAY_BYTES = 32 * 1024
const BURST_SECONDS = 3

const TOO_MANY = new RollcallError('ROLLCALL_LIMIT_EXCEEDED', 'too many view streams are open')

/** What one neighbour may ask for. */
interface Allowance {
  readonly views: TokenBucket
  readonly relays: TokenBucket
  streams: number
}

type Send = (answer: ViewAnswer) => Promise<void>

/** Answers requests for the view of this node, and passes on those for other nodes. A stream ends after `syncTimeoutMs`. */
export class ViewServer {
  readonly #options: ResolvedTrackerOptions
  readonly #deadlines: Deadlines
  readonly #ownView: () => Promise<View>
  readonly #report: Report
  readonly #allowances = new Map<NodeId, Allowance>()
  readonly #allViews = new TokenBucket(VIEWS_PER_SECOND.all, BURST_SECONDS)
  #streams = 0

  constructor(
    options: ResolvedTrackerOptions,
    deadlines: Deadlines,
    ownView: () => Promise<View>,
    report: Report,
  ) {
    this.#options = options
    this.#deadlines = deadlines
    this.#ownView = ownView
    this.#report = report
  }

  /** Serves a channel that a peer opened. Never rejects. */
  async accept(peer: NodeId, channel: Channel): Promise<void> {
    const { transport, syncTimeoutMs } = this.#options
    // A peer that is no neighbour has no allowance, because `disconnected` would never remove it.
    const allowance = transport.neighbours().includes(peer) ? this.#allowanceOf(peer) : undefined
    if (
      allowance === undefined ||
      allowance.streams >= MAX_STREAMS_PER_PEER ||
      this.#streams >= MAX_STREAMS
    ) {
      channel.abort(TOO_MANY)
      return
    }
    allowance.streams++
    this.#streams++
    try {
      await this.#deadlines.within(syncTimeoutMs, (signal) =>
        useChannel(channel, signal, () => this.#serve(channel, allowance, signal)),
      )
    } catch (error) {
      reportFault(this.#report, peer, error)
    } finally {
      allowance.streams--
      this.#streams--
    }
  }

  disconnected(peer: NodeId): void {
    this.#allowances.delete(peer)
  }

  #allowanceOf(peer: NodeId): Allowance {
    const allowance = this.#allowances.get(peer) ?? {
      views: new TokenBucket(VIEWS_PER_SECOND.peer, BURST_SECONDS),
      relays: new TokenBucket(RELAY_BYTES_PER_SECOND, BURST_SECONDS),
      streams: 0,
    }
    this.#allowances.set(peer, allowance)
    return allowance
  }

  async #serve(channel: Channel, { views, relays }: Allowance, signal: AbortSignal): Promise<void> {
    const request = await readRequest(channel)
    if (request === undefined) return
    const send: Send = (answer) => channel.send(encodeViewMessage(answer))
    const now = this.#options.clock.now()
    const [next, ...path] = request.path
    if (next === undefined) {
      if (views.take(1, now) && this.#allViews.take(1, now)) return this.#answer(request, send)
    } else if (relays.take(Math.max(MIN_RELAY_BYTES, request.maxBytes), now)) {
      return this.#relay(next, { ...request, path }, send, signal)
    }
    await send({ kind: 'refusal', reason: 'busy' })
  }

  async #answer({ nonce, maxBytes }: ViewRequest, send: Send): Promise<void> {
    const { clock, transport } = this.#options
    const [askedAt, wallMs] = [clock.now(), Math.max(0, clock.wallNow())]
    const view = await this.#ownView()
    const bytes = encodeView({ view, wallMs, heldMs: clock.now() - askedAt }, maxBytes)
    for (let at = 0; at < bytes.length; at += VIEW_LIMITS.pageBytes)
      await send({ kind: 'page', bytes: bytes.subarray(at, at + VIEW_LIMITS.pageBytes) })
    await send({ kind: 'signature', signature: transport.sign(viewText(nonce, bytes)) })
  }

  /** Holds one page at a time. Only checked messages are passed on, so the asking node does not blame this one. */
  async #relay(next: NodeId, request: ViewRequest, send: Send, signal: AbortSignal): Promise<void> {
    try {
      await requestView(this.#options.transport, next, request, signal, send)
    } catch (error) {
      reportFault(this.#report, next, error)
      await send({ kind: 'refusal', reason: 'unreachable' })
    }
  }
}

/** Undefined if the peer closed the channel without a request. */
async function readRequest(channel: Channel): Promise<ViewRequest | undefined> {
  for await (const bytes of channel.messages) {
    const message = decodeViewMessage(bytes)
    if (message.kind !== 'request') throw invalid('a view stream must begin with a request')
    return message
  }
  return undefined
}
