import { expect, onTestFinished, test, vi } from 'vitest'
import type { Write } from '../../../src/core/frame.ts'
import type { Json } from '../../../src/core/json.ts'
import type { Transport } from '../../../src/tracker/ports.ts'
import { beatOf, observer } from '../../cluster/scripted.ts'

test('the dial of a new node waits longer the more entries there are, but at most 2 s', async () => {
  const { transport, registry } = await observer()
  onTestFinished(() => registry.close())
  const learn = vi.spyOn<Transport, 'learn'>(transport, 'learn')
  // Empty objects take much memory and few bytes.
  const meta = Array.from({ length: 1_000 }, () => ({}))
  const waitAfter = (owner: string, entries: number): number | undefined => {
    const writes = Array.from({ length: entries }, (_, at): Write<Json> => {
      return { kind: 'put', version: at + 1, ref: at + 1, topic: 'big', key: `k${at}`, meta }
    })
    transport.events.gossip(owner, owner, beatOf(owner, { to: entries, writes }))
    transport.events.gossip(`after ${owner}`, owner, beatOf(`after ${owner}`))
    return learn.mock.lastCall?.[3]
  }
  expect(waitAfter('a1', 1)).toBeLessThan(20)
  expect(waitAfter('a2', 60)).toBeCloseTo(500, -2)
  expect(['a3', 'a4', 'a5', 'a6'].map((owner) => waitAfter(owner, 60)).at(-1)).toBe(2_000)
})
