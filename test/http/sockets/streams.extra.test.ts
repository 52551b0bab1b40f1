import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { Server } from 'node:http'
import { connect } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { EventSource } from 'eventsource'
import { afterEach, describe, expect, test } from 'vitest'
import { Streams } from '../../../src/http/streams/streams.ts'
import type { StreamsOptions } from '../../../src/http/streams/streams.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import type { Snapshot } from '../../../src/registry/api/watches.ts'
import type { Clock, Timer } from '../../../src/base/time/clock.ts'
import { backgroundClock } from '../../../src/base/time/system.ts'
import { freePort } from '../../support/free-port.ts'
import { heapUsed } from '../../support/heap-used.ts'
import { startStopwatch } from '../../support/stopwatch.ts'
import { SseClient, createStreamServer } from '../sse-client.ts'
import { createSingleRegistry } from '../streams-fixture.ts'
import { waitFor } from '../../support/wait-for.ts'

const S = { name: 's', version: '1.0.0' }
const MIB = 1_048_576
const OPTIONS = { heartbeatMs: 15_000, maxBufferBytes: MIB, maxStreams: 1_000, maxStreamsPerAddress: 1_000 }

const cleanups: (() => unknown)[] = []

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

const HEARTBEAT_MS = 15_000

/** The system clock, except that the test triggers the heartbeats. */
class ManualHeartbeatClock implements Clock {
  #onHeartbeat: (() => void) | undefined

  now = (): number => backgroundClock.now()
  wallNow = (): number => backgroundClock.wallNow()

