import type { LocalNode } from '../local-node.ts'

/** The first line of the log: what to compare if two nodes do not meet. Undefined if the transport does not tell its cluster. */
export function describeStart({
  tracker,
  transport,
}: Pick<LocalNode, 'tracker' | 'transport'>): string | undefined {
  if (transport.cluster === undefined) return undefined
  const secrets = transport.accessFingerprints?.()?.secrets
  const secret =
    secrets === undefined
      ? 'on a libp2p node of the program'
      : `${secrets.length > 0 ? 'with' : 'without'} a secret`
  const addresses = tracker.addresses.join(', ') || 'no address'
  return `node ${tracker.name} (${tracker.id}) has started in the cluster ${transport.cluster} at ${addresses}, ${secret}`
}
