import { expect, onTestFinished, test, vi } from 'vitest'
import { Answers } from '../../../src/pubsub/socket-io/answers.ts'
import { TIMEOUT_MS, type Servers } from '../../../src/pubsub/socket-io/servers.ts'

test('a request is owed until it is answered, has timed out at its sender, or its namespace closes', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const answer = vi.fn(() => 0)
  const answers = new Answers({ answer } as unknown as Servers)
  answers.expectValue('a', 'expired')
  vi.advanceTimersByTime(TIMEOUT_MS)
  for (const node of ['a', 'b']) answers.expectValue(node, 'same id')
  answers.value('a', 'same id', 1)
  expect(vi.getTimerCount()).toBe(1)

  answer.mockClear()
  answers.close()
  answers.close()
  expect(answer.mock.calls).toEqual([['b', 'same id', { count: 0 }]])
  expect(vi.getTimerCount()).toBe(0)
})
