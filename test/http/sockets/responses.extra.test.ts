import { once } from 'node:events'
import { request as sendRequest } from 'node:http'
import { describe, expect, test } from 'vitest'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { checkSchema } from '../openapi/contract.ts'
import { CountedClock } from '../../support/counted-clock.ts'
import { heapUsed } from '../../support/heap-used.ts'
import { SseClient } from '../sse-client.ts'
import { GET, RawConnection } from './raw-connection.ts'
import { useServer } from './server-fixture.ts'

const fixture = useServer()

/** Bytes used on and outside the heap. */
const memoryUsed = async (): Promise<number> => (await heapUsed()) + process.memoryUsage().external

/**
 * Whether the connection closed before the end of the response. `isClosed` alone does not show this, because an idle
 * connection also closes, after five seconds.
 */
const isAborted = ({ isClosed, text }: RawConnection): boolean => {
  const bodyLength = Number(/^Content-Length: (\d+)/m.exec(text)?.[1])
  return isClosed && !(text.length >= text.indexOf('\r\n\r\n') + 4 + bodyLength)
}

test('a single response may be longer than all responses that wait for slow clients', async () => {
  const { url } = await fixture.serve({})
  const monitor = new Monitor()
  for (let n = 0; n < 4_600; n++) {
    const metadata = { text: 'x'.repeat(15_000) }
    fixture.registry.register({ name: `Big ${n}`, version: '1.0.0', metadata }, { monitor })
  }
  const response = await fetch(`${url}/v1/services`)
  expect(response.status).toBe(200)
  expect((await response.arrayBuffer()).byteLength).toBeGreaterThan(67_108_864)
  monitor.close()
})

describe('clients that do not read their responses', () => {
  /** Requests about 6 MB and reads nothing. */
  const connectWithoutReading = (port: number): RawConnection => {
    const connection = new RawConnection(port)
    connection.socket.pause()
    connection.write(GET)
    return connection
  }

  test('use limited memory for a limited time, regardless of their number', async () => {
    const clock = new CountedClock()
    const { port, url } = await fixture.serve({ clock, maxConnections: 300 })
    const monitor = new Monitor()
    for (let n = 0; n < 400; n++) {
      fixture.registry.register(
        { name: `Big ${n}`, version: '1.0.0', metadata: { text: 'x'.repeat(15_000) } },
        { monitor },
      )
    }
    const before = await memoryUsed()
    const connections = Array.from({ length: 100 }, () => connectWithoutReading(port))
    const statusOf = async (path: string): Promise<number> => {
      const response = await fetch(url + path)
      await response.arrayBuffer()
      return response.status
    }
    await expect.poll(() => statusOf('/v1/services')).toBe(503)
    expect(await statusOf('/v1/lookup/Big%200')).toBe(200)
    expect((await memoryUsed()) - before).toBeLessThan(200 * 1_048_576)
    await clock.pass(30_000)
    await expect.poll(() => statusOf('/v1/services')).toBe(200)
    for (const connection of connections) connection.socket.resume()
    await expect
      .poll(() => connections.filter(({ isClosed, statuses }) => !isClosed && !statuses.includes(503)))
      .toEqual([])
    expect(connections.filter(isAborted).length).toBeLessThan(40)
    for (const connection of connections) connection.socket.destroy()
    monitor.close()
    // Received and aborted responses no longer count towards the limit.
    for (let n = 0; n < 3; n++) expect(await statusOf('/v1/services')).toBe(200)
    await fixture.server?.close()
    expect(clock.pending).toBe(0)
  })
})

describe('streams', () => {
  test('send current and later data, with the common headers of all responses', async () => {
    const { port } = await fixture.serve()
    const watch = SseClient.open(port, '/v1/watch/Mail?version=1.0.0&state=any')
    const events = SseClient.open(port, '/v1/events')
    await expect.poll(() => [...watch.names, ...events.names]).toEqual(['snapshot', 'begin'])
    fixture.registry.register({ name: 'Mail', version: '1.0.0', state: 'starting' })
    fixture.registry.register({ name: 'Mail', version: '2.0.0' })
    await expect.poll(() => events.names).toEqual(['begin', 'service_up', 'service_up'])
    await expect
      .poll(() => watch.data(-1))
      .toMatchObject({ instances: [{ version: '1.0.0', state: 'starting' }] })
    for (const at of watch.events.keys()) checkSchema('Snapshot', watch.data(at))
    for (const { response } of [watch, events]) {
      expect(response?.headers).toMatchObject({
        'content-type': 'text/event-stream',
        'x-content-type-options': 'nosniff',
        'referrer-policy': 'no-referrer',
      })
      expect(response?.headers['cache-control']).toMatch(/no-store/)
    }
  })

  test('are refused without a token, above maxStreams, and for invalid options', async () => {
    const { port, url } = await fixture.serve({ readToken: 'r', maxStreams: 1 })
    expect((await fetch(`${url}/v1/events`)).status).toBe(401)
    const headers = { authorization: 'Bearer r' }
    const request = sendRequest({ port, path: '/v1/events', headers }).end()
    const [first] = (await once(request, 'response')) as [{ destroy(): void }]
    for (const path of ['events', 'watch/Mail']) {
      const response = await fetch(`${url}/v1/${path}`, { headers })
      expect([response.status, response.headers.get('content-type')]).toEqual([
        503,
        'application/problem+json',
      ])
      expect(await response.json()).toMatchObject({ code: 'ROLLCALL_HTTP_BUSY' })
    }
    first.destroy()
    await expect.poll(async () => (await fetch(`${url}/v1/watch/Mail?state=x`, { headers })).status).toBe(400)
  })
})
