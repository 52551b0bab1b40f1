import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect, type AddressInfo, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { paceFirstRequests } from '../../../src/http/first-requests.ts'
import { serveHttp } from '../../../src/http/server.ts'
import { MAX_READING } from '../../../src/http/reading-turns.ts'
import type { Snapshot } from '../../../src/registry/watch/types.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { isAddressMissing } from '../../loopback.ts'
import { waitFor } from '../../wait-for.ts'
import { createSingleRegistry } from '../streams-fixture.ts'

const STREAMS = 3 * MAX_READING + 20
const noSecondAddress = await isAddressMissing(
  '127.0.0.2',
  'skipping the tests of streams from two addresses',
)

/** Starts a server without heartbeats, which would find dead connections too. */
async function open(limits: { readonly maxStreams?: number; readonly maxStreamsPerAddress?: number } = {}) {
  const registry = await createSingleRegistry()
  const options = { port: 0, heartbeatMs: 3_600_000, requestsPerSecond: 100_000, maxStreamsPerAddress: 1_000 }
  const { port, url } = await serveHttp(registry, { ...options, ...limits })
  const sockets: Socket[] = []
  onTestFinished(async () => {
    for (const socket of sockets) socket.destroy()
    await registry.close()
  })
  /** Opens a watch. Returns the status of the response. */
  const watch = async (): Promise<number> => {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined)
    sockets.push(socket)
    socket.write('GET /v1/watch/s HTTP/1.1\r\nHost: localhost\r\n\r\n')
    return Number(String(await once(socket, 'data')).split(' ')[1])
  }
  const watchAll = async (): Promise<void> => {
    while (sockets.length < STREAMS) expect(await watch()).toBe(200)
    // A write to a dead connection would find it.
    await waitFor(() => expect(new Set(sockets.map(({ bytesRead }) => bytesRead)).size).toBe(1))
  }
  return { registry, url, sockets, watch, watchAll }
}

/** Above 1,000, streams have bare sockets. */
const MAX_STREAMS = [1_000, 1_001]

test.each(MAX_STREAMS)(
  'up to %i streams whose clients all go at once are closed in steps',
  async (maxStreams) => {
    const { registry, sockets, watchAll } = await open({ maxStreams })
    await watchAll()
    for (const socket of sockets) socket.resetAndDestroy()
    let mostInOneTurn = 0
    for (let left = STREAMS; left > 0;) {
      await setImmediate()
      const { readers } = registry.diagnostics().watches
      mostInOneTurn = Math.max(mostInOneTurn, left - readers)
      left = readers
    }
    expect(mostInOneTurn).toBeLessThanOrEqual(MAX_READING)
  },
)

// Other systems limit the queue of a listening socket to less.
test.runIf(process.platform === 'linux')('a busy server lets 800 clients connect at once', async () => {
  const { port } = new URL((await open()).url)
  const clients = `
    let left = 800
    for (let at = left; at > 0; at--) net.connect(${port}, '127.0.0.1', () => --left || process.exit(0))`
  // This process accepts none of them while it waits.
  expect(spawnSync(process.execPath, ['-e', clients], { timeout: 10_000 }).status).toBe(0)
})

test.each([
  [{ maxStreams: STREAMS }, 'destroy'],
  ...MAX_STREAMS.map(
    (maxStreams) => [{ maxStreams, maxStreamsPerAddress: STREAMS }, 'resetAndDestroy'] as const,
  ),
] as const)('at %j, a client gets the place of one that left unnoticed by %s', async (limits, leave) => {
  const { sockets, watch, watchAll } = await open(limits)
  await watchAll()
  for (const at of [STREAMS - 1, MAX_READING, STREAMS - 2]) {
    await once(sockets[at]![leave](), 'close')
    expect(await watch()).toBe(200)
  }
  expect(await Promise.all([watch(), watch()])).toEqual([503, 503])
})