  setTimer(callback: () => void, ms: number): Timer {
    if (ms !== HEARTBEAT_MS) return backgroundClock.setTimer(callback, ms)
    this.#onHeartbeat = callback
    return { cancel: () => (this.#onHeartbeat = undefined) }
  }

  heartbeat(): void {
    this.#onHeartbeat?.()
  }
}

interface StreamServer {
  readonly registry: Registry
  readonly streams: Streams
  readonly server: Server
  readonly port: number
}

async function open(options: Partial<StreamsOptions> = {}, port = 0): Promise<StreamServer> {
  const registry = await createSingleRegistry()
  const streams = new Streams(registry, { ...OPTIONS, ...options })
  const server = createStreamServer(streams)
  await once(server.listen(port, '127.0.0.1'), 'listening')
  cleanups.push(async () => {
    await registry.close()
    server.closeAllConnections()
    if (server.listening) await once(server.close(), 'close')
  })
  return { registry, streams, server, port: (server.address() as AddressInfo).port }
}

/** Opens an EventSource and collects its events with these names. */
function listen(
  url: string,
  names: readonly string[],
): { readonly received: MessageEvent[]; readonly source: EventSource } {
  const source = new EventSource(url)
  cleanups.push(() => source.close())
  const received: MessageEvent[] = []
  for (const name of names) {
    source.addEventListener(name, (event) => received.push(event))
  }
  return { received, source }
}

const snapshotOf = ({ data }: { readonly data: unknown }): Snapshot => JSON.parse(String(data)) as Snapshot

const numbersIn = (reader: SseClient): number[] => reader.events.map(({ id }) => Number(id?.split(':')[1]))

const weightsIn = (reader: SseClient): (number | undefined)[] =>
  reader.events.map((event) => snapshotOf(event).instances[0]?.weight)

describe('an EventSource', () => {
  test('receives every event once and in order, although its connection breaks repeatedly', async () => {
    const { registry, server, port } = await open()
    const { received } = listen(`http://127.0.0.1:${port}/v1/events`, ['begin', 'reset', 'service_up'])
    await waitFor(() => expect(received).toHaveLength(1))
    const registered: string[] = []
    const register = (): void => {
      const name = `s${registered.length}`
      registered.push(name)
      registry.register({ name, version: '1.0.0' })
    }
    for (let round = 0; round < 3; round++) {
      for (let n = 0; n < 50; n++) {
        register()
        if (n === 25) server.closeAllConnections()
        if (n % 10 === 0) await sleep(5)
      }
      await waitFor(() => expect(received).toHaveLength(1 + registered.length))
    }
    expect(received.map(({ type }) => type)).toEqual(['begin', ...registered.map(() => 'service_up')])
    const names = received
      .slice(1)
      .map(({ data }) => (JSON.parse(String(data)) as { instance: { name: string } }).instance.name)
    expect(names).toEqual(registered)
  })

  test('receives reset and the current snapshot after a restart of the server', async () => {
    // The port must stay free while no server listens.
    const old = await open({}, await freePort())
    old.registry.register(S)
    const { received } = listen(`http://127.0.0.1:${old.port}/v1/watch/s`, ['snapshot', 'reset'])
    await waitFor(() => expect(received).toHaveLength(1))
    await old.registry.close()
    old.server.closeAllConnections()
    await once(old.server.close(), 'close')
    const { registry } = await open({}, old.port)
    registry.register({ ...S, version: '3.0.0' })
    await waitFor(() => expect(received.at(-1)?.type).toBe('reset'))
    const last = snapshotOf(received.at(-1)!)
    expect(last).toMatchObject({ reset: true, instances: [{ version: '3.0.0' }] })
    registry.register({ ...S, version: '4.0.0' })
    await waitFor(() => expect(received.at(-1)?.type).toBe('snapshot'))
  })

  test('receives only later changes after it reconnects to a watch', async () => {
    const { registry, server, port } = await open()
    const handle = registry.register({ ...S, weight: 0 })
    const { received } = listen(`http://127.0.0.1:${port}/v1/watch/s`, ['snapshot', 'reset'])
    for (let weight = 1; weight <= 3; weight++) {
      await waitFor(() => expect(received).toHaveLength(weight))
      const reconnected = once(server, 'request')
      server.closeAllConnections()
      if (weight % 2 === 0) await reconnected
      handle.update({ weight })
    }
    await waitFor(() => expect(received).toHaveLength(4))
    expect(received.map(({ type }) => type)).toEqual(['snapshot', 'snapshot', 'snapshot', 'snapshot'])
    expect(received.map((event) => snapshotOf(event).instances[0]?.weight)).toEqual([0, 1, 2, 3])
  })
})

test('a client that pauses during 10,000 changes receives a few of them and the last', async () => {
  // On a busy machine the changes take longer than two heartbeats, which would disconnect the client.
  const { registry, port } = await open({ clock: new ManualHeartbeatClock() })
  const handle = registry.register({ ...S, metadata: { text: 'x'.repeat(15_000) } })
  const reader = SseClient.open(port, '/v1/watch/s')
  await waitFor(() => expect(reader.events).toHaveLength(1))
  reader.pause()
  for (let weight = 1; weight <= 10_000; weight++) {
    handle.update({ weight })
    if (weight % 10 === 0) await new Promise(setImmediate)
  }
  reader.resume()
  await waitFor(() => expect(weightsIn(reader).at(-1)).toBe(10_000))
  // The operating system buffers up to a few MB of one connection.
  expect(reader.events.length).toBeLessThan(700)
  const weights = weightsIn(reader).map(Number)
  expect(weights).toEqual([...new Set(weights)].sort((a, b) => a - b))
})

/** Sends a request and never reads the response. */
async function requestWithoutReading(to: number | string, path: string): Promise<Socket> {
  const socket = (typeof to === 'number' ? connect(to, '127.0.0.1') : connect(to)).pause()
  socket.on('error', () => undefined)
  cleanups.push(() => socket.destroy())
  await once(socket, 'connect')
  socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
  return socket
}

/** States of a TCP socket without data: TIME_WAIT, which may be left from an earlier use of the port, and LISTEN. */
const EMPTY_STATES: readonly (string | undefined)[] = ['06', '0A']

/**
 * Bytes in the send queue of the operating system, for each connection of a port on 127.0.0.1. Another process may use the
 * same port on another loopback address.
 */
async function sendQueues(port: number): Promise<number[]> {
  const [, ...rows] = (await readFile('/proc/net/tcp', 'utf8')).trim().split('\n')
  return rows
    .map((row) => row.trim().split(/\s+/))
    .filter(([, local, , state]) => local === `0100007F${hex(port)}` && !EMPTY_STATES.includes(state))
    .map(([, , , , queues]) => Number.parseInt(queues?.split(':')[0] ?? '', 16))
}

const hex = (port: number): string => `:${port.toString(16).toUpperCase().padStart(4, '0')}`

test.runIf(process.platform === 'linux')(
  'the operating system discards the data of a disconnected client that never reads',
  async () => {
    const clock = new ManualHeartbeatClock()
    const { registry, streams, port } = await open({ clock, heartbeatMs: HEARTBEAT_MS })
    for (let n = 0; n < 1_000; n++) registry.register({ ...S, metadata: { text: 'x'.repeat(15_000) } })
    await requestWithoutReading(port, '/v1/watch/s')
    await waitFor(async () => expect((await sendQueues(port))[0]).toBeGreaterThan(100_000))
    // A heartbeat counts as missed only once the buffers of the socket are full.
    await waitFor(() => {
      for (let n = 0; n < 2; n++) clock.heartbeat()
      expect(streams.size).toBe(0)
    })
    await waitFor(async () => expect(await sendQueues(port)).toEqual([]))
  },
)

/** Bytes in use after a full garbage collection. */
const memoryUsed = async (): Promise<number> => (await heapUsed()) + process.memoryUsage().arrayBuffers

test('500 clients that never read use little memory, delay no other client, and are disconnected', async () => {
  const clock = new ManualHeartbeatClock()
  const { registry, streams, server, port } = await open({ clock, heartbeatMs: HEARTBEAT_MS })
  // The operating system buffers 0.2 MB of a Unix socket, but 4 MB of a TCP connection.
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-'))
  cleanups.push(() => rm(directory, { recursive: true }))
  const path = join(directory, 'http.sock')
  const unixServer = createServer((...request) => server.emit('request', ...request)).listen(path)
  cleanups.push(() => once(unixServer.close(), 'close'))
  await once(unixServer, 'listening')
  const handle = registry.register({ ...S, metadata: { text: 'x'.repeat(1_000) } })
  const before = await memoryUsed()
  for (let n = 0; n < 500; n++) await requestWithoutReading(path, n % 2 === 0 ? '/v1/events' : '/v1/watch/s')
  const [events, watch] = [SseClient.open(port, '/v1/events'), SseClient.open(port, '/v1/watch/s')]
  await waitFor(() => expect([events, watch].map(({ names }) => names.length)).toEqual([1, 1]))

  let slowestMs = 0
  let received = 0
  const memory: number[] = []
  for (let weight = 1; weight <= 10_000; weight++) {
    handle.update({ weight })
    await new Promise(setImmediate)
    if (weight % 1_000 !== 0) continue
    const elapsedMs = startStopwatch()
    await waitFor(() => expect(weightsIn(watch).at(-1)).toBe(weight))
    slowestMs = Math.max(slowestMs, elapsedMs())
    await waitFor(() => expect(numbersIn(events).at(-1)).toBe(weight))
    received += events.clear()
    watch.clear()
    // After 2,000 updates, the buffers of all slow clients are full.
    if (weight === 2_000 || weight === 10_000) memory.push(await memoryUsed())
  }
  // The slow clients of `/v1/events` fell behind the log and were disconnected. The 250 slow watches and 2 fast clients
  // remain.
  expect(streams.size).toBe(252)
  expect(received).toBe(10_001)
  expect(slowestMs).toBeLessThan(500)
  // Both ends of a connection, plus the data that is written but not read.
  expect((memory[0]! - before) / 500).toBeLessThan(100_000)
  // A separate list of missed events for each client would need 200 MB.
  expect(memory.at(-1)! - memory[0]!).toBeLessThan(2 * MIB)
  for (let n = 0; n < 2; n++) {
    const heartbeats = watch.comments.length
    clock.heartbeat()
    await waitFor(() => expect(watch.comments.length).toBeGreaterThan(heartbeats))
  }
  await waitFor(() => expect(streams.size).toBe(2))
  await waitFor(async () => expect(await promisify(unixServer.getConnections.bind(unixServer))()).toBe(0))
})
