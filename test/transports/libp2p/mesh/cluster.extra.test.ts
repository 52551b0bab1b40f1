import { afterEach, describe, expect, test, vi } from 'vitest'
import type { PeerIdLike } from '../../../../src/transports/libp2p/stack/libp2p-node.ts'
import type { Libp2pTransportOptions } from '../../../../src/transports/libp2p/index.ts'
import {
  bytes,
  crash,
  createDefault,
  createBorrowed,
  pubsubOf,
  Recorder,
  delay,
  until,
  type TestTransport,
} from '../harness.ts'
import { startStopwatch, timeoutSignal } from '../../../support/stopwatch.ts'

const cleanups: (() => Promise<unknown>)[] = []
afterEach(async () => {
  await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()))
})

interface Running extends TestTransport {
  readonly events: Recorder
}

async function start(made: TestTransport): Promise<Running> {
  const events = new Recorder()
  cleanups.push(() => made.transport.stop())
  await made.transport.start(events)
  return { ...made, events }
}

const start2 = async (options: Libp2pTransportOptions = {}): Promise<Running> =>
  start(await createDefault(options))

/** Gives each node the addresses of all others, as the tracker does. */
function learnEachOther(nodes: readonly Running[]): void {
  for (const { transport } of nodes) {
    for (const other of nodes) transport.learn(other.transport.id, other.transport.addresses())
  }
}

const countOf = (node: Running, text: string): number =>
  node.events.messages.filter((message) => message.text.startsWith(text)).length

let round = 0

/** Publishes until all others have received a message, because gossip may lose single messages. */
async function publishToAll(from: Running, others: readonly Running[]): Promise<void> {
  round += 1
  const text = `round ${String(round)}:`
  let attempt = 0
  await until('all nodes receive the message', async () => {
    attempt += 1
    await from.transport.publish(bytes(`${text}${String(attempt)}`))
    await delay(20)
    return others.every((other) => countOf(other, text) > 0)
  })
}

test.each([
  ['default', [createDefault, createDefault, createDefault, createDefault, createDefault]],
  ['mixed', [createDefault, createBorrowed, createDefault, createBorrowed, createDefault]],
])(
  'five %s nodes with one seed form a full mesh, which survives the death of the seed',
  async (_stack, factories) => {
    const seed = await start(await factories[0]!({}))
    const join = seed.transport.addresses()
    const rest: Running[] = []
    for (const make of factories.slice(1)) rest.push(await start(await make({ join })))
    await until('all nodes are connected to the seed', () => seed.transport.neighbours().length === 4)
    learnEachOther([seed, ...rest])
    await until('all nodes are neighbours of each other', () =>
      [seed, ...rest].every(({ transport }) => transport.neighbours().length === 4),
    )
    await publishToAll(rest[0]!, [seed, ...rest.slice(1)])
    await crash(seed.node)
    await until('all report the seed as dead', () =>
      rest.every(({ events }) => events.deaths.includes(seed.transport.id)),
    )
    for (const node of rest)
      await publishToAll(
        node,
        rest.filter((other) => other !== node),
      )
    for (const node of rest) expect(node.transport.neighbours()).toHaveLength(3)
  },
)

test.each([
  ['default', createDefault],
  ['borrowed', createBorrowed],
])(
  'the %s node: gossip and sync reach a peer from the moment it is reported as connected',
  async (_stack, make) => {
    for (let n = 0; n < 10; n += 1) {
      const a = await start(await make({}))
      const b = await make({ join: a.transport.addresses() })
      const events = new Recorder()
      cleanups.push(() => b.transport.stop())
      const opened = new Promise<unknown>((resolve) => {
        events.onConnected = (peer) => {
          void b.transport.publish(bytes('first message'))
          resolve(b.transport.open(peer, 'sync', timeoutSignal(5_000)))
        }
      })
      await b.transport.start(events)
      await opened
      await until('a receives the first message', () => countOf(a, 'first message') === 1, 2_000)
      await until('a sees the channel', () => a.events.channels.length === 1, 2_000)
      await Promise.all([a.transport.stop(), b.transport.stop()])
    }
  },
)

