import type { NodeId } from '../../src/core/frame.ts'
import { encodeBeatRequest, encodeHint } from '../../src/wire/gossip.ts'
import { encodeProbeMessage } from '../../src/wire/probe-message.ts'
import { encodeSyncMessage } from '../../src/wire/sync-message.ts'
import { encodeViewMessage } from '../../src/wire/view-message.ts'
import { beatOf, headOf, heartbeatOf } from '../cluster/scripted.ts'

/** Valid messages of a node, of every kind. The fuzzer changes them. */
export function messagesOf(owner: NodeId, incarnation = 1) {
  const head = headOf(owner, { incarnation })
  const { version } = head
  const [first, second] = [
    {
      kind: 'put',
      version: 1,
      ref: 1,
      topic: '$node',
      key: owner,
      meta: { addresses: [`/memory/${owner}`], library: '1.0.0', revision: 2 },
    },
    { kind: 'put', version: 2, ref: 2, topic: '$service', key: 's', meta: { version: '1.0.0' } },
  ] as const
  const chunk = { kind: 'chunk', owner, incarnation, from: 0, to: version } as const
  return {
    gossip: [
      beatOf(owner, { incarnation }),
      heartbeatOf(owner, { incarnation, beat: 2 }),
      heartbeatOf(owner, { incarnation, beat: 3, left: true }),
      beatOf(
        owner,
        {
          incarnation,
          from: 2,
          to: 3,
          beat: 4,
          writes: [{ kind: 'remove', version: 3, ref: 2, reason: 'drained' }],
        },
        [first],
      ),
      encodeHint({ node: owner, incarnation, lost: true }),
      encodeBeatRequest(),
    ],
    sync: [
      encodeSyncMessage({ kind: 'heads', heads: [{ owner, head, silentMs: 10 }], more: false }),
      encodeSyncMessage({
        kind: 'wants',
        wants: [{ owner, incarnation: 0, version: 0 }],
        later: [{ owner, head }],
        more: false,
      }),
      encodeSyncMessage({ ...chunk, writes: [first], head: undefined }),
      encodeSyncMessage({ ...chunk, writes: [second], head }),
      encodeSyncMessage({ kind: 'done' }),
    ],
    view: [
      encodeViewMessage({
        kind: 'request',
        nonce: 'nonce',
        path: owner === 'b' ? ['c'] : [],
        maxBytes: 8_192,
      }),
      encodeViewMessage({ kind: 'page', bytes: Buffer.from('{}') }),
      encodeViewMessage({ kind: 'signature', signature: head.signature }),
      encodeViewMessage({ kind: 'refusal', reason: 'busy' }),
    ],
    probe: [
      encodeProbeMessage({ kind: 'ping', number: 1 }),
      encodeProbeMessage({ kind: 'pingRequest', number: 2, node: owner }),
      encodeProbeMessage({ kind: 'pingResult', number: 2, alive: true }),
      encodeProbeMessage({ kind: 'proofRequest', number: 3, node: owner, nonce: 'nonce' }),
      encodeProbeMessage({ kind: 'proof', number: 3, signature: head.signature }),
    ],
  }
}
