import type { NodeId } from '../../core/frame.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Deadlines } from './deadlines.ts'

/** Nodes whose addresses are checked for one view. */
const MAX_CHECKS = 16
/** A view waits at most this long for a new check. If the check takes longer, its result appears in a later view. */
const WAIT_MS = 200
/** A check gets at least this time. TCP sends a lost first packet again after 1 s, and one lost packet must not count as a failure. */
const MIN_TIMEOUT_MS = 1_150
/** How long a result is reused before a request for a view checks again. A failure is checked again sooner, because it may be over. */
const REPEAT_MS = { accepted: 5_000, failed: 1_000, pending: 1_000 }
/** While a new check runs, the view still shows the last failure if it is younger than this. */
const RECENT_MS = 15_000

/** `pending`: there is no answer yet. */
type Dial = 'accepted' | 'failed' | 'pending'

interface Check {
  readonly startedAt: number
  /** Undefined if the transport could not check. */
  dial: Dial | undefined
  isRunning: boolean
}

/**
 * Checks whether other nodes accept connections at their addresses. An open connection does not show this, because the
 * other node may have dialled. It checks only when somebody asks for a view.
 */
export class AddressChecks {
  readonly #options: ResolvedTrackerOptions
  readonly #deadlines: Deadlines
  #checks = new Map<NodeId, Check>()

  constructor(options: ResolvedTrackerOptions, deadlines: Deadlines) {
    this.#options = options
    this.#deadlines = deadlines
  }

  /** The results by node. A check has failed if it has no answer within `probeTimeoutMs`, or `MIN_TIMEOUT_MS` if longer. Never rejects. */
  async results(): Promise<ReadonlyMap<NodeId, Dial>> {
    const { clock, transport, probeTimeoutMs } = this.#options
    const failing = (transport.dials?.() ?? []).map(({ where }) => where)
    const nodes = [...new Set([...transport.neighbours(), ...failing])].slice(0, MAX_CHECKS)
    const started: Promise<void>[] = []
    const checks = new Map(nodes.map((node) => [node, this.#checkOf(node, started)]))
    this.#checks = checks
    await this.#deadlines.wait(WAIT_MS, Promise.allSettled(started))
    const lateAt = clock.now() - Math.max(MIN_TIMEOUT_MS, probeTimeoutMs)
    const results = new Map<NodeId, Dial>()
    for (const [node, { dial, startedAt }] of checks)
      if (dial !== undefined) results.set(node, dial === 'pending' && startedAt <= lateAt ? 'failed' : dial)
    return results
  }

  /** The last check of a node, or a new one if that is due. Adds a new one to `started`. */
  #checkOf(node: NodeId, started: Promise<void>[]): Check {
    const now = this.#options.clock.now()
    const last = this.#checks.get(node)
    const ageMs = now - (last?.startedAt ?? -Infinity)
    if (last !== undefined && (last.isRunning || ageMs < REPEAT_MS[last.dial ?? 'pending'])) return last
    // The doctor asks for the views twice, to confirm a finding, and the second request may start a new check. That view would show
    // `pending` and lose the finding. So a recent failure stays until the new check has a result.
    const dial = last?.dial === 'failed' && ageMs < RECENT_MS ? 'failed' : 'pending'
    const check: Check = { startedAt: now, dial, isRunning: true }
    started.push(this.#run(node, check))
    return check
  }

  async #run(node: NodeId, check: Check): Promise<void> {
    const { transport } = this.#options
    let isAccepted = await transport.checkAddresses?.(node)
    // One lost packet is no failure.
    if (isAccepted === false) isAccepted = (await transport.checkAddresses?.(node)) ?? false
    check.dial = isAccepted === undefined ? undefined : isAccepted ? 'accepted' : 'failed'
    check.isRunning = false
  }
}
