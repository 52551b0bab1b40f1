import { describe, expect, test } from 'vitest'
import { SimulatedNetwork } from '../../src/testing/network.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { MemoryTransport, memoryTransport } from '../../src/testing/memory/transport.ts'
import type { Channel, Transport, TransportEvents } from '../../src/tracker/ports.ts'
import { transportContract } from '../transports/contract/contract.ts'

function memoryOf(transport: Transport): MemoryTransport {
  if (transport instanceof MemoryTransport) return transport
  throw new Error('not a memory transport')
}

transportContract('memory', () => {
  const network = new MemoryNetwork()
  return Promise.resolve({
    deadlineMs: 5_000,
    // One window and one message.
    maxBufferedBytes: 256 * 1024 + 64 * 1024,
    create: ({ identity, join }) =>
      Promise.resolve(
        memoryTransport(network, { ...(identity === undefined ? {} : { id: identity }), join: join ?? [] }),
      ),
    resetConnections: (a, b) => {
      memoryOf(a).sever(b.id)
      return Promise.resolve()
    },
    crash: (transport) => {
      memoryOf(transport).crash()
      return Promise.resolve()
    },
    close: () => Promise.resolve(),
  })
})

interface RecordedEvents {
  readonly events: TransportEvents
  /** `+b`, `-b`, `refused b`, `replaced b`, `problem b`, `b via c: text`. */
  readonly lines: string[]
  readonly channels: Channel[]
  /** Peers that did not answer a dial, once per dial. */
  readonly unreachable: string[]
}

function recordEvents(): RecordedEvents {
  const lines: string[] = []
  const channels: Channel[] = []
  const unreachable: string[] = []
  return {
    lines,
    channels,
    unreachable,
    events: {
      gossip(author, via, message) {
        lines.push(`${author} via ${via}: ${new TextDecoder().decode(message)}`)
        return true
      },
      channelOpened: (_peer, _purpose, channel) => channels.push(channel),
      connected: (peer) => lines.push(`+${peer}`),
      disconnected: (peer) => lines.push(`-${peer}`),
      dead: (peer, reason) => lines.push(`${reason} ${peer}`),
      unreachable: (peer) => unreachable.push(peer),
      notSubscribed: () => Promise.resolve(),
      problem: (where) => lines.push(`problem ${where}`),
    },
  }
}

const encode = (text: string): Uint8Array => new TextEncoder().encode(text)
const never = (): AbortSignal => new AbortController().signal

/** Two connected transports on virtual time. */
async function pair(
  net: SimulatedNetwork,
): Promise<[MemoryTransport, RecordedEvents, MemoryTransport, RecordedEvents]> {
  const a = net.transport({ id: 'a' })
  const b = net.transport({ id: 'b', join: a.addresses() })
  const [atA, atB] = [recordEvents(), recordEvents()]
  await a.start(atA.events)
  await b.start(atB.events)
  await net.until(
    'the nodes are neighbours',
    1_000,
    () => a.neighbours().length + b.neighbours().length === 2,
  )
  return [a, atA, b, atB]
}