test('an unused second connection is closed without an event', async () => {
  const a = await start2({ watchdogPeriodMs: 200 })
  const b = await start2({ watchdogPeriodMs: 200, join: a.transport.addresses() })
  await until(
    'the nodes are neighbours',
    () => a.transport.neighbours().length + b.transport.neighbours().length === 2,
  )
  await b.node.dial(a.node.getMultiaddrs(), { signal: timeoutSignal(5_000), force: true })
  await until('there are two connections', () => a.node.getConnections().length === 2)
  await until(
    'there is one connection',
    () => a.node.getConnections().length === 1 && b.node.getConnections().length === 1,
  )
  await publishToAll(a, [b])
  await publishToAll(b, [a])
  expect([...a.events.links, ...b.events.links]).toEqual([`+${b.transport.id}`, `+${a.transport.id}`])
})

test('a peer that opens no streams does not keep others from becoming neighbours', async () => {
  const seed = await start2()
  let isFirst = true
  seed.node.addEventListener('connection:open', ({ detail }) => {
    if (isFirst) Object.assign(detail as object, { newStream: () => new Promise(() => undefined) })
    isFirst = false
  })
  await start2({ join: seed.transport.addresses() })
  await until('the first one is connected', () => seed.node.getConnections().length === 1)
  await start2({ join: seed.transport.addresses() })
  await until('the second one is a neighbour', () => seed.transport.neighbours().length === 1)
})

test('one peer cannot have more than eight connections', async () => {
  const a = await start2()
  const b = await start2({ join: a.transport.addresses() })
  await until('the nodes are neighbours', () => b.transport.neighbours().length === 1)
  for (let n = 0; n < 20; n++)
    await b.node
      .dial(a.node.getMultiaddrs(), { signal: timeoutSignal(5_000), force: true })
      .catch(() => undefined)
  await until('the newest are closed', () => a.node.getConnections().length <= 8, 2_000)
  await publishToAll(a, [b])
})

test('sixteen nodes on one host: the gossip of each node reaches all others', async () => {
  const seed = await start2()
  const nodes = [seed]
  for (let n = 0; n < 15; n += 1) nodes.push(await start2({ join: seed.transport.addresses() }))
  await until('all nodes are connected to the seed', () => seed.transport.neighbours().length === 15, 60_000)
  learnEachOther(nodes)
  // Each node dials four others, the default of `largeDegree`. It has no more neighbours if nobody dials it.
  const haveNeighbours = (): boolean => nodes.every(({ transport }) => transport.neighbours().length >= 4)
  await until('all nodes have several neighbours', haveNeighbours, 60_000)
  // A node may still have no forwarder, and then it can miss a message. So each author gets three tries, 5 s apart.
  const textOf = (author: Running) => `hello from ${author.transport.id}`
  const unheard = () =>
    nodes.filter((author) => nodes.some((node) => node !== author && countOf(node, textOf(author)) === 0))
  for (const attempt of [1, 2, 3]) {
    for (const author of unheard()) await author.transport.publish(bytes(`${textOf(author)} ${attempt}`))
    await until('all have arrived', () => unheard().length === 0, 5_000).catch(() => undefined)
  }
  expect(unheard().map(textOf)).toEqual([])
  // `D` is the number of neighbours that forward gossip to a node. In a small cluster, one is enough.
  expect(pubsubOf(seed.node).opts).toMatchObject({ D: 3 })
  expect(pubsubOf((await start2()).node).opts).toMatchObject({ D: 1 })
})

/** A node that has neighbours waits before a dial: up to 12 times as long as a dial takes, which is seconds on a busy machine. */
const REPLACED_MS = 120_000

test('in a large cluster, each node keeps a few neighbours and replaces those it loses', async () => {
  const options = { fullMeshNodes: 3, largeDegree: 3, maxBackoffMs: 200 }
  const nodes: Running[] = []
  for (let n = 0; n < 10; n += 1) nodes.push(await start2(options))
  learnEachOther(nodes)
  const haveNeighbours = (count: number) => (): boolean =>
    nodes.every(({ transport }) => transport.neighbours().length >= count)
  await until('all nodes have three neighbours', haveNeighbours(3), REPLACED_MS)
  const links = nodes.reduce((sum, { transport }) => sum + transport.neighbours().length, 0)
  // A full mesh would have nine per node. Here each node dials three, and is dialled by three on average.
  expect(links).toBeLessThan(10 * 9)
  await publishToAll(nodes[0]!, nodes.slice(1))
  const gone = nodes.splice(0, 2)
  for (const { node } of gone) await crash(node)
  await until('the lost neighbours are replaced', haveNeighbours(3), REPLACED_MS)
  await publishToAll(nodes[0]!, nodes.slice(1))
})

