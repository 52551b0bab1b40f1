import { describe, expect, test } from 'vitest'
import { networkOf, RateLimiter } from '../../../src/base/rate-limiter.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { codeIn, withHandler } from '../handler-fixture.ts'

/** Sends `count` requests at once. Returns how many are allowed. */
const countAllowed = (limiter: RateLimiter, count: number, address = '10.0.0.1'): number =>
  Array.from({ length: count }, () => limiter.take(address)).filter((waitMs) => waitMs === 0).length

describe('RateLimiter', () => {
  test('allows the requests of two seconds at once, then only the rate; refused requests do not count', async () => {
    const clock = new VirtualClock()
    const limiter = new RateLimiter(10, clock)
    expect(countAllowed(limiter, 50)).toBe(20)
    await clock.advance(1_000)
    expect(countAllowed(limiter, 50)).toBe(10)
    await clock.advance(100)
    expect(countAllowed(limiter, 50)).toBe(1)
    await clock.advance(60_000)
    expect(countAllowed(limiter, 50)).toBe(20)
  })

  test('returns the time until the next request is allowed', async () => {
    const clock = new VirtualClock()
    const limiter = new RateLimiter(0.5, clock)
    expect(limiter.take('a')).toBe(0)
    expect(limiter.take('a')).toBe(2_000)
    await clock.advance(500)
    expect(limiter.take('a')).toBe(1_500)
    await clock.advance(1_500)
    expect(limiter.take('a')).toBe(0)
  })

  test('limits each address separately', () => {
    const limiter = new RateLimiter(1, new VirtualClock())
    expect(countAllowed(limiter, 5, '10.0.0.1')).toBe(2)
    expect(countAllowed(limiter, 5, '10.0.0.2')).toBe(2)
    expect(countAllowed(limiter, 5, '2001:db8::1')).toBe(2)
    expect(countAllowed(limiter, 5, '2001:db8::2')).toBe(0)
  })

  test('remembers 10,000 addresses and forgets the least recently used first', () => {
    const limiter = new RateLimiter(1, new VirtualClock())
    const useUp = (address: string): number => countAllowed(limiter, 2, address)
    useUp('busy')
    useUp('quiet')
    for (let n = 0; n < 9_998; n++) useUp(`10.0.${n >> 8}.${n & 255}`)
    useUp('busy')
    expect(limiter.size).toBe(10_000)
    useUp('new')
    expect(limiter.size).toBe(10_000)
    expect(countAllowed(limiter, 1, 'busy')).toBe(0)
    expect(countAllowed(limiter, 1, 'quiet')).toBe(1)
  })

  test('has no limit for Infinity', () => {
    const limiter = new RateLimiter(Infinity, new VirtualClock())
    expect(countAllowed(limiter, 10_000)).toBe(10_000)
    expect(limiter.size).toBe(0)
  })
})

test.each([
  ['127.0.0.1', '127.0.0.1'],
  ['::ffff:127.0.0.1', '127.0.0.1'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2'],
  ['2001:db8::6', '2001:db8:0:0'],
  ['2001:db8:1:2::', '2001:db8:1:2'],
  ['fe80::1%eth0', 'fe80:0:0:0'],
  ['::1', '0:0:0:0'],
  ['', ''],
])('requests from %s count for the network %j', (address, network) => {
  expect(networkOf(address)).toBe(network)
})

test('a client above the limit receives 429 with Retry-After, and other clients are not affected', async () => {
  await withHandler(
    async ({ send, net }) => {
      const from = '10.0.0.1'
      expect((await send('GET /v1/nodes', { from })).status).toBe(200)
      const reply = await send('GET /v1/nodes', { from })
      expect([reply.status, codeIn(reply), reply.headers['retry-after']]).toEqual([
        429,
        'ROLLCALL_HTTP_RATE',
        '4',
      ])
      expect((await send('GET /nowhere', { from })).status).toBe(429)
      expect((await send('GET /healthz', { from })).status).toBe(200)
      expect((await send('GET /v1/nodes', { from: '10.0.0.2' })).status).toBe(200)
      await net.run(4_000)
      expect((await send('GET /v1/nodes', { from })).status).toBe(200)
    },
    { requestsPerSecond: 0.25 },
  )
})
