import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import { decodeGossip, type Hint, type ReceivedBeat } from '../../wire/gossip.ts'
import type { TrafficCounter } from '../traffic-counter.ts'
import { wireLimits, type ResolvedTrackerOptions } from '../options.ts'
import type { Report } from '../types.ts'

export interface GossipHandlers {
  /** The neighbour delivered a message, so the connection to it works. */
  readonly heard: (via: NodeId) => void
  readonly beat: (author: NodeId, via: NodeId, beat: ReceivedBeat) => void
  readonly hint: (author: NodeId, via: NodeId, hint: Hint) => void
  readonly beatRequest: (author: NodeId, challenge: number | undefined) => void
  readonly forwardToAll: (message: Uint8Array) => void
}

/** Decodes messages of the gossip topic and passes each to its handler. */
export class GossipReceiver {
  readonly #limits: ReturnType<typeof wireLimits>
  readonly #traffic: TrafficCounter
  readonly #handlers: GossipHandlers
  readonly #report: Report

  constructor(
    options: ResolvedTrackerOptions,
    traffic: TrafficCounter,
    handlers: GossipHandlers,
    report: Report,
  ) {
    this.#limits = wireLimits(options)
    this.#traffic = traffic
    this.#handlers = handlers
    this.#report = report
  }

  /**
   * Returns true if the message must be forwarded. A message that breaks a rule is dropped as a whole, and reported.
   */
  receive(author: NodeId, via: NodeId, message: Uint8Array): boolean {
    this.#traffic.receive(message)
    try {
      const gossip = decodeGossip(message, this.#limits)
      this.#handlers.heard(via)
      if (gossip.kind === 'beat') this.#handlers.beat(author, via, gossip)
      else if (gossip.kind === 'hint') this.#handlers.hint(author, via, gossip)
      else this.#handlers.beatRequest(author, gossip.challenge)
      if (gossip.kind !== 'beat' || gossip.fewForwarders !== true) this.#handlers.forwardToAll(message)
      return true
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error
      this.#report('rejected', { from: author, code: error.code, message: error.message })
      // A message of an unknown kind is forwarded, because nodes of a later version may understand it.
      return error.code === 'ROLLCALL_MESSAGE_UNKNOWN'
    }
  }
}
