import type { PubsubLike } from '../libp2p-node.ts'

/** What a node loses without each field that is not in the public type of gossipsub. */
const LOSSES = {
  peers: 'a lost gossip stream is not repaired',
  streamsInbound: 'a lost gossip stream is not repaired',
  streamsOutbound: 'a lost gossip stream is not repaired',
  direct: 'urgent gossip reaches only some neighbours at once',
  opts: 'gossip does not adapt to the size of the cluster',
} as const satisfies Partial<Record<keyof PubsubLike, string>>

/** For a node of the caller, which may have any version. Tests check the copy in the package. */
export function warnOfMissingFields(pubsub: PubsubLike): void {
  for (const [field, loss] of Object.entries(LOSSES)) {
    if (pubsub[field as keyof typeof LOSSES] !== undefined) continue
    process.emitWarning(`The gossipsub of your libp2p node lacks the field ${field}, so ${loss}.`, {
      type: 'RollcallWarning',
      code: 'ROLLCALL_STACK_MISMATCH',
      detail: 'Use one of the versions in docs/reference/libp2p.md of rollcall.',
    })
  }
}
