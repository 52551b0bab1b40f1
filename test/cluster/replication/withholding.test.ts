import { expect, test } from 'vitest'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { decodeSyncMessage, encodeSyncMessage } from '../../../src/wire/sync-message.ts'
import { headOf, heartbeatOf, observer, type Observer } from '../scripted.ts'

/** A message of an unknown kind, which is skipped. It keeps a sync above the lowest rate. */
const FILLER = Uint8Array.of(0x7a, 0xf1, 3, ...new Uint8Array(497))

/**
 * A peer starts a sync and offers c, but never sends it. A liar keeps the sync alive, and any other peer soon ends it.
 * Returns the owners that the node asks for.
 */
function offerC({ transport, clock }: Observer, peer: string, isLiar: boolean): string[] {
  const wants: string[] = []
  transport.events.channelOpened(peer, 'sync', {
    send: (bytes) => {
      const message = decodeSyncMessage(bytes, WIRE_LIMITS)
      if (message.kind === 'wants') wants.push(...message.wants.map(({ owner }) => owner))
      return Promise.resolve()
    },
    messages: (async function* () {
      const heads = [{ owner: 'c', head: headOf('c'), silentMs: 0 }]
      yield encodeSyncMessage({ kind: 'heads', heads, more: false })
      do {
        await new Promise<void>((resolve) => clock.setTimer(resolve, 100))
        yield FILLER
      } while (isLiar)
    })(),
    close: () => Promise.resolve(),
    abort: () => undefined,
  })
  return wants
}

test('a peer that offers an owner and never sends it cannot keep others from sending it', async () => {
  const node = await observer()
  const ofLiar = offerC(node, 'liar', true)
  await node.clock.advance(100)
  node.transport.events.gossip('c', 'b', heartbeatOf('c'))
  const early = offerC(node, 'b', false)
  await node.clock.advance(11_000)
  const late = offerC(node, 'b', false)
  await node.clock.advance(100)
  // At first, c is fetched only from the liar. When it is still missing after 10 s, it is fetched from b, too.
  expect([ofLiar, early, late]).toEqual([['c'], [], ['c']])
  await node.registry.close()
})
