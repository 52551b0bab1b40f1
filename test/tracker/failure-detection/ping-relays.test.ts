import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { PingRelays } from '../../../src/tracker/failure-detection/ping-relays.ts'

function setUp() {
  const clock = new VirtualClock()
  const relays = new PingRelays(clock)
  const sent: { via: string; answer: (isAlive: boolean) => void }[] = []
  const ask = (asker: string) =>
    relays.ask('x', asker, (via) => new Promise((answer) => sent.push({ via, answer })))
  relays.heard('x', 'up', 1_000)
  return { clock, relays, sent, ask }
}

test('requests that come during another one share the next, because its answer may be older than they are', async () => {
  const { clock, sent, ask } = setUp()
  const answers = Promise.all([ask('b'), ask('c'), ask('d')])
  sent[0]!.answer(true)
  await clock.advance(0)
  sent[1]!.answer(false)
  expect(await answers).toEqual([true, false, false])
  void ask('e')
  expect(sent.map(({ via }) => via)).toEqual(['up', 'up', 'up'])
})

test('a request never goes back to its sender, and takes the way of the first beat until that is old', async () => {
  const { clock, relays, sent, ask } = setUp()
  relays.heard('x', 'other', 5_000)
  expect(await ask('up')).toBe(false)
  await clock.advance(1_000)
  expect(await ask('b')).toBe(false)
  relays.heard('x', 'other', 1_000)
  void ask('b')
  expect(sent.map(({ via }) => via)).toEqual(['other'])
})