describe('memory transport', () => {
  test('refuses an invalid address, and an address in use', async () => {
    const network = new MemoryNetwork()
    for (const options of [{ address: 'x' }, { address: '/memory/' }, { join: ['/ip4/127.0.0.1/tcp/1'] }]) {
      expect(() => memoryTransport(network, options)).toThrow(
        expect.objectContaining({ code: 'ROLLCALL_INVALID_ADDRESS' }),
      )
    }
    const first = memoryTransport(network, { address: '/memory/x' })
    const second = memoryTransport(network, { address: '/memory/x' })
    await first.start(recordEvents().events)
    await expect(second.start(recordEvents().events)).rejects.toMatchObject({ code: 'ROLLCALL_START_FAILED' })
    await expect(first.start(recordEvents().events)).rejects.toMatchObject({ code: 'ROLLCALL_START_FAILED' })
    await second.stop()
    const meanwhile = memoryTransport(network, { address: '/memory/x' })
    await expect(meanwhile.start(recordEvents().events)).rejects.toMatchObject({
      code: 'ROLLCALL_START_FAILED',
    })
    await first.stop()
    const third = memoryTransport(network, { address: '/memory/x' })
    await third.start(recordEvents().events)
    await third.stop()
  })

  test('delivers gossip that arrives before the acceptance of its connection', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const net = new SimulatedNetwork({ seed, delayMs: [1, 50] })
      const a = net.transport({ id: 'a' })
      const b = net.transport({ id: 'b', join: a.addresses() })
      const [atA, atB] = [recordEvents(), recordEvents()]
      const greet = (): void => void a.publish(new TextEncoder().encode('hello'))
      await Promise.all([a.start({ ...atA.events, connected: greet }), b.start(atB.events)])
      await net.run(1_000)
      expect(atB.lines).toEqual(['+a', 'a via a: hello'])
    }
  })

  test('does not dial itself', async () => {
    const net = new SimulatedNetwork({ seed: 1 })
    const recorded = recordEvents()
    const alone = net.transport({ id: 'a', join: ['/memory/a'] })
    await alone.start(recorded.events)
    alone.learn('a', ['/memory/a'])
    alone.learn('b', ['/memory/a', '/ip4/127.0.0.1/tcp/1'])
    await net.run(10_000)
    expect([recorded.lines, net.traffic.control.messages]).toEqual([[], 0])
  })

  test('never calls back synchronously', async () => {
    const network = new MemoryNetwork()
    const a = memoryTransport(network, { id: 'a' })
    const b = memoryTransport(network, { id: 'b', join: a.addresses() })
    const [atA, atB] = [recordEvents(), recordEvents()]
    await a.start(atA.events)
    void b.start(atB.events)
    expect([atA.lines, atB.lines]).toEqual([[], []])
    while (a.neighbours().length + b.neighbours().length < 2)
      await new Promise((resolve) => setImmediate(resolve))
    void a.publish(encode('x'))
    a.open('b', 'sync', never()).catch(() => undefined)
    expect([atB.lines, atB.channels]).toEqual([['+a'], []])
    await a.stop()
    expect(atB.lines.filter((line) => line.startsWith('-'))).toEqual([])
    await b.stop()
  })

  test('copies messages, so that the caller can reuse its buffer', async () => {
    const net = new SimulatedNetwork({ seed: 1 })
    const [a, , , atB] = await pair(net)
    const buffer = encode('first')
    await a.publish(buffer)
    buffer.fill(0)
    buffer.set(encode('other'))
    const channel = await net.settle(a.open('b', 'sync', never()))
    await channel.send(buffer)
    buffer.fill(0)
    await net.run(100)
    expect(atB.lines).toContain('a via a: first')
    const read = await net.settle(atB.channels[0]!.messages[Symbol.asyncIterator]().next())
    expect(read).toEqual({ done: false, value: encode('other') })
  })

  test('stops a sender after one window and one message, until the reader consumes some', async () => {
    const net = new SimulatedNetwork({ seed: 1, windowBytes: 1_000 })
    const [a, , , atB] = await pair(net)
    const channel = await net.settle(a.open('b', 'sync', never()))
    let sent = 0
    void (async () => {
      for (; sent < 100; sent += 1) await channel.send(new Uint8Array(300))
    })()
    await net.run(1_000)
    expect(sent).toBe(4)
    const messages = atB.channels[0]!.messages[Symbol.asyncIterator]()
    for (let read = 0; read < 2; read += 1) await messages.next()
    await net.run(1_000)
    expect(sent).toBe(6)
  })

  test('a reader that leaves its loop blocks the sender, until it closes the channel', async () => {
    const net = new SimulatedNetwork({ seed: 1, windowBytes: 1_000 })
    const [a, , , atB] = await pair(net)
    const near = await net.settle(a.open('b', 'sync', never()))
    let sent = 0
    let failed = false
    const sending = (async () => {
      for (;;) {
        await near.send(new Uint8Array(600))
        sent += 1
      }
    })().catch(() => (failed = true))
    await net.run(100)
    const far = atB.channels[0]!
    const read = (async () => {
      for await (const message of far.messages) return message.length
      return 0
    })()
    expect(await net.settle(read)).toBe(600)
    await net.run(60_000)
    expect([sent, failed]).toEqual([3, false])
    void far.close()
    await net.settle(sending)
    // The peer has closed its side: reading ends cleanly, although sending failed.
    expect(await net.settle(near.messages[Symbol.asyncIterator]().next())).toEqual({
      done: true,
      value: undefined,
    })
  })

  test('opening a channel fails when the signal aborts or the peer dies', async () => {
    const net = new SimulatedNetwork({ seed: 1 })
    const [a, , b, atB] = await pair(net)
    net.partition('/memory/a', '/memory/b')
    const controller = new AbortController()
    const opening = a.open('b', 'sync', controller.signal)
    await net.run(100)
    controller.abort(new Error('no time'))
    await expect(opening).rejects.toMatchObject({
      code: 'ROLLCALL_PEER_UNREACHABLE',
      cause: { message: 'no time' },
    })
    net.heal()
    const failing = a.open('b', 'sync', never())
    b.crash()
    await expect(net.settle(failing)).rejects.toMatchObject({ code: 'ROLLCALL_PEER_UNREACHABLE' })
    expect(atB.channels).toEqual([])
  })

  test('checkAlive: alive on a connection, unknown behind a partition, refused when the process is dead', async () => {
    const net = new SimulatedNetwork({ seed: 1 })
    const [a, , b] = await pair(net)
    expect(await net.settle(a.checkAlive('b'))).toBe('alive')
    net.isolate('/memory/b')
    expect(await net.settle(a.checkAlive('b'))).toBe('unknown')
    await net.run(60_000)
    expect(a.neighbours()).toEqual([])
    expect(await net.settle(a.checkAlive('b'))).toBe('unknown')
    net.heal()
    await net.run(5_000)
    expect(a.neighbours()).toEqual(['b'])
    b.crash()
    expect(await net.settle(a.checkAlive('b'))).toBe('refused')
    expect(await net.settle(a.checkAlive('nobody'))).toBe('unknown')
  })

  test('a node that has lost its only connection to a dead peer connects to another one', async () => {
    const net = new SimulatedNetwork({ seed: 1, degree: 1 })
    const hub = net.transport({ id: 'hub' })
    const [a, b] = ['a', 'b'].map((id) => net.transport({ id, join: hub.addresses() })) as [
      MemoryTransport,
      MemoryTransport,
    ]
    for (const transport of [hub, a, b]) await transport.start(recordEvents().events)
    await net.run(1_000)
    a.learn('b', b.addresses())
    await net.run(1_000)
    expect(a.neighbours()).toEqual(['hub'])
    hub.crash()
    await net.run(5_000)
    expect(a.neighbours()).toEqual(['b'])
  })

  test('a refused dial is reported each time, an unanswered dial once until it is answered', async () => {
    const net = new SimulatedNetwork({ seed: 1 })
    const [, atA, b] = await pair(net)
    net.isolate('/memory/b')
    await net.run(60_000)
    expect(atA.lines).toEqual(['+b', '-b', 'problem b'])
    // `problem` is for people. `unreachable` is for the tracker, which needs every failed dial.
    expect(atA.unreachable.length).toBeGreaterThan(9)
    expect(new Set(atA.unreachable)).toEqual(new Set(['b']))
    net.heal()
    await net.run(5_000)
    b.crash()
    await net.run(10_000)
    const [connected, lost, ...refusals] = atA.lines.slice(3)
    expect([connected, lost]).toEqual(['+b', '-b'])
    // The pauses are 0.5 to 1 s: 10 to 20 dials in ten seconds, after a few faster ones.
    expect(refusals.length).toBeGreaterThan(9)
    expect(refusals.length).toBeLessThan(26)
    expect(new Set(refusals)).toEqual(new Set(['refused b']))
  })

  test('two processes with the same id can both send, and do not disconnect each other', async () => {
    const net = new SimulatedNetwork({ seed: 1 })
    const [a, atA, b] = await pair(net)
    const twin = net.transport({ id: 'b', address: '/memory/twin', join: a.addresses() })
    await twin.start(recordEvents().events)
    await net.run(60_000)
    expect(atA.lines).toEqual(['+b'])
    await b.publish(encode('one'))
    await twin.publish(encode('other'))
    await net.run(100)
    expect(atA.lines.slice(1).sort()).toEqual(['b via b: one', 'b via b: other'])
    twin.crash()
    await net.run(100)
    expect(atA.lines.filter((line) => line.startsWith('-'))).toEqual([])
  })

  test('a message repeated by a link is delivered again, but not forwarded again', async () => {
    const net = new SimulatedNetwork({ seed: 1, repeat: 0 })
    const recorded = new Map<string, RecordedEvents>()
    const transports: MemoryTransport[] = []
    for (const id of ['a', 'b', 'c']) {
      const transport = net.transport({ id, join: ['/memory/b'] })
      transports.push(transport)
      recorded.set(id, recordEvents())
      await transport.start(recorded.get(id)!.events)
    }
    net.limitLinks([
      ['/memory/a', '/memory/b'],
      ['/memory/b', '/memory/c'],
    ])
    await net.run(1_000)
    net.setFaults('/memory/a', '/memory/b', { repeat: 1 })
    const { messages } = net.traffic.gossip
    await transports[0]!.publish(encode('x'))
    await net.run(10_000)
    expect(net.traffic.gossip.messages - messages).toBe(2)
    const count = (id: string): number =>
      recorded.get(id)!.lines.filter((line) => line.endsWith(': x')).length
    expect([count('a'), count('b'), count('c')]).toEqual([0, 2, 1])
  })

  test('a reset does not overtake gossip sent before it', async () => {
    for (let seed = 0; seed < 50; seed += 1) {
      const net = new SimulatedNetwork({ seed, delayMs: [1, 50] })
      const [a, , , atB] = await pair(net)
      await a.publish(encode('last'))
      await a.stop()
      await net.run(1_000)
      expect(atB.lines.slice(0, 3)).toEqual(['+a', 'a via a: last', '-a'])
    }
  })

  test('using a connection to a dead process breaks it at once, although its reset was lost', async () => {
    for (let seed = 0; seed < 20; seed += 1) {
      const net = new SimulatedNetwork({ seed, delayMs: [1, 5] })
      const [a, atA, b] = await pair(net)
      net.oneWay(b, a)
      b.crash()
      // By now the reset is sent again every second.
      await net.run(2_700)
      net.heal()
      expect(atA.lines).toEqual(['+b'])
      if (seed % 2 === 0) await a.publish(encode('x'))
      else void a.open('b', 'sync', never()).catch(() => undefined)
      await net.run(10)
      expect(atA.lines.slice(0, 2)).toEqual(['+b', '-b'])
    }
  })

  test('a dial is sent again when the node that accepted it dies before its answer arrives', async () => {
    const net = new SimulatedNetwork({ seed: 1, delayMs: [1, 5] })
    const a = net.transport({ id: 'a' })
    const b = net.transport({ id: 'b', join: a.addresses() })
    await a.start(recordEvents().events)
    net.oneWay(a, b)
    await b.start(recordEvents().events)
    await net.run(100)
    a.crash()
    await net.run(50)
    net.heal()
    const next = net.transport({ id: 'next', address: a.address })
    await next.start(recordEvents().events)
    await net.until('the nodes are neighbours', 300, () => b.neighbours().includes('next'))
  })

  test('a pending dial to an old node does not block the dial of the new node at its address', async () => {
    const net = new SimulatedNetwork({ seed: 1, delayMs: [1, 5] })
    const a = net.transport({ id: 'a' })
    await a.start(recordEvents().events)
    const b = net.transport({ id: 'b', address: '/memory/b' })
    await b.start(recordEvents().events)
    b.crash()
    net.oneWay('/memory/b', a)
    a.learn('b', ['/memory/b'])
    await net.run(10)
    net.heal()
    // The dial to b is waiting to be sent again.
    const next = net.transport({ id: 'next', address: '/memory/b', join: a.addresses() })
    await next.start(recordEvents().events)
    await net.until('the nodes are neighbours', 20, () => a.neighbours().includes('next'), 1)
  })

  test('a close that waits for the reader resolves when the peer dies', async () => {
    const net = new SimulatedNetwork({ seed: 1, windowBytes: 100 })
    const [a, , b] = await pair(net)
    const channel = await net.settle(a.open('b', 'sync', never()))
    const sending = Promise.allSettled([1, 2, 3].map(() => channel.send(new Uint8Array(100))))
    let closed = false
    void channel.close().then(() => (closed = true))
    await net.run(1_000)
    expect(closed).toBe(false)
    b.crash()
    await net.run(100)
    expect(closed).toBe(true)
    expect((await sending).map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected'])
  })

  test('a node with several addresses is connected, not reported as dead, when only one of them answers', async () => {
    for (let seed = 0; seed < 10; seed += 1) {
      const net = new SimulatedNetwork({ seed })
      const [a, atA] = await pair(net)
      const c = net.transport({ id: 'c' })
      await c.start(recordEvents().events)
      a.learn('c', ['/memory/nobody', '/memory/c', '/memory/nowhere'])
      await net.run(1_000)
      expect(atA.lines).toEqual(['+b', '+c'])
    }
  })

  test('sends nothing more after stop and forget', async () => {
    const net = new SimulatedNetwork({ seed: 1 })
    const [a, , b] = await pair(net)
    net.isolate('/memory/b')
    await a.publish(encode('x'))
    await net.run(30_500)
    expect([a.neighbours(), b.neighbours()]).toEqual([[], []])
    await b.stop()
    a.forget('b')
    await net.run(30_000)
    const { control } = net.traffic
    await net.run(600_000)
    expect(net.traffic.control).toEqual(control)
  })

  test('two nodes reconnect within 2.1 s after a partition heals', async () => {
    for (let seed = 0; seed < 20; seed += 1) {
      const net = new SimulatedNetwork({ seed })
      const [a] = await pair(net)
      net.isolate('/memory/b')
      await net.run(60_000 + 137 * seed)
      net.heal()
      await net.until('the nodes are neighbours', 2_100, () => a.neighbours().length > 0)
    }
  })

  // A process restarts again and again, on a link that loses half of all messages.
  test('connected and disconnected always alternate, no matter which messages are lost', async () => {
    let restarts = 0
    for (let seed = 0; seed < 60; seed += 1) {
      const net = new SimulatedNetwork({ seed, loss: 0.5, partitionNoticeMs: 3_000, dialTimeoutMs: 1_000 })
      const random = net.random.fork('test')
      const recorded = recordEvents()
      const a = net.transport({ id: 'a', join: ['/memory/b'] })
      await a.start(recorded.events)
      for (let restart = 0; restart < 10; restart += 1) {
        const b = net.transport({ id: 'b', join: random.chance(0.5) ? ['/memory/a'] : [] })
        await b.start(recordEvents().events)
        await net.run(random.between(0, 1_500))
        b.crash()
        await net.run(random.between(0, 1_500))
      }
      const turns = recorded.lines.filter((line) => line === '+b' || line === '-b').join('')
      expect(turns).toMatch(/^(\+b-b)*(\+b)?$/)
      restarts += turns.length / 4
    }
    expect(restarts).toBeGreaterThan(100)
  })
})

test('a message arrives once on many paths, also after 10,000 others, and the sender may reuse its buffer', async () => {
  const net = new SimulatedNetwork({ seed: 1 })
  const [a, , b] = await pair(net)
  const { events, lines } = recordEvents()
  await net.transport({ id: 'c', join: [a.address, b.address] }).start(events)
  await net.run(1_000)
  net.setFaults(a, '/memory/c', { delayMs: [500, 500] })
  lines.length = 0
  const texts = Array.from({ length: 10_000 }, (_, n) => String(n).padStart(4, '0'))
  const buffer = Buffer.alloc(4)
  for (const text of texts) await a.publish(buffer.fill(text))
  await net.run(1_000)
  expect(lines.sort()).toEqual(texts.map((text) => `a via b: ${text}`))
})
