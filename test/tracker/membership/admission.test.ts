import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { Admission } from '../../../src/tracker/membership/admission.ts'
import { settle } from '../../support/settle.ts'

test('nodes that wait for the same dial come up in many turns of the event loop', async () => {
  const clock = new VirtualClock()
  let answer: (isAlive: boolean) => void = () => undefined
  const dial = new Promise<boolean>((resolve) => (answer = resolve))
  const admission = new Admission(clock, () => dial)
  let up = 0
  for (let index = 0; index < 100; index++) {
    expect(admission.admits(`new-${index}`, ['old'], () => up++)).toBe(false)
  }
  answer(false)
  await settle()
  expect(up).toBeGreaterThan(0)
  expect(up).toBeLessThan(10)
  await clock.advance(1)
  expect(up).toBe(100)
})
