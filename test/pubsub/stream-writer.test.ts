import { expect, test } from 'vitest'
import { BatchQueue } from '../../src/pubsub/batch-queue.ts'
import { StreamWriter } from '../../src/pubsub/stream-writer.ts'
import { VirtualClock } from '../../src/testing/index.ts'
import type { Channel } from '../../src/tracker/ports.ts'
import { decodePubSubMessage, type PubSubHello } from '../../src/wire/pubsub-message.ts'

const BYTES_PER_MS = 32
const ROUND_TRIP_MS = 40

test('a late answer to the hello does not let more data wait on a slow link', async () => {
  const [clock, queue] = [new VirtualClock(), new BatchQueue()]
  let freeAt = 0
  let longestWaitMs = 0
  const answerAt = (at: number): void => void clock.setTimer(() => writer.answered(at), at - clock.now())
  const send = (bytes: Uint8Array): Promise<void> => {
    const message = decodePubSubMessage(bytes)
    freeAt = Math.max(freeAt, clock.now()) + bytes.length / BYTES_PER_MS
    longestWaitMs = Math.max(longestWaitMs, freeAt - clock.now())
    if (message?.$case === 'hello') answerAt(900)
    if (message?.$case === 'piece' && message.value.ask) answerAt(freeAt + ROUND_TRIP_MS)
    return Promise.resolve()
  }
  const hello = { sender: 1, receiver: 1, series: 1, first: 0, unsent: 0, attempt: 0 } as PubSubHello
  const writer = new StreamWriter(clock, { send } as Channel, queue, hello, ROUND_TRIP_MS)
  for (let count = 0; count < 100; count++)
    queue.push({ records: Buffer.alloc(5_000), count: 1, to: undefined, at: 0 }, Infinity)
  await clock.advance(18_000)
  expect(queue.next).toBe(100)
  // The first window alone takes 512 ms.
  expect(longestWaitMs).toBeLessThan(700)
})