test('libp2p’s data about a forgotten peer is deleted, but not while the peer is connected', async () => {
  const watchdogPeriodMs = 50
  const node = await start2({ watchdogPeriodMs })
  const join = node.transport.addresses()
  const [guest, other] = [await start2({ join }), await start2({ join })]
  const { peerStore } = node.node as unknown as { peerStore: { all(): Promise<{ id: PeerIdLike }[]> } }
  const storedPeers = async (): Promise<string[]> =>
    (await peerStore.all()).map(({ id }) => id.toString()).sort()
  const both = [guest.transport.id, other.transport.id].sort()
  await until('the nodes are neighbours', () => node.transport.neighbours().length === 2)
  learnEachOther([node, guest, other])

  node.transport.forget(guest.transport.id)
  await delay(4 * watchdogPeriodMs)
  expect(await storedPeers()).toEqual(both)
  await guest.transport.stop()
  await until('the guest is forgotten', async () => (await storedPeers()).length === 1)
  expect(await storedPeers()).toEqual([other.transport.id])
  expect([...pubsubOf(node.node).peers!.keys()]).toEqual([other.transport.id])

  await other.transport.stop()
  await until('the other node is disconnected', () => node.transport.neighbours().length === 0)
  await delay(4 * watchdogPeriodMs)
  expect(await storedPeers()).toEqual([other.transport.id])
  node.transport.forget(other.transport.id)
  await until('the other node is forgotten', async () => (await storedPeers()).length === 0)
})

test('twenty dead seeds cost few dials', async () => {
  const dead: string[] = []
  for (let n = 0; n < 20; n += 1) dead.push(`127.0.0.1:${String(1 + n)}`)
  const made = await createDefault({ join: dead })
  let dials = 0
  const dial = made.node.dial.bind(made.node)
  Object.assign(made.node, {
    dial: (...args: Parameters<typeof dial>) => {
      dials += 1
      return dial(...args)
    },
  })
  const { events } = await start(made)
  await until('all dead seeds are reported', () => events.problems.length === 20)
  const from = performance.now()
  await until('two seconds pass', () => performance.now() - from > 2_000)
  // The back-off is 0.25–0.5 s, 0.5–1 s, 1–2 s. So each seed is dialled at most four times in the first two seconds.
  expect(dials).toBeLessThanOrEqual(20 * 5)
  expect(dials).toBeGreaterThan(20)
  expect(events.problems).toHaveLength(20)
})

test.each([
  ['default', 'outbound', createDefault],
  ['default', 'inbound', createDefault],
  ['borrowed', 'outbound', createBorrowed],
  ['borrowed', 'inbound', createBorrowed],
] as const)('the %s node: replaces an %s gossip stream that was reset', async (_stack, direction, make) => {
  const a = await start(await make({ watchdogPeriodMs: 100 }))
  const b = await start(await make({ watchdogPeriodMs: 60_000, join: a.transport.addresses() }))
  learnEachOther([a, b])
  await until(
    'the nodes are neighbours',
    () => a.transport.neighbours().length + b.transport.neighbours().length === 2,
  )
  await publishToAll(a, [b])
  await publishToAll(b, [a])
  const { streamsOutbound, streamsInbound } = pubsubOf(a.node)
  const stream = (direction === 'outbound' ? streamsOutbound : streamsInbound)?.get(b.transport.id)
  const disconnected = vi.spyOn(a.events, 'disconnected')
  ;(stream!.rawStream as { abort(reason: Error): void }).abort(new Error('reset'))
  await until('the nodes reconnect', () => a.events.links.length >= 3)
  // Its own hang-up is no sign of a death.
  expect(disconnected).toHaveBeenCalledWith(b.transport.id, true)
  await publishToAll(a, [b])
  await publishToAll(b, [a])
  expect([...a.events.deaths, ...b.events.deaths]).toEqual([])
})

