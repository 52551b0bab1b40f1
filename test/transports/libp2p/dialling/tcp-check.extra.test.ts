import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { afterEach, describe, expect, test } from 'vitest'
import type { Transport } from '../../../../src/tracker/ports.ts'
import { checkPort, type CheckLimits } from '../../../../src/transports/libp2p/dialling/tcp-check.ts'
import {
  createDefault,
  createBorrowed,
  Recorder,
  resetConnections,
  delay,
  until,
  type TestTransport,
} from '../harness.ts'
import { freePort } from '../../../support/free-port.ts'
import { waitedForCpuMs } from '../../../processes/child-protocol.ts'
import { spawnNode, type ChildNode } from '../process.ts'
import { startStopwatch } from '../../../support/stopwatch.ts'
import { stayOffline } from '../offline.ts'

stayOffline()

const cleanups: (() => Promise<void>)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

async function start(made: TestTransport): Promise<Recorder> {
  const events = new Recorder()
  cleanups.push(() => made.transport.stop())
  await made.transport.start(events)
  return events
}

async function startChild(...args: Parameters<typeof spawnNode>): Promise<ChildNode> {
  const node = await spawnNode(...args)
  cleanups.push(() => node.end())
  return node
}

const untilNeighbour = (transport: Transport, peer: string): Promise<void> =>
  until('the child is a neighbour', () => transport.neighbours().includes(peer))

describe.each([
  ['default', createDefault],
  ['borrowed', createBorrowed],
])('liveness checks on the %s node', (_stack, make) => {
  /** Kills a neighbour. Returns how long it took until it was reported as dead, ms. */
  async function timeUntilDead(): Promise<number> {
    const peer = await startChild()
    const { transport } = await make({ join: peer.addresses })
    const events = await start({ transport } as TestTransport)
    await untilNeighbour(transport, peer.id)
    transport.learn(peer.id, peer.addresses)
    const elapsedMs = startStopwatch()
    const reported = new Promise<number>((resolve) => (events.onDead = () => resolve(elapsedMs())))
    peer.process.kill('SIGKILL')
    const took = await reported
    expect(events.deaths).toEqual([peer.id])
    expect(events.links).toEqual([`+${peer.id}`, `-${peer.id}`])
    expect(await transport.checkAlive(peer.id)).not.toBe('alive')
    return took
  }

  test('a neighbour killed with kill -9 is reported as dead within a second', async () => {
    // It takes some tens of ms on an idle machine.
    expect(await timeUntilDead()).toBeLessThan(1_000)
  })

  test('a frozen neighbour is never reported as dead, and reconnects when it continues', async () => {
    const peer = await startChild()
    const made = await make({ join: peer.addresses })
    const events = await start(made)
    await untilNeighbour(made.transport, peer.id)
    made.transport.learn(peer.id, peer.addresses)
    peer.process.kill('SIGSTOP')
    expect(await made.transport.checkAlive(peer.id)).toBe('unknown')
    for (const connection of made.node.getConnections()) connection.abort(new Error('reset'))
    await until('the peer is no longer a neighbour', () => made.transport.neighbours().length === 0)
    expect(await made.transport.checkAlive(peer.id)).toBe('unknown')
    expect(events.deaths).toEqual([])
    peer.process.kill('SIGCONT')
    await untilNeighbour(made.transport, peer.id)
    expect(await made.transport.checkAlive(peer.id)).toBe('alive')
    expect(events.deaths).toEqual([])
  })
})

test('the process ends by itself after stop', async () => {
  const seed = await createDefault()
  await start(seed)
  const peer = await startChild({ join: [...seed.transport.addresses(), '127.0.0.1:1'] })
  await untilNeighbour(seed.transport, peer.id)
  const exited = once(peer.process, 'exit')
  const printed = once(peer.lines, 'line')
  peer.process.kill('SIGTERM')
  expect(await printed).toEqual(['stopped'])
  const elapsedMs = startStopwatch()
  expect(await exited).toEqual([0, null])
  // A timer left by libp2p would delay it for up to a second.
  expect(elapsedMs()).toBeLessThan(600)
})

test('a new node at the address of an old one proves that the old one is dead', async () => {
  const address = `/ip4/127.0.0.1/tcp/${await freePort()}`
  const old = await startChild({ listen: address })
  const made = await createDefault({})
  const events = await start(made)
  made.transport.learn(old.id, old.addresses)
  await untilNeighbour(made.transport, old.id)
  await old.end()
  await until('the old node is reported as dead', () => events.deaths.includes(old.id))
  const next = await startChild({ listen: address })
  expect(next.addresses).toEqual(old.addresses)
  // On a busy machine, a check may end before the new node has answered.
  await until('the new node answers', async () => (await made.transport.checkAlive(old.id)) === 'replaced')
  expect(events.links.filter((link) => link === `+${old.id}`)).toHaveLength(1)
})

