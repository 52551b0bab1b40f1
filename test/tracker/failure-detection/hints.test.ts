import { expect, test } from 'vitest'
import { NO_LOAD } from '../../../src/base/time/load.ts'
import type { Member } from '../../../src/core/life/member.ts'
import type { Membership } from '../../../src/core/membership.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { Hints } from '../../../src/tracker/failure-detection/hints.ts'
import { RepairQueue } from '../../../src/tracker/gossip/repair-queue.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { effort } from '../../support/effort.ts'
import { StubTransport } from '../stub-transport.ts'

const NODES = Array.from({ length: effort(5_000, 1_000) }, (_, n) => `n${n}`)

/** The hints of a node for which all `NODES` are down. */
function setUp() {
  const clock = new VirtualClock()
  const transport = new StubTransport('a')
  const get: Membership['get'] = () =>
    ({ status: 'down', life: { is: 'down' }, lastBeat: { incarnation: 1 } }) as Member
  const stub: Partial<Membership> = { size: NODES.length, upCount: 1, get, counts: { rare: 0 } as never }
  const membership = stub as Membership
  const options = resolveTrackerOptions({ transport, clock })
  const publish = (message: Uint8Array) => void transport.publish(message)
  const queue = new RepairQueue(options)
  const rollCall = { request: () => undefined, areAnswersDue: false, isRoutine: true }
  const hints = new Hints(options, membership, {
    load: NO_LOAD,
    queue,
    rollCall,
    publish,
    rankAt: () => 0,
    sent: () => undefined,
    isLeftToOthers: () => false,
    silenceOf: () => 1,
  })
  return { clock, transport, hints }
}

test('a peer that tells of many silent nodes causes only a few hints', async () => {
  const { clock, transport, hints } = setUp()
  for (const node of NODES) hints.ask(node)
  await clock.advance(1_000)
  expect(transport.published.length).toBeGreaterThan(0)
  expect(transport.published.length).toBeLessThan(100)
})

test('a node does not repeat the hints of others, even if there is one about each member', async () => {
  const { clock, transport, hints } = setUp()
  for (const node of NODES) hints.remember('b', { node, incarnation: 1, rollCall: true })
  for (const node of NODES) hints.suspected(node)
  await clock.advance(1_000)
  expect(transport.published).toHaveLength(0)
})

test('hints about invented nodes are forgotten', () => {
  const { hints } = setUp()
  for (let n = 0; n < 2 * NODES.length; n++)
    hints.remember('b', { node: `x${n}`, incarnation: 1, rollCall: true })
  expect(hints.lastAt('x0')).toBe(-Infinity)
})
