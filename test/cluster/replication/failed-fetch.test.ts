import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { decodeSyncMessage, encodeSyncMessage } from '../../../src/wire/sync-message.ts'
import { headOf, observer } from '../scripted.ts'

test('an owner is fetched from one peer at a time, and from the next one as soon as that sync fails', async () => {
  const { registry, transport, clock } = await observer()
  onTestFinished(() => void registry.close())
  /** Lets a peer offer the owner `c`. It sends nothing more, until its connection breaks. */
  const offer = async (peer: string) => {
    const wanted: string[] = []
    let breakOff: (error: Error) => void = () => undefined
    const broken = new Promise((_, reject) => (breakOff = reject))
    transport.events.channelOpened(peer, 'sync', {
      send: (bytes) => {
        const message = decodeSyncMessage(bytes, WIRE_LIMITS)
        if (message.kind === 'wants') wanted.push(...message.wants.map(({ owner }) => owner))
        return Promise.resolve()
      },
      messages: (async function* () {
        const heads = [{ owner: 'c', head: headOf('c'), silentMs: 0 }]
        yield encodeSyncMessage({ kind: 'heads', heads, more: false })
        await broken
      })(),
      close: () => Promise.resolve(),
      abort: () => undefined,
    })
    await clock.advance(10)
    return { wanted, breakOff }
  }
  const first = await offer('b')
  expect([first.wanted, (await offer('d')).wanted]).toEqual([['c'], []])
  first.breakOff(new Error('the connection broke'))
  await setImmediate()
  expect((await offer('e')).wanted).toEqual(['c'])
})
