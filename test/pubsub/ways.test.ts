import { expect, it, vi } from 'vitest'
import { cluster, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import type { Channel } from '../../src/tracker/ports.ts'
import { linksOf, listen, numbers, publishAll, slowDown, TOPIC, type Listening } from './members.ts'
import { giveSockets, silence } from './simulated-sockets.ts'

async function pair(net: SimulatedNetwork, isRefused = false, options = {}) {
  const nodes = await cluster(2, { net })
  const sockets = Object.assign(giveSockets(nodes[0]!), { isRefused })
  const [a, b] = nodes.map((node) => listen(node, options)) as [Listening, Listening]
  await net.settle(Promise.all([a.pubsub.whenReady(), b.pubsub.whenReady()]))
  await net.run(100)
  return { a, b, sockets, way: () => linksOf(a).find(({ node }) => node === b.node.id)?.way }
}

it('a socket that goes silent is replaced within the time of flush, and tried again later', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, sockets, way } = await pair(net)
    expect(way()).toBe('socket')
    silence(sockets.opened[0]!)
    publishAll(a, [1])
    await net.settle(a.pubsub.flush(), 2_400)
    expect([b.seen, way()]).toEqual([[1], 'stream'])
    await net.run(1_100)
    expect(way()).toBe('socket')
    silence(sockets.opened[1]!)
    publishAll(a, [2])
    await net.run(3_900)
    expect(b.seen).toEqual([1, 2])
  }))

it('the stream that a socket replaces is closed', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, sockets, way } = await pair(net)
    const opened = vi.spyOn(a.node.transport, 'open')
    sockets.opened[0]!.abort(new Error('reset'))
    await net.until('it opens a stream', 10_000, () => opened.mock.calls.length > 0, 1)
    const aborted = vi.spyOn(await net.settle(opened.mock.results[0]!.value as Promise<Channel>), 'abort')
    await net.run(500)
    expect([way(), aborted.mock.calls.length]).toEqual(['stream', 0])
    await net.until('it has a socket', 10_000, () => way() === 'socket')
    expect(aborted).toHaveBeenCalled()
  }))

it('a stream that opens only after its receiver has left is closed unused', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, sockets } = await pair(net)
    const { transport } = a.node
    const stream = await net.settle(transport.open(b.node.id, 'pubsub', new AbortController().signal))
    const [sent, aborted] = [vi.spyOn(stream, 'send'), vi.spyOn(stream, 'abort')]
    const late = Promise.withResolvers<typeof stream>()
    const opened = vi.spyOn(transport, 'open').mockReturnValueOnce(late.promise)
    sockets.opened[0]!.abort(new Error('reset'))
    await net.until('it opens a stream', 10_000, () => opened.mock.calls.length > 0)
    expect(opened.mock.calls[0]![1]).toBe('pubsub')
    await net.settle(b.pubsub.close())
    await net.run(10_000)
    late.resolve(stream)
    await net.run(1)
    expect([sent.mock.calls.length, aborted.mock.calls.length]).toEqual([0, 1])
  }))

it('an idle socket stays', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, sockets } = await pair(net)
    a.pubsub.publish('unheard', 1)
    await net.run(600_000)
    expect(sockets.attempts).toBe(1)
  }))

it('sockets that cannot be opened are tried less and less often, and delay no message', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, sockets, way } = await pair(net, true)
    publishAll(a, [1])
    await net.run(10)
    expect([b.seen, way()]).toEqual([[1], 'stream'])
    await net.run(3_600_000)
    expect(sockets.attempts).toBe(20)
    sockets.isRefused = false
    await net.run(300_000)
    expect(way()).toBe('socket')
    await net.run(61_000)
    sockets.opened[0]!.abort(new Error('reset'))
    await net.run(100)
    expect([way(), sockets.opened.length]).toEqual(['socket', 2])
  }))

it('the change to a socket sends nothing twice, also in the middle of a long message on a slow link', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, sockets, way } = await pair(net, true)
    net.setFaults(a.node, b.node, { bytesPerSecond: 100_000 })
    const { bytes } = net.traffic.pubsub
    sockets.isRefused = false
    for (const number of numbers(10)) a.pubsub.publish(TOPIC, new Uint8Array(100_000).fill(number))
    await net.settle(a.pubsub.flush())
    expect(b.seen.map((each) => (each as Uint8Array)[0])).toEqual(numbers(10))
    expect([way(), sockets.opened.length]).toEqual(['socket', 1])
    expect(net.traffic.pubsub.bytes - bytes).toBeLessThan(1_010_000)
  }))

