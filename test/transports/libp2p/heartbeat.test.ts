import { expect, onTestFinished, test, vi } from 'vitest'
import { spareHeartbeat } from '../../../src/transports/libp2p/stack/internals/heartbeat.ts'

test('a spare heartbeat runs only when those of gossipsub have stopped', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const pubsub = Object.assign(new EventTarget(), { heartbeat: vi.fn(() => Promise.resolve()) })
  const check = spareHeartbeat(pubsub as never)
  for (let second = 0; second < 10; second++) {
    pubsub.dispatchEvent(new Event('gossipsub:heartbeat'))
    vi.advanceTimersByTime(1_000)
    check()
  }
  expect(pubsub.heartbeat).not.toHaveBeenCalled()
  vi.advanceTimersByTime(3_000)
  check()
  expect(pubsub.heartbeat).toHaveBeenCalledOnce()
})
