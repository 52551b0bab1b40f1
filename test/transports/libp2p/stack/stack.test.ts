import { gossipsub as gossipsub14 } from '@chainsafe/libp2p-gossipsub'
import { gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { preSharedKey } from '@libp2p/pnet'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { RollcallError } from '../../../../src/base/errors.ts'
import { fromLibp2p, libp2pTransport, swarmKey } from '../../../../src/transports/libp2p/index.ts'
import type { Libp2pNode } from '../../../../src/transports/libp2p/index.ts'
import { startFailure } from '../../../../src/transports/libp2p/stack/node-lifecycle.ts'
import { bytes, createDefault, createUserNode, pubsubOf, Recorder, SMALL_GOSSIP, until } from '../harness.ts'

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

const listen = { listen: ['/ip4/127.0.0.1/tcp/0'] }

async function refusalMessage(node: Libp2pNode, options = {}): Promise<string> {
  const error = await fromLibp2p(node, options).then(
    () => undefined,
    (thrown: unknown) => thrown as RollcallError,
  )
  expect(error?.code).toBe('ROLLCALL_STACK_MISMATCH')
  return error!.message
}

describe('a node with incompatible parts is rejected, and the error names the packages to install', () => {
  test('gossipsub 14 on libp2p 3', async () => {
    const older: unknown = gossipsub14()
    const node = await createLibp2p({
      start: false,
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      services: { identify: identify(), pubsub: older as ReturnType<typeof gossipsub> },
    })
    expect(await refusalMessage(node)).toMatch(/no gossipsub for libp2p 3 .*@libp2p\/gossipsub 17/)
  })

  test('a node without the method use, such as one of libp2p 2', async () => {
    const node = Object.assign(await createLibp2p({ start: false }), { use: undefined })
    expect(await refusalMessage(node)).toMatch(/not a node of libp2p 3; .*@libp2p\/gossipsub 17/)
  })

  test('no gossipsub, or one under another name', async () => {
    const node = await createLibp2p({
      start: false,
      services: { identify: identify(), gossip: gossipsub() },
    })
    expect(await refusalMessage(node)).toMatch(/services\.pubsub.*@libp2p\/gossipsub 17/)
    await expect(fromLibp2p(node, { pubsub: 'gossip' })).resolves.toBeDefined()
  })

  test('unsigned gossip', async () => {
    const node = await createLibp2p({
      start: false,
      services: { identify: identify(), pubsub: gossipsub({ globalSignaturePolicy: 'StrictNoSign' }) },
    })
    expect(await refusalMessage(node)).toMatch(/StrictNoSign.*'StrictSign'/)
  })

  test('no identify', async () => {
    // Gossipsub 17 requires identify when the node is created, so the test removes it afterwards.
    const node = await createUserNode()
    const { pubsub } = node.services
    expect(await refusalMessage({ peerId: node.peerId, status: node.status, services: { pubsub } })).toMatch(
      /not a node of libp2p/,
    )
    Object.assign(node, { services: { pubsub } })
    expect(await refusalMessage(node)).toMatch(/identify/)
  })
})

describe('a libp2p node of the caller', () => {
  const create = createUserNode

  test('is started and stopped by the transport if it was not started', async () => {
    const node = await create()
    const transport = await fromLibp2p(node)
    expect(transport.id).toBe(node.peerId.toString())
    await transport.start(new Recorder())
    expect(node.status).toBe('started')
    expect(transport.addresses()).toHaveLength(1)
    await transport.stop()
    expect(node.status).toBe('stopped')
  })

  test('can be used again by another transport', async () => {
    const node = await create()
    for (let use = 0; use < 2; use++) {
      const transport = await fromLibp2p(node)
      await transport.start(new Recorder())
      await transport.stop()
    }
    expect(node.status).toBe('stopped')
  })

  test('keeps running if it was started; the transport uses its connections and removes its own handlers', async () => {
    const ownNode = await create()
    const other = await create()
    cleanups.push(
      () => ownNode.stop(),
      () => other.stop(),
    )
    await ownNode.start()
    await other.start()
    await ownNode.dial(other.getMultiaddrs())
    const [a, b] = [await fromLibp2p(ownNode), await fromLibp2p(other)]
    const [aEvents, bEvents] = [new Recorder(), new Recorder()]
    await a.start(aEvents)
    await b.start(bEvents)
    await until('the nodes are neighbours on the existing connection', () =>
      [a, b].every((transport) => transport.neighbours().length === 1),
    )
    await until('b receives a message from a', async () => {
      await a.publish(bytes('hello'))
      return bEvents.messages.length > 0
    })
    await a.stop()
    expect(ownNode.status).toBe('started')
    await until('b reports a as disconnected', () => bEvents.links.join() === `+${a.id},-${a.id}`)
    expect(bEvents.deaths).toEqual([])
    expect(ownNode.getProtocols().filter((protocol) => protocol.startsWith('/rollcall/'))).toEqual([])
    expect(ownNode.getConnections()).toHaveLength(1)
    const pubsub = ownNode.services.pubsub as { getTopics(): string[] }
    expect(pubsub.getTopics()).toEqual([])
  })

  test('refuses a second transport of the same cluster, and the first one still works', async () => {
    const [ownNode, otherNode] = [await create(), await create()]
    cleanups.push(
      () => ownNode.stop(),
      () => otherNode.stop(),
    )
    await ownNode.start()
    const [first, second, other] = [
      await fromLibp2p(ownNode),
      await fromLibp2p(ownNode),
      await fromLibp2p(otherNode),
    ]
    const events = new Recorder()
    await first.start(events)
    await expect(second.start(new Recorder())).rejects.toMatchObject({ code: 'ROLLCALL_START_FAILED' })
    await second.stop()
    await other.start(new Recorder())
    await otherNode.dial(ownNode.getMultiaddrs())
    await until('the first transport receives a message', async () => {
      await other.publish(bytes('hello'))
      return events.messages.length > 0
    })
    await first.stop()
    await other.stop()
  })

  test('keeps its connections to nodes outside the cluster', async () => {
    const ownNode = await create()
    const other = await create()
    cleanups.push(() => other.stop())
    await other.start()
    const transport = await fromLibp2p(ownNode, { memberGraceMs: 100 })
    const events = new Recorder()
    cleanups.push(() => transport.stop())
    await transport.start(events)
    await ownNode.dial(other.getMultiaddrs())
    const from = performance.now()
    await until('the grace period is over', () => performance.now() - from > 300)
    expect(ownNode.getConnections()).toHaveLength(1)
    expect(events.problems).toEqual([])
    expect(transport.neighbours()).toEqual([])
  })
})

const createOpenNode = () =>
  createLibp2p({
    addresses: listen,
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), pubsub: gossipsub() },
  })

