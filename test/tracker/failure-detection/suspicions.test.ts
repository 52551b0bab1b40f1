import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { Suspicions } from '../../../src/tracker/membership/suspicions.ts'

const WINDOW_MS = 60_000

function createSuspicions() {
  const clock = new VirtualClock()
  return { clock, suspicions: new Suspicions({ clock, flapLimit: 2, flapWindowMs: WINDOW_MS }) }
}

test('a suspicion has a reason and a start, and ends when the node answers or goes down', async () => {
  const { clock, suspicions } = createSuspicions()
  await clock.advance(5)
  expect(suspicions.suspect('b', 'unanswered')).toBe(true)
  expect(suspicions.suspect('b', 'unreachable')).toBe(false)
  expect([suspicions.of('b'), suspicions.suspectedSince('b')]).toEqual(['unanswered', 5])
  expect([suspicions.of('c'), suspicions.suspectedSince('c')]).toEqual([undefined, -Infinity])
  expect(suspicions.clear('b')).toBe(true)
  expect(suspicions.clear('b')).toBe(false)
  suspicions.suspect('b', 'unreachable')
  suspicions.recordDown('b')
  expect(suspicions.of('b')).toBeUndefined()
  expect(suspicions.counts).toEqual({ suspected: 2, flapping: 0 })
})

test('a flapping node is still avoided when it answers', async () => {
  const { clock, suspicions } = createSuspicions()
  expect([
    suspicions.recordDown('b'),
    suspicions.recordDown('b'),
    suspicions.recordDown('b'),
    suspicions.recordDown('b'),
  ]).toEqual([false, false, true, false])
  suspicions.suspect('b', 'unanswered')
  expect(suspicions.of('b')).toBe('unanswered')
  expect(suspicions.clear('b')).toBe(false)
  expect([suspicions.of('b'), suspicions.isFlapping('b')]).toEqual(['flapping', true])
  expect(suspicions.tick()).toEqual([])
  await clock.advance(2 * WINDOW_MS)
  expect(suspicions.tick()).toEqual(['b'])
  expect(suspicions.of('b')).toBeUndefined()
  expect(suspicions.counts).toEqual({ suspected: 1, flapping: 1 })
})

test('a node that is no longer flapping recovers when its suspicion ends', async () => {
  const { clock, suspicions } = createSuspicions()
  for (let n = 0; n < 3; n++) suspicions.recordDown('b')
  suspicions.suspect('b', 'unanswered')
  await clock.advance(2 * WINDOW_MS)
  expect(suspicions.tick()).toEqual([])
  expect(suspicions.clear('b')).toBe(true)
})
