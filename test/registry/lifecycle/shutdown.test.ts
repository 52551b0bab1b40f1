import { expect, onTestFinished, test, vi } from 'vitest'
import { cluster, SimulatedNetwork } from '../../../src/testing/index.ts'

test.each([[undefined], [['SIGUSR2']]])(
  'with the signals %j, shutdown calls after once when the registry has closed, and awaits it',
  async (signals) => {
    using net = new SimulatedNetwork({ seed: 1 })
    const { registry } = (await cluster(1, { net }))[0]!
    const steps: string[] = []
    async function after() {
      steps.push(`closed: ${registry.closed}`)
      await new Promise((resolve) => net.clock.setTimer(resolve, 20_000))
      steps.push('cleaned up')
    }
    const stopped = registry.shutdown({ signals, after })
    if (signals !== undefined) void registry.close()
    await net.settle(stopped, 30_000)
    expect(steps).toEqual(['closed: true', 'cleaned up'])
  },
)

test('without a logger, an error of after is a warning of the process', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b] = await cluster(2, { net })
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  await net.settle(a.registry.shutdown())
  await net.settle(b.registry.shutdown({ after: () => Promise.reject(new Error('no pool')) }))
  expect(warn.mock.calls).toEqual([['the option after of shutdown failed: no pool', {}]])
})

test('an option after that is no function is refused, and the registry stays open', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const { registry } = (await cluster(1, { net }))[0]!
  const shutDown = async () => await registry.shutdown({ after: Promise.resolve() })
  await expect(shutDown()).rejects.toThrow(/The option after.*must be a function/)
  await net.run(1_000)
  expect(registry.closed).toBe(false)
})
