import { expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

const realTimeout = setTimeout

async function start(join: readonly string[] = []) {
  const registry = await createRegistry({ cluster: CLUSTER, join })
  onTestFinished(() => registry.close())
  return registry
}

test('nodes go on after a slow test that fakes the timers, and skips an hour', async () => {
  const a = await start()
  const b = await start(a.addresses)
  await b.register({ name: 'Before', version: '1.0.0' }).announced()

  onTestFinished(() => void vi.useRealTimers())
  vi.useFakeTimers()
  // Each periodic timer fires meanwhile.
  await new Promise((resolve) => realTimeout(resolve, 2_500))
  vi.advanceTimersByTime(3_600_000)
  vi.useRealTimers()

  const c = await start(b.addresses)
  a.register({ name: 'After', version: '1.0.0' })
  for (const node of [a, b, c])
    await expect.poll(() => node.services().map(({ name }) => name)).toEqual(['After', 'Before'])
})
