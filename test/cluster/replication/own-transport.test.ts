import { expect, test } from 'vitest'
import { beatOf, observer } from '../scripted.ts'

test.each([
  ['the lost connection, and then the death', ['disconnected', 'dead'], 0],
  ['the death, and then the lost connection', ['dead', 'disconnected'], 3_000],
] as const)('a node goes down if a transport of the user reports %s', async (_, reports, withinMs) => {
  const { transport, clock, told } = await observer()
  transport.checkAlive = () => Promise.resolve('refused')
  transport.events.gossip('b', 'b', beatOf('b'))
  await clock.advance(2_000)
  for (const report of reports) {
    if (report === 'dead') transport.events.dead('b', 'refused')
    else transport.events.disconnected('b')
  }
  await clock.advance(withinMs)
  expect(told).toContain('node_down b refused')
})
