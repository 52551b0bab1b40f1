import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { describe, expect, expectTypeOf, it } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPubSub, type PubSubMessage } from '../../src/pubsub/index.ts'
import { MAX_PAYLOAD_BYTES } from '../../src/pubsub/records.ts'
import { cluster, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import { nextUncaught } from '../tracker/uncaught.ts'
import { listen, members, numbers, publishAll, TOPIC, type Listening } from './members.ts'

const withPair =
  (scenario: (a: Listening, b: Listening, net: SimulatedNetwork) => Promise<void> | void) => () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(2, { net })
      await scenario(a, b, net)
    })

const fails = (code: string, text = ''): Error =>
  expect.objectContaining({
    code: `ROLLCALL_${code}`,
    message: expect.stringContaining(text) as string,
  }) as Error

describe('a message', () => {
  it(
    'has its topic, event, payload and sender, and one JSON text for all subscribers',
    withPair(async (a, b, net) => {
      const second: PubSubMessage[] = []
      b.pubsub.subscribe('"röom"', (message) => second.push(message))
      b.pubsub.subscribe(TOPIC, (message) => second.push(message))
      a.pubsub.publish(TOPIC, { text: 'a\tb\n' })
      a.pubsub.publish('"röom"', null, { event: 'say "hi"' })
      await net.run(10)
      for (const { messages } of [a, b])
        expect(messages).toEqual([
          { topic: TOPIC, event: 'message', payload: { text: 'a\tb\n' }, node: a.node.id },
        ])
      expect(second[0]).toBe(b.messages[0])
      expect(second.map(({ json }) => JSON.parse(json) as unknown)).toEqual([
        { topic: TOPIC, event: 'message', payload: { text: 'a\tb\n' } },
        { topic: '"röom"', event: 'say "hi"', payload: null },
      ])
    }),
  )

  it(
    'carries JSON and bytes unchanged, up to the limit',
    withPair(async (a, b, net) => {
      const payloads = [
        ...['', 'bytes', 'Buffer', '😀', '\ud83d', 0, false, [], JSON.parse('{"__proto__":1}') as object],
        ...[new Uint8Array(), Uint8Array.of(0, 9, 255).subarray(1), Buffer.from('abc')],
        ...[1_000, 1_030, 11_000, 33_000].map((length) => '€'.repeat(length)),
        'x'.repeat(MAX_PAYLOAD_BYTES - 2),
      ]
      for (const payload of payloads) a.pubsub.publish(TOPIC, payload)
      a.pubsub.subscribe('€'.repeat(85), ({ payload }) => a.seen.push((payload as Uint8Array).length))
      b.pubsub.publish('€'.repeat(85), new Uint8Array(MAX_PAYLOAD_BYTES), { event: '€'.repeat(85) })
      await net.settle(Promise.all([a.pubsub.flush(), b.pubsub.flush()]))
      expect(b.seen).toStrictEqual(payloads)
      expect(a.seen).toStrictEqual([...payloads, MAX_PAYLOAD_BYTES])
      expect(JSON.parse(b.messages[11]!.json)).toMatchObject({ payload: 'YWJj' })
    }),
  )

  it(
    'is copied by publish, and a listener cannot change it for other nodes',
    withPair(async (a, b, net) => {
      const [object, bytes] = [{ at: new Date(0), gone: undefined, list: [1] }, Buffer.of(1, 2)]
      a.pubsub.subscribe(TOPIC, ({ payload }) => Buffer.isBuffer(payload) && payload.fill(7))
      a.pubsub.publish(TOPIC, object)
      a.pubsub.publish(TOPIC, bytes)
      object.list.push(2)
      bytes.fill(0)
      await net.run(10)
      expect(b.seen).toStrictEqual([{ at: '1970-01-01T00:00:00.000Z', list: [1] }, Buffer.of(1, 2)])
    }),
  )

  it(
    'is refused with the value and the rule, and costs no other message',
    withPair(async (a, b, net) => {
      const cycle: unknown[] = []
      cycle.push(cycle)
      const publish = (topic: unknown, payload: unknown, options?: unknown) => () =>
        a.pubsub.publish(topic as string, payload as never, options as never)
      publishAll(a, [1])
      for (const payload of [
        undefined,
        () => 1,
        1n,
        NaN,
        new Map(),
        JSON.rawJSON('1'),
        cycle,
        new ArrayBuffer(1),
        new Uint16Array(1),
      ])
        expect(publish(TOPIC, payload)).toThrow(fails('INVALID_ARGUMENT', 'payload'))
      expect(publish(TOPIC, { a: [new Set()] })).toThrow('payload.a[0] is an instance of Set')
      for (const payload of [
        '€'.repeat(MAX_PAYLOAD_BYTES / 2),
        'x'.repeat(1e8),
        new Uint8Array(MAX_PAYLOAD_BYTES + 1),
      ])
        expect(publish(TOPIC, payload)).toThrow(fails('LIMIT_EXCEEDED', String(MAX_PAYLOAD_BYTES)))
      for (const topic of ['', 'a\tb', 7])
        expect(publish(topic, 1)).toThrow(fails('INVALID_ARGUMENT', 'topic'))
      expect(publish('x'.repeat(257), 1)).toThrow(fails('LIMIT_EXCEEDED', 'topic'))
      for (const options of [null, { too: 'b' }, { to: null }, { to: ['b'] }, { event: '\t' }])
        expect(publish(TOPIC, 1, options)).toThrow(fails('INVALID_ARGUMENT'))
      publishAll(a, [2])
      await net.run(10)
      expect(b.seen).toEqual([1, 2])
    }),
  )

  it(
    'has the type of its topic',
    withPair((a) => {
      const typed = createPubSub<{ [room: `room:${string}`]: { text: string } }>(a.node.tracker)
      typed.subscribe('room:1', ({ payload }) => expectTypeOf(payload).toEqualTypeOf<{ text: string }>())
      // @ts-expect-error -- The field is missing.
      expect(() => typed.publish('room:1', {})).not.toThrow()
    }),
  )
})

