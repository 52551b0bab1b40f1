import { expect, test, vi } from 'vitest'
import { cluster, simulate } from '../../../src/testing/index.ts'
import { internalsOf } from '../../../src/tracker/internals.ts'

const NODES = 24
const SECONDS = 180

test('an idle node of 24 fires few timers, and reads few messages', async () => {
  await simulate({ seed: 1, realistic: true }, async (net) => {
    const nodes = await cluster(NODES, { net })
    await net.run(180_000)
    let timers = 0
    for (const { tracker } of nodes) {
      const setTimer = internalsOf(tracker).clock.setTimer.bind(internalsOf(tracker).clock)
      const spy = vi.spyOn(internalsOf(tracker).clock, 'setTimer')
      spy.mockImplementation((callback, ms) =>
        setTimer(() => {
          timers++
          callback()
        }, ms),
      )
      net.onEnd(() => spy.mockRestore())
    }
    let messages = 0
    net.tap(() => messages++)
    await net.run(1_000 * SECONDS)
    const perSecond = (count: number) => count / NODES / SECONDS
    // In the simulation, each message that arrives is a timer too.
    expect(perSecond(timers - messages)).toBeLessThan(2.8)
    expect(perSecond(messages)).toBeLessThan(5.2)
  })
})
