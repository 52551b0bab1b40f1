import type { NodeId } from '../../core/frame.ts'
import { proofText } from '../../wire/probe-message.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { ProbeChannel } from './probe-channel.ts'

/** Finds out whether another process has this node's id, and answers others that ask the same. */
export class TwinSearch {
  readonly #options: ResolvedTrackerOptions
  /** Nonces that this node has sent to find another process with its id. If it signed them itself, it would take itself for that process. */
  readonly #nonces = new Set<string>()

  constructor(options: ResolvedTrackerOptions) {
    this.#options = options
  }

  /**
   * Whether another process with this node's id is alive. The peer is connected to both, and passes a question on that
   * only the other process answers. Never rejects.
   *
   * @param probes - a channel to the peer. It is stopped at the end
   */
  async hasTwin(probes: ProbeChannel): Promise<boolean> {
    const { transport, probeTimeoutMs } = this.#options
    // Not from `random`, which a peer could predict. It could then get the signature beforehand, and stop this node.
    const nonce = crypto.randomUUID()
    this.#nonces.add(nonce)
    const signature = await probes.requestProof(transport.id, nonce, 2 * probeTimeoutMs)
    this.#nonces.delete(nonce)
    probes.stop()
    return signature !== '' && transport.verify(transport.id, proofText(nonce), signature)
  }

  /**
   * A signature of this node, or of the neighbour with the peer's own id. Empty if there is none.
   *
   * @param toPeer - the probe channel to the neighbour with the peer's id
   */
  async proofFor(
    peer: NodeId,
    { node, nonce }: { readonly node: NodeId; readonly nonce: string },
    toPeer: ProbeChannel | undefined,
  ): Promise<string> {
    const { transport, probeTimeoutMs } = this.#options
    if (node === transport.id) return this.#nonces.has(nonce) ? '' : transport.sign(proofText(nonce))
    if (node !== peer) return ''
    return (await toPeer?.requestProof(node, nonce, probeTimeoutMs)) ?? ''
  }
}