describe('a subscription', () => {
  it(
    'ends by its function, its block, a monitor, a signal or a stream',
    withPair(async (a, b, net) => {
      const seen: unknown[] = []
      const listener = ({ payload }: PubSubMessage) => seen.push(payload)
      const [monitor, controller, stream] = [new Monitor(), new AbortController(), new PassThrough()]
      for (const until of [monitor, controller.signal, stream, AbortSignal.abort()])
        b.pubsub.subscribe(TOPIC, listener, { until })
      const unsubscribe = b.pubsub.subscribe(TOPIC, listener)
      {
        using _ = b.pubsub.subscribe(TOPIC, listener)
        publishAll(a, [1])
        await net.run(10)
      }
      unsubscribe()
      unsubscribe()
      monitor.close()
      controller.abort()
      stream.end()
      publishAll(a, [2])
      await net.run(10)
      expect(seen).toEqual([1, 1, 1, 1, 1])
      expect(b.seen).toEqual([1, 2])
    }),
  )

  it(
    'that a listener adds gets the next message, and one that it ends gets no more',
    withPair(async (a, b, net) => {
      const seen: string[] = []
      const first = b.pubsub.subscribe('t', () => {
        first()
        second()
        b.pubsub.subscribe('t', ({ json }) => seen.push(`third ${json.at(-2)}`))
      })
      const second = b.pubsub.subscribe('t', () => seen.push('second'))
      for (const number of [1, 2]) a.pubsub.publish('t', number)
      await net.run(10)
      expect(seen).toEqual(['third 2'])
    }),
  )

  it(
    'that throws costs no other one its message',
    withPair(async (a, b, net) => {
      const [error, uncaught, seen] = [new Error('a mistake'), nextUncaught(), [] as unknown[]]
      b.pubsub.subscribe(TOPIC, ({ payload }) => {
        if (payload === 1) throw error
      })
      b.pubsub.subscribe(TOPIC, ({ payload }) => seen.push(payload))
      publishAll(a, [1, 2])
      await net.run(10)
      expect(await uncaught).toBe(error)
      expect(seen).toEqual([1, 2])
    }),
  )

  it(
    'runs in the async context in which it was made',
    withPair(async (a, _, net) => {
      const [user, seen] = [new AsyncLocalStorage<string>(), [] as unknown[]]
      user.run('ada', () => a.pubsub.subscribe(TOPIC, () => seen.push(user.getStore())))
      user.run('grace', () => publishAll(a, [1]))
      await net.run(10)
      expect(seen).toEqual(['ada'])
    }),
  )

  it(
    'is refused with wrong arguments, and on a pubsub that only publishes',
    withPair((a) => {
      const listener = () => undefined
      const calls = [
        () => a.pubsub.subscribe('', listener),
        () => a.pubsub.subscribe(TOPIC, 'listener' as never),
        () => a.pubsub.subscribe(TOPIC, listener, { until: {} }),
        () => a.pubsub.subscribe(TOPIC, listener, { signal: 1 } as never),
        () => createPubSub(a.node.registry, { publishOnly: true }).subscribe(TOPIC, listener),
      ]
      for (const call of calls) expect(call).toThrow(fails('INVALID_ARGUMENT'))
    }),
  )
})

