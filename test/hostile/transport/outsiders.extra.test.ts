import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { afterEach, expect, test } from 'vitest'
import { libp2pTransport } from '../../../src/transports/libp2p/index.ts'
import { endpointOf } from '../../../src/transports/libp2p/addresses.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { isAddressMissing } from '../../support/loopback.ts'
import { startStopwatch } from '../../support/stopwatch.ts'
import { delay, Recorder, until } from '../../transports/libp2p/harness.ts'
import { startVictim } from './victim.ts'

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

/** More connections than may wait at a node, so the node closes some. */
const FLOOD = 2_500
/**
 * Pause in ms before the flood replaces a connection that the victim has closed. So the flood is half as fast as the
 * victim begins handshakes. With a faster one, a member on the same host connects in time only by luck.
 */
const REPLACE_EVERY_MS = 40

/**
 * Opens many connections from one address, and replaces those that the victim closes. Each sends `first`. Resolves when
 * the victim has accepted them. Until then, they wait in the kernel, and later connections wait behind them.
 */
async function flood(address: string, localAddress: string, first: Uint8Array): Promise<void> {
  const { host, port } = endpointOf(address)!
  const sockets = new Set<Socket>()
  const open = (): void => {
    const socket = connect({ host, port, localAddress }, () => socket.write(first))
    sockets.add(socket)
    // Without a reader, a socket does not notice that it was closed.
    socket.on('error', () => undefined).resume()
    socket.on('close', () => sockets.delete(socket))
  }
  for (let count = 0; count < FLOOD; count++) open()
  const replacing = setInterval(() => {
    if (sockets.size < FLOOD) open()
  }, REPLACE_EVERY_MS)
  cleanups.push(() => {
    clearInterval(replacing)
    for (const socket of sockets) socket.destroy()
  })
  const last = connect({ host, port, localAddress: '127.0.0.10' })
  // The victim answers the first bytes.
  last.write(HALF_HANDSHAKE)
  await once(last, 'data')
  last.destroy()
}

const secret = 'correct horse battery staple'

/** Starts a member. Returns the ms until it was connected, see `startStopwatch`. */
async function timeToJoin(join: readonly string[]): Promise<number> {
  const member = await libp2pTransport({ cluster: CLUSTER, secret, join })
  cleanups.push(() => member.stop())
  const elapsedMs = startStopwatch()
  await member.start(new Recorder())
  await until('the member is connected', () => member.neighbours().length > 0, 60_000)
  return elapsedMs()
}

const SILENT = Buffer.alloc(0)
const HALF_HANDSHAKE = Buffer.alloc(24)

const noOtherAddress = await isAddressMissing('127.0.0.10', 'skipping the floods of connections')

test.skipIf(noOtherAddress).each([
  ['another address, with silent connections', '127.0.0.9', SILENT, 2_000],
  ['another address, with half a handshake', '127.0.0.9', HALF_HANDSHAKE, 2_000],
  // Here the stranger and the member share the limits. Without limits, the member needed more than 15 s.
  ['its own address, with silent connections', '127.0.0.1', SILENT, 8_000],
  ['its own address, with half a handshake', '127.0.0.1', HALF_HANDSHAKE, 8_000],
])('a member joins while a stranger floods the cluster from %s', async (_what, source, first, limitMs) => {
  const victim = await startVictim({ secret })
  cleanups.push(() => victim.end())
  const normalMs = await timeToJoin(victim.addresses)
  await flood(victim.addresses[0]!, source, first)
  const before = await victim.state()
  const from = performance.now()
  // On a busy machine, one join may be late by chance. Without the limits, every join is late.
  const joinsMs: number[] = []
  do joinsMs.push(await timeToJoin(victim.addresses))
  while (joinsMs.length < 3 && joinsMs.at(-1)! > limitMs + normalMs)
  expect(joinsMs.at(-1), `joined after ${joinsMs.join(', ')} ms`).toBeLessThan(limitMs + normalMs)
  await delay(2_000)
  let state = await victim.state()
  expect((state.cpuMs - before.cpuMs) / (performance.now() - from)).toBeLessThan(0.6)
  const reports = (): readonly string[] =>
    state.problems.filter((problem) => problem.includes('opens too many'))
  for (; reports().length === 0; state = await victim.state()) await delay(500)
  expect(reports()).toHaveLength(1)
  expect(reports()[0]).toMatch(/^127\.0\.0\.\d ROLLCALL_PEER_REFUSED closed \d+ connections within a second/)
})

test('a member joins while a stranger at its address opens 500 connections per second and closes them at once', async () => {
  const victim = await startVictim({ secret })
  cleanups.push(() => victim.end())
  const normalMs = await timeToJoin(victim.addresses)
  const { host, port } = endpointOf(victim.addresses[0]!)!
  const flooding = setInterval(() => {
    for (let count = 0; count < 5; count++) {
      const socket = connect({ host, port }, () => {
        socket.write(HALF_HANDSHAKE)
        setTimeout(() => socket.resetAndDestroy(), 30)
      })
      socket.on('error', () => undefined)
    }
  }, 10)
  cleanups.push(() => clearInterval(flooding))
  // By then, the victim has used up the handshakes that it allows at once, and connections wait.
  await delay(3_000)
  // When the newest connection always goes first, one join in ten is in time by luck, and others take 15 s.
  const joinsMs: number[] = []
  while (joinsMs.length < 3) joinsMs.push(await timeToJoin(victim.addresses))
  expect(Math.max(...joinsMs), `joined after ${joinsMs.join(', ')} ms`).toBeLessThan(5_000 + normalMs)
})

test('a member joins after a stranger has failed 6,000 handshakes', async () => {
  const node = await libp2pTransport({ cluster: CLUSTER, secret, maxHandshakesPerSecond: 10_000 })
  cleanups.push(() => node.stop())
  await node.start(new Recorder())
  const { host, port } = endpointOf(node.addresses()[0]!)!
  for (let count = 0; count < 6_000; count++) {
    const socket = connect({ host, port }).on('error', () => undefined)
    socket.write(Buffer.alloc(24, 200))
    await new Promise((resolve) =>
      socket.on('close', resolve).once('data', () => socket.end(Buffer.alloc(37, 200))),
    )
  }
  expect(await timeToJoin(node.addresses())).toBeLessThan(5_000)
})
