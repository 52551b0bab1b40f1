import { expect, test } from 'vitest'
import { heapGrowth } from '../../heap-used.ts'
import { until } from '../sse-client.ts'
import { countListeners, StreamsFixture } from '../streams-fixture.ts'

test('a thousand clients that disconnect leave nothing in memory', async () => {
  await using fixture = await StreamsFixture.open()
  const visit = async (): Promise<void> => {
    const readers = ['/v1/events', '/v1/watch/s'].map((path) => fixture.request(path))
    await until(() => readers.every(({ events }) => events.length === 1))
    for (const reader of readers) reader.disconnect()
    await until(() => fixture.streams.size === 0)
  }
  const connectAndDisconnect = async (): Promise<void> => {
    for (let n = 0; n < 500; n++) await visit()
  }
  const { pending } = fixture.clock
  // The first client starts the log of events, which stays for clients that return.
  await visit()
  const before = [countListeners(fixture.registry), pending]
  await connectAndDisconnect()
  // A leak of a thousand clients would be several MB.
  expect(await heapGrowth(1_000_000, connectAndDisconnect)).toBeLessThan(1_000_000)
  expect([countListeners(fixture.registry), fixture.clock.pending]).toEqual(before)
})