test('gossipsub 17 without allowedTopics is reported', async () => {
  const events = new Recorder()
  const node = await createOpenNode()
  const transport = await fromLibp2p(node)
  cleanups.push(
    () => node.stop(),
    () => transport.stop(),
  )
  await transport.start(events)
  expect(events.codes()).toEqual(['ROLLCALL_STACK_LIMITS'])
  expect(events.problems[0]?.error.message).toContain("allowedTopics with 'rollcall/rollcall/2'")
})

test.each([
  ['the default node', 0, async () => (await createDefault({ cluster: 'shop' })).node],
  ['gossipsub 17 without allowedTopics', 1, createOpenNode],
])('%s stores %i messages of a foreign topic', async (_, count, create) => {
  const topic = 'rollcall/shop/2'
  const node = (await create()) as Parameters<typeof pubsubOf>[0]
  const sender = await createOpenNode()
  cleanups.push(
    () => node.stop(),
    () => sender.stop(),
  )
  await node.start()
  await sender.start()
  pubsubOf(node).subscribe(topic)
  await sender.dial(multiaddr(String(node.getMultiaddrs()[0])))
  const pubsub = sender.services.pubsub as typeof sender.services.pubsub & {
    topics: Map<string, Set<string>>
    streamsOutbound: Map<string, unknown>
  }
  await until(
    'gossip can be sent',
    () => pubsub.getSubscribers(topic).length > 0 && pubsub.streamsOutbound.size > 0,
  )
  pubsub.topics.set('foreign', new Set([node.peerId.toString()]))
  const put = vi.spyOn(
    (pubsubOf(node) as unknown as { mcache: { put(id: unknown, message: { topic: string }): void } }).mcache,
    'put',
  )
  const stored = (name: string) => put.mock.calls.filter(([, message]) => message.topic === name).length
  await pubsub.publish('foreign', bytes('first'))
  await pubsub.publish(topic, bytes('last'))
  await until('the messages have arrived', () => stored(topic) === 1 && stored('foreign') >= count)
  expect(stored('foreign')).toBe(count)
})