test('a large snapshot arrives whole', async () => {
  const { registry, url } = await open()
  for (let count = 0; count < 1_201; count++) registry.register({ name: 's', version: `1.0.${count}` })
  let text = ''
  for await (const chunk of (await fetch(`${url}/v1/watch/s`)).body!.pipeThrough(new TextDecoderStream())) {
    if (/\ndata: .*\n\n$/.test((text += chunk))) break
  }
  const snapshot = JSON.parse(text.slice(text.indexOf('data: ') + 6)) as Snapshot
  expect(snapshot).toMatchObject({ service: 's', stale: false, reset: false })
  expect(snapshot.instances).toEqual(JSON.parse(JSON.stringify(registry.lookupAll('s'))))
})

describe('many new connections of one address', () => {
  /** A server that counts its requests. Time stands still for it. */
  async function openPaced() {
    const clock = new VirtualClock()
    const counts = { requests: 0 }
    const server = createServer(() => counts.requests++)
    paceFirstRequests(server, clock)
    const accepted: Socket[] = []
    server.on('connection', (socket) => accepted.push(socket))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => {
      server.close()
      for (const socket of accepted) socket.destroy()
    })
    const { port } = server.address() as AddressInfo
    const connectFrom = async (localAddress: string): Promise<Socket> => {
      const socket = connect({ port, host: '127.0.0.1', localAddress }).on('error', () => undefined)
      await Promise.all([once(socket, 'connect'), once(server, 'connection')])
      return socket
    }
    const sockets: Socket[] = []
    while (sockets.length < STREAMS) sockets.push(await connectFrom('127.0.0.1'))
    return { clock, counts, sockets, accepted, connectFrom }
  }

  const REQUEST = 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'

  test('are read in steps when they all send at once', async () => {
    const { counts, sockets } = await openPaced()
    for (const socket of sockets) socket.write(REQUEST)
    for (let before = 0; before < STREAMS; before = counts.requests) {
      await setImmediate()
      expect(counts.requests - before).toBeLessThanOrEqual(MAX_READING)
    }
  })

  test('delay their own address by 100 ms for each step when they are silent', async () => {
    const { clock, counts, sockets } = await openPaced()
    sockets.at(-1)!.write(REQUEST)
    await clock.advance(200)
    for (let turn = 0; turn < 5; turn++) await setImmediate()
    expect(counts.requests).toBe(0)
    await clock.advance(100)
    await waitFor(() => expect(counts.requests).toBe(1))
  })

  test('get no parser before their turn, and none when they are closed before', async () => {
    const { clock, accepted } = await openPaced()
    const countParsers = (): number => accepted.filter((socket) => socket.listenerCount('data') > 0).length
    expect(countParsers()).toBe(MAX_READING)
    await once(accepted.at(-1)!.destroy(), 'close')
    await clock.advance(300)
    await setImmediate()
    expect(countParsers()).toBe(STREAMS - 1)
  })

  test.skipIf(noSecondAddress)('wait in serveHttp too', async () => {
    const [registry, clock] = [await createSingleRegistry(), new VirtualClock()]
    const { port } = await serveHttp(registry, { port: 0, clock })
    const sockets: Socket[] = []
    onTestFinished(async () => {
      for (const socket of sockets) socket.destroy()
      await registry.close()
    })
    const connectFrom = async (localAddress: string): Promise<Socket> => {
      const socket = connect({ port, host: '127.0.0.1', localAddress }).on('error', () => undefined)
      sockets.push(socket)
      await once(socket, 'connect')
      return socket.resume()
    }
    while (sockets.length < MAX_READING) await connectFrom('127.0.0.1')
    const [waiting, other] = [await connectFrom('127.0.0.1'), await connectFrom('127.0.0.2')]
    // The first answer shows that all are accepted. The later ones would come after that of `waiting`.
    for (const senders of [[other], [waiting, other], [other]]) {
      for (const socket of senders) socket.write(REQUEST)
      await once(other, 'data')
    }
    expect(waiting.bytesRead).toBe(0)
    await clock.advance(100)
    await waitFor(() => expect(waiting.bytesRead).toBeGreaterThan(0))
  })

  test.skipIf(noSecondAddress)('do not delay another address', async () => {
    const { counts, connectFrom } = await openPaced()
    ;(await connectFrom('127.0.0.2')).write(REQUEST)
    await waitFor(() => expect(counts.requests).toBe(1))
  })
})