describe('a pubsub', () => {
  it(
    'checks its node and its options',
    withPair(({ node }) => {
      expect(() => createPubSub(Promise.resolve(node.registry) as never)).toThrow('await')
      expect(() => createPubSub(node.registry, { nam: 'a' } as never)).toThrow(
        fails('INVALID_ARGUMENT', 'nam'),
      )
      for (const options of [
        { name: '' },
        { name: 'x'.repeat(65) },
        { publishOnly: 1 },
        { maxQueueBytes: 0 },
        { maxQueueBytes: 1.5 },
      ])
        expect(() => createPubSub(node.registry, options as never)).toThrow(fails('INVALID_OPTION'))
    }),
  )

  it(
    'gets only the messages of its name, of which a node has up to 32',
    withPair(async (a, b, net) => {
      const pairs = numbers(31).map((number) =>
        [a, b].map(({ node }) => listen(node, { name: `${number}`.padEnd(64, '"') })),
      )
      expect(() => listen(a.node, { name: 'one more' })).toThrow(fails('LIMIT_EXCEEDED', '32 names'))
      expect(() => listen(a.node)).not.toThrow()
      for (const [number, [from]] of pairs.entries()) publishAll(from!, [number])
      await net.run(1_000)
      expect(pairs.map(([, to]) => to!.seen)).toEqual(numbers(31).map((number) => [number]))
      expect(b.seen).toEqual([])
    }),
  )

  it('shares its name with others on its node, and each closes by itself', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await cluster(2, { net })
      const [other, publisher] = [listen(a!), listen(b!, { publishOnly: true })]
      await net.settle(publisher.pubsub.whenReady())
      const [first, second] = [listen(b!), listen(b!)]
      const round = async (number: number) => {
        publishAll(other, [number])
        await net.run(100)
        publishAll(publisher, [-number])
        await net.run(100)
      }
      await net.settle(second.pubsub.whenReady())
      await round(1)
      await net.settle(first.pubsub.close())
      await round(2)
      await net.settle(second.pubsub.close())
      await round(3)
      expect([first.seen, second.seen, other.seen]).toEqual([
        [1, -1],
        [1, -1, 2, -2],
        [1, -1, 2, -2, 3, -3],
      ])
      expect(other.pubsub.members).toEqual([])
    }))

  it(
    'delivers its last messages when it closes, also while a new one takes its name',
    withPair(async (a, b, net) => {
      const closed = once(a.pubsub, 'close')
      {
        using closing = a.pubsub
        for (const number of numbers(20_000)) closing.publish(TOPIC, number)
      }
      const next = listen(a.node)
      publishAll(next, [20_000])
      await net.settle(Promise.all([closed, next.pubsub.flush()]))
      expect(a.seen).toEqual(numbers(20_000))
      expect(next.seen).toEqual([20_000])
      expect(b.seen).toEqual(numbers(20_001))
    }),
  )

  it(
    'lets a listener answer and close during the close',
    withPair(async (a, b, net) => {
      a.pubsub.subscribe('last', () => {
        publishAll(a, [1])
        void a.pubsub.close()
      })
      a.pubsub.publish('last', 0)
      await net.settle(a.node.close())
      await net.run(10_000)
      expect(b.seen).toEqual([1])
    }),
  )

  it.each(['pubsub', 'node'] as const)('refuses work once its %s closes', (what) =>
    withPair(async (a, b, net) => {
      const { registry } = a.node
      const events: string[] = []
      a.pubsub.on('close', () => events.push('close'))
      publishAll(b, [1])
      const closing = a[what].close()
      expect(a.pubsub.closed).toBe(true)
      if (what === 'node') publishAll(a, [2])
      else expect(() => publishAll(a, [2])).toThrow(fails('CLOSED'))
      expect(() => a.pubsub.subscribe(TOPIC, () => undefined)).toThrow(fails('CLOSED'))
      await net.settle(Promise.all([closing, a.pubsub.flush(), a.pubsub.close(), b.pubsub.flush()]), 200)
      expect(await a.pubsub.whenReady()).toBe(false)
      if (what === 'node') expect(() => createPubSub(registry)).toThrow(fails('CLOSED'))
      await net.run(10_000)
      expect([a.seen, b.seen, events, b.pubsub.members]).toEqual([[], [1], ['close'], []])
    })(),
  )

  it(
    'works while its registry drains',
    withPair(async (a, b, net) => {
      a.node.registry.stopping.addEventListener('abort', () => publishAll(a, [1]))
      await net.settle(a.node.registry.shutdown())
      await net.run(10_000)
      expect([a.seen, b.seen]).toEqual([[1], [1]])
    }),
  )
})
