import { describe, expect, test } from 'vitest'
import { encode, readAll, codeOf, never, type Fixture } from './fixture.ts'

export function livenessTests(fixture: Fixture): void {
  const {
    start,
    startTransport,
    create,
    untilNeighbours,
    pair,
    line,
    wait,
    publishUntil,
    countOf,
    channel,
    crash,
  } = fixture

  describe('liveness', () => {
    test('a crashed neighbour is reported as disconnected, then as dead', async () => {
      const [a, b] = await pair()
      const c = await start(a)
      await untilNeighbours(a, c)
      await crash(b.transport)
      await wait('a reports b as dead', () => a.events.deaths.includes(b.id))
      expect(a.events.linksOf(b.id)).toBe('+-')
      expect(a.events.deaths).not.toContain(c.id)
      expect(a.transport.neighbours()).toEqual([c.id])
    })

    test('a peer that died before the call of learn is reported as dead', async () => {
      const a = await start()
      const b = await start()
      const addresses = b.transport.addresses()
      await crash(b.transport)
      a.transport.learn(b.id, addresses)
      await wait('a reports b as dead', () => a.events.deaths.includes(b.id))
      expect(a.events.links).toEqual([])
    })

    test('checkAddresses dials the addresses of a neighbour, and leaves its connection alone', async () => {
      const [a, b] = await pair()
      const gone = await start()
      const elsewhere = gone.transport.addresses()
      await crash(gone.transport)
      a.transport.learn(b.id, b.transport.addresses())
      expect(await a.transport.checkAddresses?.(b.id)).toBe(true)
      expect(await a.transport.isAccepting?.(b.id)).toBe(true)
      a.transport.learn(b.id, elsewhere)
      expect(await a.transport.checkAddresses?.(b.id)).toBe(false)
      expect(await a.transport.isAccepting?.(b.id)).toBe(false)
      expect(await a.transport.checkAddresses?.(gone.id)).toBeUndefined()
      expect(a.events.linksOf(b.id)).toBe('+')
    })

    test('a cheap check of a neighbour that has dialled in finds out whether its own addresses refuse dials', async () => {
      const [a, b] = await pair()
      const gone = await start()
      const closed = gone.transport.addresses()
      await crash(gone.transport)
      a.transport.learn(b.id, closed)
      expect(await a.transport.checkAlive(b.id, true)).toBe('refused')
      expect(await b.transport.checkAlive(a.id, true)).toBe('alive')
      expect(a.events.linksOf(b.id)).toBe('+')
    })

    test('dialAgain reaches a neighbour on a new connection, and leaves the first one working', async () => {
      const [a, b] = await pair()
      b.transport.learn(a.id, a.transport.addresses())
      expect(await b.transport.dialAgain?.(a.id)).toBe(true)
      await wait('a has seen the new connection', () => a.events.again.includes(b.id))
      await publishUntil(a, 'x', 'b receives a message from a', () => countOf(b, 'x') > 0)
      await publishUntil(b, 'y', 'a receives a message from b', () => countOf(a, 'y') > 0)
      expect([a.events.linksOf(b.id), b.events.linksOf(a.id)]).toEqual(['+', '+'])
      await crash(a.transport)
      expect(await b.transport.dialAgain?.(a.id)).toBe(false)
    })

    test('checkAlive distinguishes live, dead and unknown nodes', async () => {
      const [a, b] = await pair()
      const dead = await start()
      a.transport.learn(dead.id, dead.transport.addresses())
      await untilNeighbours(a, dead)
      expect(await a.transport.checkAlive(b.id)).toBe('alive')
      await crash(dead.transport)
      await wait('a has one neighbour left', () => a.transport.neighbours().length === 1)
      expect(await a.transport.checkAlive(dead.id)).toBe('refused')
      expect(await a.transport.checkAlive(dead.id, true)).toBe('refused')
      const stranger = await create()
      expect(await a.transport.checkAlive(stranger.id)).toBe('unknown')
    })
  })

  describe('stop', () => {
    test('is idempotent, also in parallel and before the start', async () => {
      const notStarted = await create()
      await notStarted.stop()
      const [a, b] = await pair()
      await Promise.all([a.transport.stop(), a.transport.stop()])
      await a.transport.stop()
      expect(a.transport.neighbours()).toEqual([])
      await wait('b reports a as disconnected', () => b.events.linksOf(a.id) === '+-')
    })

    test('makes no callback after it has resolved', async () => {
      const [a, b, c] = await line()
      const [near, far] = await channel(a, b)
      const reading = Promise.allSettled([readAll(near), readAll(far)])
      await publishUntil(
        b,
        'before',
        'a and c receive a message from b',
        () => countOf(a, 'before') > 0 && countOf(c, 'before') > 0,
      )
      const stopping = a.transport.stop()
      void b.transport.publish(encode('during'))
      await stopping
      const calls = a.events.calls
      await publishUntil(b, 'after', 'c receives messages from b', () => countOf(c, 'after') > 4)
      await wait('b reports a as disconnected', () => b.events.linksOf(a.id) === '+-')
      expect(a.events.calls).toBe(calls)
      expect((await reading).every((outcome) => outcome.status === 'rejected')).toBe(true)
      expect(await codeOf(a.transport.open(b.id, 'sync', never()))).toBe('ROLLCALL_PEER_UNREACHABLE')
      await expect(a.transport.publish(encode('late'))).resolves.toBeUndefined()
    })

    test('resolves in parallel with publish', async () => {
      const [a, b] = await pair()
      await expect(
        Promise.all([
          a.transport.publish(encode('1')),
          a.transport.stop(),
          a.transport.publish(encode('2')),
          b.transport.publish(encode('3')),
        ]),
      ).resolves.toBeDefined()
    })

    test('a node that restarts with the same id is connected again, and its messages arrive', async () => {
      const a = await start()
      const first = await startTransport(await create({ identity: 'fixed', join: a.transport.addresses() }))
      await untilNeighbours(a, first)
      await publishUntil(first, 'first', 'a receives a message', () => countOf(a, 'first') > 0)
      await first.transport.stop()
      await wait('a reports the node as disconnected', () => a.events.linksOf(first.id) === '+-')
      const second = await startTransport(await create({ identity: 'fixed', join: a.transport.addresses() }))
      expect(second.id).toBe(first.id)
      await untilNeighbours(a, second)
      await publishUntil(
        second,
        'second',
        'a receives a message after the restart',
        () => countOf(a, 'second') > 0,
      )
      expect(a.events.linksOf(first.id)).toBe('+-+')
    })
  })
}
