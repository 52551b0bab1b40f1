import type { NodeId } from '../../core/frame.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Deadlines } from './deadlines.ts'

/** Nodes whose addresses are checked in one round. */
const MAX_CHECKS = 16
/** A view waits so long for the checks. A later view has the other results. */
const WAIT_MS = 200
/** A lost first packet is sent again after 1 s. */
const MIN_TIMEOUT_MS = 1_150
/** Requests cause at most one round of checks in this time. */
const ROUND_MS = 5_000

/** `pending`: there is no answer yet. */
type Dial = 'accepted' | 'failed' | 'pending'

/**
 * Checks whether other nodes accept connections at their addresses. An open connection does not show this, because the
 * other node may have dialled. It checks only when somebody asks for a view.
 */
export class AddressChecks {
  readonly #options: ResolvedTrackerOptions
  readonly #deadlines: Deadlines
  #dials = new Map<NodeId, Dial>()
  #startedAt = -Infinity
  #waited: Promise<void> = Promise.resolve()

  constructor(options: ResolvedTrackerOptions, deadlines: Deadlines) {
    this.#options = options
    this.#deadlines = deadlines
  }

  get #ageMs(): number {
    return this.#options.clock.now() - this.#startedAt
  }

  /** The results by node. A check without an answer within `probeTimeoutMs` has failed. Never rejects. */
  async results(): Promise<ReadonlyMap<NodeId, Dial>> {
    if (this.#ageMs >= ROUND_MS) this.#start()
    await this.#waited
    const isLate = this.#ageMs >= Math.max(MIN_TIMEOUT_MS, this.#options.probeTimeoutMs)
    return new Map(
      [...this.#dials].map(([node, dial]) => [node, dial === 'pending' && isLate ? 'failed' : dial]),
    )
  }

  #start(): void {
    const { clock, transport } = this.#options
    // A round may begin between the two surveys of an examination. So a recent failure stays until there is a new result.
    const recent = this.#ageMs < 3 * ROUND_MS ? this.#dials : undefined
    const dials = new Map<NodeId, Dial>()
    this.#dials = dials
    this.#startedAt = clock.now()
    const failing = (transport.dials?.() ?? []).map(({ where }) => where)
    const nodes = [...new Set([...transport.neighbours(), ...failing])].slice(0, MAX_CHECKS)
    const checks = nodes.map(async (node) => {
      dials.set(node, (recent?.get(node) ?? 'accepted') === 'accepted' ? 'pending' : 'failed')
      let isAccepted = await transport.checkAddresses?.(node)
      // One lost packet is no failure.
      if (isAccepted === false) isAccepted = (await transport.checkAddresses?.(node)) ?? false
      if (isAccepted === undefined) dials.delete(node)
      else dials.set(node, isAccepted ? 'accepted' : 'failed')
    })
    this.#waited = this.#deadlines.wait(WAIT_MS, Promise.allSettled(checks))
  }
}
