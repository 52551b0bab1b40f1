import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { serveHttp } from '../../../src/http/server.ts'
import { heapGrowth, heapUsed } from '../../support/heap-used.ts'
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

/** The heap that one more open response takes, together with its client. Bytes. */
async function heapOfOneWatch(port: number): Promise<number> {
  const open = async (count: number): Promise<void> => {
    for (let n = 0; n < count; n++) {
      const socket = connect(port, '127.0.0.1').on('error', () => undefined)
      onTestFinished(() => void socket.destroy())
      socket.write('GET /v1/watch/s HTTP/1.1\r\nHost: localhost\r\n\r\n')
      expect(String(await once(socket, 'data'))).toContain('200 OK')
    }
  }
  // The first ones also compile code.
  await open(100)
  const before = await heapUsed()
  await open(300)
  return ((await heapUsed()) - before) / 300
}

test('a watch holds at most 3.5 kB more than any open response of Node', async () => {
  await using fixture = await StreamsFixture.open()
  await using server = await serveHttp(fixture.registry, {
    port: 0,
    requestsPerSecond: 100_000,
  })
  const plain = createServer((_request, response) => response.write('open')).listen(0, '127.0.0.1')
  onTestFinished(() => void plain.close())
  await once(plain, 'listening')
  const plainBytes = await heapOfOneWatch((plain.address() as AddressInfo).port)
  expect((await heapOfOneWatch(server.port)) - plainBytes).toBeLessThan(3_500)
})
