import { expect, test } from 'vitest'
import type { Membership } from '../../../src/core/membership.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { RollCall } from '../../../src/tracker/failure-detection/roll-call.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { StubTransport } from '../stub-transport.ts'

test('a node answers a new roll call before it would start one itself, because others may start sooner', async () => {
  const clock = new VirtualClock()
  const told: string[] = []
  const moveDeadlines = (_timing: unknown, _now: number, node = 'all'): void =>
    void told.push(`calls ${node}`)
  const membership: Pick<Membership, 'upCount' | 'moveDeadlines'> = { upCount: 32, moveDeadlines }
  const options = resolveTrackerOptions({ transport: new StubTransport('a'), clock, downPeriodMs: 30_000 })
  const rollCall = new RollCall(
    options,
    membership as Membership,
    () => told.push('answers'),
    () => told.push('requests'),
  )
  const hear = async (afterMs: number): Promise<string[]> => {
    await clock.advance(afterMs)
    rollCall.start('b')
    return told.splice(0)
  }
  expect(await hear(0)).toEqual(['calls b', 'answers', 'calls all'])
  expect(await hear(22_000)).toEqual(['calls b'])
  expect(await hear(1_000)).toEqual(['calls b', 'answers'])
  expect(await hear(7_000)).toEqual(['calls b', 'calls all'])
})
