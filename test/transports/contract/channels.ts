import { describe, expect, test } from 'vitest'
import { encode, decode, waitUntilStable, readAll, codeOf, never, type Fixture } from './fixture.ts'

export function channelTests(fixture: Fixture): void {
  const { create, pair, wait, channel, crash, maxBufferedBytes } = fixture

  describe('channels', () => {
    test('open in both directions for each purpose, carry answers, and end cleanly', async () => {
      const [a, b] = await pair()
      for (const [from, to, purpose] of [
        [a, b, 'sync'],
        [b, a, 'sync'],
        [a, b, 'probe'],
        [b, a, 'probe'],
        [a, b, 'view'],
        [b, a, 'view'],
        [a, b, 'pubsub'],
        [b, a, 'pubsub'],
      ] as const) {
        const [near, far] = await channel(from, to, purpose)
        const echo = (async () => {
          for await (const message of far.messages) await far.send(message)
          await far.close()
        })()
        const answers = readAll(near)
        const sent = ['one', '', 'three'].map(encode)
        for (const message of sent) await near.send(message)
        await near.close()
        await echo
        expect((await answers).map(decode)).toEqual(['one', '', 'three'])
      }
    })

    test('do not mix their messages', async () => {
      const [a, b] = await pair()
      const pairs = [await channel(a, b), await channel(a, b), await channel(b, a)]
      await Promise.all(
        pairs.map(async ([near, far], index) => {
          const read = readAll(far)
          for (let n = 0; n < 20; n += 1) await near.send(encode(`${index}:${n}`))
          await near.close()
          expect((await read).map(decode)).toEqual(Array.from({ length: 20 }, (_, n) => `${index}:${n}`))
          await far.close()
        }),
      )
    })

    test('carry 2,000 messages of all sizes in order', async () => {
      const [a, b] = await pair()
      const [near, far] = await channel(a, b)
      const size = (index: number): number => (index % 500 === 499 ? 1024 * 1024 : (index * 37) % 3_000)
      const reading = (async () => {
        let index = 0
        for await (const message of far.messages) {
          if (message.length !== size(index) || message.some((byte) => byte !== (index & 0xff))) return -index
          index += 1
        }
        return index
      })()
      for (let index = 0; index < 2_000; index += 1) {
        await near.send(new Uint8Array(size(index)).fill(index & 0xff))
      }
      await near.close()
      expect(await reading).toBe(2_000)
      await far.close()
    })

    test('block the sender while the reader does not read, and lose nothing', async () => {
      const [a, b] = await pair()
      const [near, far] = await channel(a, b)
      const chunk = 64 * 1024
      const count = Math.ceil((2 * maxBufferedBytes()) / chunk)
      let sent = 0
      const sending = (async () => {
        for (; sent < count; sent += 1) await near.send(new Uint8Array(chunk).fill(sent & 0xff))
        await near.close()
      })()
      const buffered = await waitUntilStable(() => sent)
      expect(buffered * chunk).toBeLessThanOrEqual(maxBufferedBytes())
      const read = await readAll(far)
      await sending
      expect(read.map((message) => message[0])).toEqual(
        Array.from({ length: count }, (_, index) => index & 0xff),
      )
      await far.close()
    })

    test('can still be read after this side has closed', async () => {
      const [a, b] = await pair()
      const [near, far] = await channel(a, b)
      await near.send(encode('question'))
      await near.close()
      expect((await readAll(far)).map(decode)).toEqual(['question'])
      await far.send(encode('answer'))
      await far.close()
      expect((await readAll(near)).map(decode)).toEqual(['answer'])
      await near.close()
      await expect(near.send(encode('late'))).rejects.toThrow()
    })

    test('throw on both sides after an abort, and never end cleanly', async () => {
      const [a, b] = await pair()
      const [near, far] = await channel(a, b)
      await near.send(encode('begun'))
      const first = far.messages[Symbol.asyncIterator]()
      expect(decode((await first.next()).value as Uint8Array)).toBe('begun')
      const farRead = first.next()
      const nearRead = readAll(near)
      near.abort(new Error('enough'))
      near.abort(new Error('again'))
      const outcomes = await Promise.allSettled([farRead, nearRead])
      expect(outcomes.map((outcome) => outcome.status)).toEqual(['rejected', 'rejected'])
      await expect(near.send(encode('late'))).rejects.toThrow()
      await expect(near.close()).resolves.toBeUndefined()
      await expect(far.close()).resolves.toBeUndefined()
    })

    test('throw when the peer dies, also in a blocked sender, and never end cleanly', async () => {
      const [a, b] = await pair()
      const [near] = await channel(a, b)
      const reading = readAll(near)
      const sending = (async () => {
        for (;;) await near.send(new Uint8Array(64 * 1024))
      })()
      const outcomes = Promise.allSettled([reading, sending])
      await crash(b.transport)
      expect((await outcomes).map((outcome) => outcome.status)).toEqual(['rejected', 'rejected'])
      await expect(near.close()).resolves.toBeUndefined()
    })

    test('cannot be opened to a node that is not a neighbour', async () => {
      const [a, b] = await pair()
      const stranger = await create()
      expect(await codeOf(a.transport.open(stranger.id, 'sync', never()))).toBe('ROLLCALL_PEER_UNREACHABLE')
      await b.transport.stop()
      await wait('a has no neighbour', () => a.transport.neighbours().length === 0)
      expect(await codeOf(a.transport.open(b.id, 'sync', never()))).toBe('ROLLCALL_PEER_UNREACHABLE')
    })

    test('cannot be opened with an aborted signal', async () => {
      const [a, b] = await pair()
      expect(await codeOf(a.transport.open(b.id, 'sync', AbortSignal.abort()))).toBe(
        'ROLLCALL_PEER_UNREACHABLE',
      )
      const [near, far] = await channel(a, b)
      near.abort(new Error('done'))
      far.abort(new Error('done'))
    })
  })
}
