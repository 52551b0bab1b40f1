import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { EventStream } from '../../../src/http/streams/event-stream.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { waitFor } from '../../support/wait-for.ts'
import { SseClient } from '../sse-client.ts'
import { GET, RawConnection } from './raw-connection.ts'
import { useServer } from './server-fixture.ts'

const fixture = useServer()

const S = { name: 's', version: '1.0.0' }

const head = (start: string, ...fields: readonly string[]): string =>
  [start, 'Host: localhost', ...fields, '', ''].join('\r\n')
const watchWith = (...fields: readonly string[]): string => head('GET /v1/watch/s HTTP/1.1', ...fields)
const WATCH = watchWith()

const readers = (): number => fixture.registry.diagnostics().watches.readers

function send(port: number, request: string): RawConnection {
  const connection = new RawConnection(port)
  onTestFinished(() => void connection.socket.destroy())
  connection.write(request)
  return connection
}

/** Sends a request to a server that does not answer it. */
async function receive(text: string) {
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const connection = send((server.address() as AddressInfo).port, text)
  const [request, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
  return { connection, request, response }
}

const SNAPSHOT = /event: snapshot[^]*\}\n\n/

test.each([
  ['HTTP/1.0', head('GET /v1/watch/s HTTP/1.0')],
  ['an offer of HTTP/2', watchWith('Connection: Upgrade', 'Upgrade: h2c')],
  ['a request before it', GET + WATCH],
  ['a request behind it', WATCH + GET],
])('a watch with %s gets its snapshot', async (_, request) => {
  const connection = send((await fixture.serve()).port, request)
  await connection.receive(SNAPSHOT)
  expect(readers()).toBe(1)
})

describe('a stream', () => {
  test('sends events, and ends as a complete response', async () => {
    const server = await fixture.serve()
    const reader = SseClient.open(server.port, '/v1/events?status=true')
    await waitFor(() => expect(reader.names).toEqual(['status', 'begin']))
    fixture.registry.register({ ...S, metadata: { text: 'é' } })
    await server.close()
    await waitFor(() => expect(reader.isClosed).toBe(true))
    expect(reader.data(-1)).toMatchObject({ instance: { metadata: { text: 'é' } } })
    expect(reader.response!.complete).toBe(true)
  })

  test.each<[string, (connection: RawConnection) => unknown]>([
    ['closes its side', ({ socket }) => socket.end()],
    ['resets the connection', ({ socket }) => socket.resetAndDestroy()],
  ])('ends when the client %s', async (_, act) => {
    const connection = send((await fixture.serve({ clock: new VirtualClock() })).port, WATCH)
    await connection.receive(SNAPSHOT)
    expect(readers()).toBe(1)
    act(connection)
    await waitFor(() => expect(readers()).toBe(0))
  })

  test('ends at once if its client has gone while the request waited', async () => {
    const { connection, request, response } = await receive(WATCH)
    connection.socket.destroy()
    await once(request.socket, 'close')
    const stream = new EventStream(request, response)
    await new Promise((resolve) => stream.onClose(resolve))
    expect(stream.isOpen).toBe(false)
  })

  test('is closed with the server, although the client keeps its side open', async () => {
    const server = await fixture.serve({ clock: new VirtualClock() })
    const connection = send(server.port, WATCH)
    connection.socket.allowHalfOpen = true
    await connection.receive(SNAPSHOT)
    await Promise.all([server.close(), once(connection.socket, 'end')])
    expect(connection.text).toMatch(/\r\n0\r\n\r\n$/)
  })
})

describe('a client that does not read its stream', () => {
  /** The snapshot is larger than the buffers of the operating system. */
  async function openStalled() {
    for (let count = 0; count < 1_000; count++) {
      fixture.registry.register({ ...S, metadata: { text: 'x'.repeat(15_000) } })
    }
    const clock = new VirtualClock()
    const server = await fixture.serve({ clock })
    const [slow, fast] = [
      SseClient.open(server.port, '/v1/watch/s'),
      SseClient.open(server.port, '/v1/watch/s'),
    ]
    onTestFinished(() => slow.disconnect())
    await slow.pauseAtHead()
    await waitFor(() => expect(fast.events).toHaveLength(1))
    return { clock, server, slow }
  }

  test('gets all when it reads again', async () => {
    const { slow } = await openStalled()
    slow.resume()
    await waitFor(() => expect(slow.events).toHaveLength(1))
    expect(slow.data(0)).toHaveProperty('instances.length', 1_000)
  })

  test('is disconnected by the heartbeats, but not by the first one', async () => {
    const { clock } = await openStalled()
    await clock.advance(15_000)
    expect(readers()).toBe(2)
    // The operating system may still enlarge its buffers, which counts as reading. `streams.test.ts` counts the heartbeats.
    await waitFor(async () => {
      await clock.advance(15_000)
      expect(readers()).toBe(1)
    })
  })

  test('delays the close of the server by one second', async () => {
    const { clock, server } = await openStalled()
    const closed = server.close()
    await clock.advance(1_000)
    await expect(closed).resolves.toBeUndefined()
  })
})

test('a server ends a connection that asks for a tunnel', async () => {
  const connection = send((await fixture.serve()).port, head('CONNECT localhost:80 HTTP/1.1'))
  await connection.waitForClose()
  expect(connection.text).toBe('')
})
