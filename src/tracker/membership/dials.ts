import pLimit, { type LimitFunction } from 'p-limit'
import type { Finding } from '../../core/dial-verdict.ts'
import type { NodeId } from '../../core/frame.ts'
import type { DialMode } from '../../core/life/evidence.ts'
import type { Member } from '../../core/life/member.ts'
import type { Transport } from '../ports.ts'

/** Queued dials that run at the same time. Peers can cause any number of them, and each takes some ms of CPU. */
const MAX_DIALS = 16
/** Dials that may wait, which is 16 s at most. Anybody can invent nodes that must be dialled. */
const MAX_WAITING = 256

/** The only place in which the tracker dials a node. It judges nothing. */
export class Dials {
  readonly #transport: Transport
  /** By incarnation, because a dial from before a restart says nothing about the new process. */
  readonly #queued = new Map<string, Promise<Finding>>()
  readonly #queue: LimitFunction = pLimit(MAX_DIALS)

  constructor(transport: Transport) {
    this.#transport = transport
  }

  /** Queued dials of one member share a result. Undefined if too many wait. Never rejects. */
  dial({ node, lastBeat }: Member, mode: DialMode): Promise<Finding> | undefined {
    if (mode === 'accepted') return this.#checkAccepted(node)
    const dial = (): Promise<Finding> => this.#transport.checkAlive(node, mode === 'port')
    if (mode !== 'queued') return dial()
    const key = `${node}/${lastBeat.incarnation}`
    if (!this.#queued.has(key) && this.#queue.pendingCount < MAX_WAITING) {
      const run = (): Promise<Finding> => dial().finally(() => this.#queued.delete(key))
      this.#queued.set(key, this.#queue(run))
    }
    return this.#queued.get(key)
  }

  /** If the transport cannot check the addresses, every dial that is not refused counts as accepted. */
  async #checkAccepted(node: NodeId): Promise<Finding> {
    const found = await this.#transport.checkAlive(node, true)
    if (found !== 'unknown') return found
    return (await this.#transport.isAccepting?.(node)) === false ? 'unknown' : 'alive'
  }
}
