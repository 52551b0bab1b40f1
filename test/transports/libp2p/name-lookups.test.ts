import dns from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { lookUpName } from '../../../src/transports/libp2p/name-lookups.ts'

test('names are looked up one at a time, each once, and those that failed come last', async () => {
  const asked: string[] = []
  let [running, most] = [0, 0]
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation((async (name: string) => {
    asked.push(name)
    most = Math.max(most, ++running)
    await setImmediate()
    running--
    if (name !== 'good') throw new Error('EAI_AGAIN')
    return [{ address: '192.0.2.1' }]
  }) as never)
  syncBuiltinESMExports()
  onTestFinished(() => {
    lookup.mockRestore()
    syncBuiltinESMExports()
  })
  for (const order of [
    ['a', 'b', 'good'],
    ['a', 'good', 'b'],
  ]) {
    const results = await Promise.allSettled(['a', 'b', 'a', 'good'].map(lookUpName))
    expect(results.at(-1)).toMatchObject({ value: ['192.0.2.1'] })
    expect(asked.splice(0)).toEqual(order)
  }
  expect(most).toBe(1)
})