describe('when a bad network loses part of the connection set-up', () => {
  const kinds = [
    ['default', createDefault],
    ['borrowed', createBorrowed],
  ] as const

  /** Drops some calls of a method, as if the network lost what they send. Returns how often the method was called. */
  function dropCalls(service: object, method: string, isLost: (call: number) => boolean): () => number {
    const target = service as Record<string, (...args: unknown[]) => Promise<unknown>>
    const original = target[method]!.bind(service)
    let called = 0
    target[method] = async (...args) => {
      called += 1
      if (!isLost(called)) return original(...args)
      // Gossipsub does not report it when a stream fails to open.
      if (method === 'identify') throw new Error('lost')
      return undefined
    }
    return () => called
  }

  const identifyOf = (node: TestTransport['node']): object => (node.services as { identify: object }).identify

  test.each(kinds)(
    'the %s node: a lost identify is repeated on the same connection',
    async (_stack, make) => {
      const a = await make({ memberGraceMs: 3_000 })
      const b = await make({ memberGraceMs: 3_000 })
      const identifyCalls = [a, b].map(({ node }) =>
        dropCalls(identifyOf(node), 'identify', (call) => call === 1),
      )
      let opened = 0
      a.node.addEventListener('connection:open', () => (opened += 1))
      const both = [await start(a), await start(b)]
      both[0]!.transport.learn(b.transport.id, b.transport.addresses())
      await until('the nodes are neighbours', () => both.every(({ events }) => events.links.length > 0))
      expect(opened).toBe(1)
      expect(identifyCalls.map((count) => count())).toEqual([2, 2])
      await publishToAll(both[0]!, [both[1]!])
      await publishToAll(both[1]!, [both[0]!])
    },
  )

  test.each(kinds)(
    'the %s node: a member that cannot be identified, or has no gossip stream, is disconnected and dialled again',
    async (_stack, make) => {
      for (const lost of ['identify', 'gossip'] as const) {
        const a = await make({ memberGraceMs: 1_000 })
        const b = await make({ memberGraceMs: 60_000 })
        let opened = 0
        const [service, method] =
          lost === 'identify'
            ? [identifyOf(a.node), lost]
            : ([pubsubOf(a.node), 'createOutboundStream'] as const)
        dropCalls(service, method, () => opened < 2)
        a.node.addEventListener('connection:open', () => (opened += 1))
        const both = [await start(a), await start(b)]
        learnEachOther(both)
        await until(`the nodes are neighbours although ${lost} was lost`, () =>
          both.every(({ events }) => events.links.length > 0),
        )
        // The first connection is closed, and the second one works. There are more when both nodes dial at once.
        expect(opened, lost).toBeGreaterThanOrEqual(2)
        await publishToAll(both[0]!, [both[1]!])
        await publishToAll(both[1]!, [both[0]!])
      }
    },
  )

  test('a libp2p node that the caller created keeps its connections to peers that it cannot identify', async () => {
    const a = await start(await createBorrowed({ memberGraceMs: 100 }))
    const b = await createBorrowed({ memberGraceMs: 60_000 })
    dropCalls(identifyOf(a.node), 'identify', () => true)
    await start(b)
    await b.node.dial(a.node.getMultiaddrs()[0], { signal: timeoutSignal(5_000) })
    await until('the nodes are connected', () => a.node.getConnections().length === 1)
    await delay(500)
    expect(a.node.getConnections()).toHaveLength(1)
  })
})

describe('stop', () => {
  test.each([
    ['default', createDefault],
    ['borrowed', createBorrowed],
  ])('the %s node: is fast, and the last published message still arrives', async (_stack, make) => {
    for (let n = 0; n < 5; n += 1) {
      const a = await start(await make({}))
      const b = await start(await make({ join: a.transport.addresses() }))
      await until(
        'the nodes are neighbours',
        () =>
          a.transport.neighbours().includes(b.transport.id) &&
          b.transport.neighbours().includes(a.transport.id),
      )
      await b.transport.publish(bytes('last message'))
      const elapsedMs = startStopwatch()
      await b.transport.stop()
      // It takes 5–20 ms on an idle machine.
      expect(elapsedMs()).toBeLessThan(500)
      await until('the last message arrives', () => countOf(a, 'last message') === 1, 2_000)
      await a.transport.stop()
    }
  })
})