it('a pubsub that closes tries no further socket, and ends one that opens too late', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, sockets } = await pair(net, true)
    await net.settle(a.pubsub.close())
    await net.run(10_000)
    expect(sockets.attempts).toBe(1)

    const [late, abort] = [Promise.withResolvers(), vi.fn()]
    Object.assign(a.node.transport, { openSocket: () => late.promise })
    const again = listen(a.node)
    await net.settle(Promise.all([again.pubsub.whenReady(), b.pubsub.flush()]))
    await net.run(100)
    await net.settle(again.pubsub.close())
    late.resolve({ abort })
    await net.run(1)
    expect(abort).toHaveBeenCalledOnce()
  }))

it('a member whose listener blocks for seconds keeps its socket, and a close waits for it', () =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const { a, b, sockets } = await pair(net)
    slowDown(b, TOPIC, 3_500)
    for (let count = 0; count < 3; count++) a.pubsub.publish(TOPIC, new Uint8Array(20_000))
    await net.settle(a.pubsub.close())
    await net.run(10_000)
    expect([b.seen.length, b.messages.length, sockets.attempts]).toEqual([3, 3, 1])
  }))

it('no message of an even flow waits for the change to a socket, also on a long link', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, sockets, way } = await pair(net, true)
    net.setFaults(a.node, b.node, { delayMs: [100, 100] })
    const delays: number[] = []
    b.pubsub.subscribe(TOPIC, ({ payload }) => delays.push(net.clock.now() - (payload as number)))
    sockets.isRefused = false
    for (let count = 0; count < 200; count++) {
      a.pubsub.publish(TOPIC, net.clock.now())
      await net.run(20)
    }
    await net.settle(a.pubsub.flush())
    expect([way(), delays.length]).toEqual(['socket', 200])
    expect(Math.max(...delays)).toBeLessThan(101)
  }))

it.for([3_000, 50_000])(
  'a queue that keeps overflowing with messages of %i bytes does not hold up the change to a socket',
  (bytes) =>
    simulate({ seed: 1 }, async (net) => {
      const { a, b, sockets, way } = await pair(net, true, { maxQueueBytes: 100_000 })
      net.setFaults(a.node, b.node, { delayMs: [20, 20], bytesPerSecond: 100_000 })
      sockets.isRefused = false
      const publishFor = async (ms: number): Promise<number> => {
        const before = b.messages.length
        for (let at = 0; at < ms; at += 5) {
          a.pubsub.publish(TOPIC, new Uint8Array(bytes))
          await net.run(5)
        }
        return (b.messages.length - before) * bytes
      }
      await publishFor(4_000)
      expect([way(), sockets.opened.length]).toEqual(['socket', 1])
      expect(await publishFor(4_000)).toBeGreaterThanOrEqual(350_000)
    }),
)

it('a close sends its end again if the socket loses it, so the member reports no gap', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, sockets } = await pair(net)
    publishAll(a, [1])
    await net.settle(a.pubsub.flush())
    silence(sockets.opened[0]!)
    await net.settle(a.pubsub.close())
    await net.run(20_000)
    expect(b.seen).toEqual([1])
  }))

it('an idle pair sends nothing', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a } = await pair(net)
    publishAll(a, [1])
    await net.run(10_000)
    const { bytes } = net.traffic.pubsub
    await net.run(60_000)
    expect(net.traffic.pubsub.bytes).toBe(bytes)
  }))

it('a socket takes over the round trip of the stream that it replaces, and a new stream measures its own', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, sockets, way } = await pair(net, true)
    const flushMs = async (): Promise<number> => {
      await net.until('it has a socket', 10_000, () => way() === 'socket')
      await net.run(1_000)
      const start = net.clock.now()
      for (let count = 0; count < 120; count++) a.pubsub.publish(TOPIC, new Uint8Array(5_000))
      await net.settle(a.pubsub.flush())
      return net.clock.now() - start
    }
    net.setFaults(a.node, b.node, { delayMs: [400, 400], bytesPerSecond: 300_000 })
    sockets.isRefused = false
    const withOldRoundTrip = await flushMs()
    sockets.opened[0]!.abort(new Error('reset'))
    await net.run(1)
    const withNewRoundTrip = await flushMs()
    expect(withNewRoundTrip).toBeLessThan(withOldRoundTrip / 2)
  }))