test('a gossipsub that does not accept the topic of the cluster is rejected', async () => {
  const node = await createUserNode()
  await expect(fromLibp2p(node, { cluster: 'shop' })).rejects.toMatchObject({
    code: 'ROLLCALL_STACK_MISMATCH',
    message: expect.stringContaining("add 'rollcall/shop/2'") as string,
  })
})

test('a libp2p node with the swarm key joins a cluster that has a secret', async () => {
  const secret = 'correct horse battery staple'
  const a = await libp2pTransport({ secret })
  const node = await createLibp2p({
    start: false,
    addresses: listen,
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionProtector: preSharedKey({ psk: swarmKey(secret) }),
    services: { identify: identify(), pubsub: gossipsub(SMALL_GOSSIP) },
  })
  cleanups.push(() => a.stop())
  await a.start(new Recorder())
  const b = await fromLibp2p(node, { join: a.addresses() })
  cleanups.push(() => b.stop())
  await b.start(new Recorder())
  await until(
    'the nodes are neighbours',
    () => a.neighbours().includes(b.id) && b.neighbours().includes(a.id),
  )
})

test('the start fails with an error code when the address is in use', async () => {
  const a = await libp2pTransport()
  cleanups.push(() => a.stop())
  await a.start(new Recorder())
  const [, port] = /tcp\/(\d+)/.exec(a.addresses()[0]!)!
  const b = await libp2pTransport({ listen: a.addresses()[0]! })
  await expect(b.start(new Recorder())).rejects.toMatchObject({
    code: 'ROLLCALL_START_FAILED',
    message: expect.stringMatching(
      /^port \d+ on 127\.0\.0\.1 is in use by another node of this process: .* globalThis/,
    ) as string,
  })
  await expect(b.stop()).resolves.toBeUndefined()
  const taken = new Error(`Error: listen EADDRINUSE: address already in use 127.0.0.1:${port}`)
  await a.stop()
  expect(startFailure(taken)).toMatch(/is in use: .* end the process that has it\. .* such as \d+-\d+$/)
})

test.each([
  ['listen EACCES: permission denied 0.0.0.0:80', 'this process may not listen on port 80: choose'],
  ['listen EADDRNOTAVAIL: address not available 10.9.9.9:7400', '10.9.9.9 is not an address of this machine'],
  ['listen EADDRINUSE: address already in use :::7400', 'port 7400 on :: is in use'],
  ['something else', 'libp2p did not start: something else'],
])('the error of a failed start says what to do: %s', (cause, message) => {
  const advice = 'Some addresses failed, you may need to set `transportManager.faultTolerance` to NO_FATAL:'
  const listed = `${advice}\n\n  /ip4/…: Error: ${cause}\n      at listen (node:net:1)\n`
  expect(startFailure(new Error(listed))).toMatch(new RegExp(`^${message.replaceAll('.', '\\.')}`))
  expect(startFailure(new Error(listed))).not.toContain('faultTolerance')
})