test('a live neighbour whose connection was reset is not reported as dead', async () => {
  const a = await createDefault()
  const aEvents = await start(a)
  const b = await createDefault({ join: a.transport.addresses() })
  const bEvents = await start(b)
  await untilNeighbour(a.transport, b.transport.id)
  for (let round = 0; round < 5; round += 1) {
    resetConnections(a.node, b.node)
    await until('the nodes are reconnected', () => aEvents.links.length === 3 + 2 * round)
  }
  await delay(100)
  expect([...aEvents.deaths, ...bEvents.deaths]).toEqual([])
})

/**
 * Checks a server that drops every connection. If this process has no CPU just after it connects, the connection seems to
 * stay open: then it checks again.
 */
async function checkDropped(check: () => Promise<string>): Promise<string> {
  for (let again = 0; again < 5; again++) {
    const waitedMs = waitedForCpuMs()
    const state = await check()
    if (state !== 'open' || waitedForCpuMs() - waitedMs < 10) return state
  }
  return 'open'
}

const NO_LIMITS: CheckLimits = { mayDialName: () => true, mayRepeat: () => true }

describe('checkPort', () => {
  test('returns refused only when nothing listens', async () => {
    const never = new AbortController().signal
    const port = await freePort()
    const server = createServer((socket) => socket.on('error', () => undefined)).listen(port, '127.0.0.1')
    await once(server, 'listening')
    expect(await checkPort({ host: '127.0.0.1', port }, never, NO_LIMITS)).toBe('open')
    expect(await checkPort({ host: 'localhost', port }, never, NO_LIMITS)).toBe('open')
    server.close()
    expect(await checkPort({ host: '127.0.0.1', port }, never, NO_LIMITS)).toBe('refused')
    expect(await checkPort({ host: 'no-such-host.invalid', port }, never, NO_LIMITS)).toBe('unknown')
  })

  test('returns unknown when a server drops every connection', async () => {
    const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const check = () => checkPort({ host: '127.0.0.1', port }, new AbortController().signal, NO_LIMITS)
    expect(await checkDropped(check)).toBe('unknown')
    server.close()
  })

  test('does not connect to a name that leads to forbidden addresses, and repeats only within the limits', async () => {
    let connections = 0
    const server = createServer((socket) => {
      connections++
      socket.destroy()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const never = new AbortController().signal
    const found: string[] = []
    const mayDialName = (_: string, addresses: readonly string[]): boolean => found.push(...addresses) === 0
    expect(await checkPort({ host: 'localhost', port }, never, { ...NO_LIMITS, mayDialName })).toBe('unknown')
    expect(found).toContain('127.0.0.1')
    expect(connections).toBe(0)
    const check = (): Promise<string> => {
      connections = 0
      let left = 2
      const mayRepeat = (): boolean => left-- > 0
      return checkPort({ host: '127.0.0.1', port }, never, { ...NO_LIMITS, mayRepeat })
    }
    expect(await checkDropped(check)).toBe('unknown')
    expect(connections).toBe(3)
    server.close()
  })

  test('returns unknown when it is aborted', async () => {
    const server = createServer((socket) => socket.on('error', () => undefined)).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    expect(await checkPort({ host: '127.0.0.1', port }, AbortSignal.timeout(1), NO_LIMITS)).toBe('unknown')
    expect(await checkPort({ host: '127.0.0.1', port }, AbortSignal.abort(), NO_LIMITS)).toBe('unknown')
    server.close()
  })
})

test('a cheap check opens no connection to a live peer', async () => {
  const nodes = [await createDefault({}), await createDefault({})]
  nodes.sort((a, b) => (a.transport.id < b.transport.id ? -1 : 1))
  // The node with the higher id waits before it dials by itself.
  const [peer, self] = nodes as [TestTransport, TestTransport]
  await start(peer)
  await start(self)
  self.transport.learn(peer.transport.id, peer.transport.addresses())
  expect(await self.transport.checkAlive(peer.transport.id, true)).toBe('unknown')
  expect(self.node.getConnections()).toEqual([])
  await until('it answers', async () => (await self.transport.checkAlive(peer.transport.id)) === 'alive')
  expect(self.node.getConnections()).toHaveLength(1)
})

test('an address that cannot be dialled proves nothing, and throws nothing', async () => {
  const limits = { mayDialName: () => true, mayRepeat: () => true }
  const { signal } = new AbortController()
  expect(await checkPort({ host: '127.0.0.1', port: 65_536 }, signal, limits)).toBe('unknown')
})
