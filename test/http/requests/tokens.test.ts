import crypto, { createHash } from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { describe, expect, test, vi } from 'vitest'
import type { HttpOptions } from '../../../src/http/index.ts'
import { mockInterfaces } from '../../support/interfaces.ts'
import { bearer, codeIn, withHandler } from '../handler-fixture.ts'

const SERVICE = { name: 'S', version: '1.0.0', leaseMs: 10_000 }
const READS = [
  '/v1/services',
  '/v1/services/S',
  '/v1/lookup/S',
  '/v1/explain/S',
  '/v1/nodes',
  '/v1/diagnostics',
]
const WRITES = [
  'PUT /v1/registrations/a',
  'POST /v1/registrations/a/renew',
  'POST /v1/registrations/a/drain',
  'DELETE /v1/registrations/a',
]

const both = { token: 'write-me', readToken: 'read-me' }

/** Status of one request, with the error code when it is refused. */
const outcome = async (
  line: string,
  options: HttpOptions,
  headers = {},
  to = '127.0.0.1',
): Promise<unknown> => {
  let seen: unknown
  await withHandler(async ({ send, registry }) => {
    registry.register({ name: 'S', version: '1.0.0' })
    const reply = await send(line, { headers, to, ...(line.startsWith('PUT') && { body: SERVICE }) })
    seen = reply.status < 400 ? reply.status : [reply.status, codeIn(reply)]
  }, options)
  return seen
}

const UNAUTHORIZED = [401, 'ROLLCALL_HTTP_UNAUTHORIZED']
const FORBIDDEN = [403, 'ROLLCALL_HTTP_FORBIDDEN']

describe('without a token', () => {
  test.each(WRITES)('every write is refused, with any token: %s', async (line) => {
    expect(await outcome(line, {})).toEqual(FORBIDDEN)
    expect(await outcome(line, {}, bearer(''))).toEqual(FORBIDDEN)
    expect(await outcome(line, {}, bearer('undefined'))).toEqual(FORBIDDEN)
    expect(await outcome(line, { readToken: 'read-me' }, bearer('read-me'))).toEqual(FORBIDDEN)
  })

  test.each(READS)('reads need no token: %s', async (path) => {
    expect(await outcome(`GET ${path}`, {})).toBe(200)
    expect(await outcome(`GET ${path}`, { token: 'write-me' })).toBe(200)
    expect(await outcome(`GET ${path}`, { token: 'write-me' }, bearer('nonsense'))).toBe(200)
  })
})

describe.each(['10.0.0.7', '::ffff:10.0.0.7', 'fd00::7'])('a request that arrives at %s', (to) => {
  test.each([...READS, '/v1/events', '/v1/sd/traefik'])('cannot read %s without a token', async (path) => {
    expect(await outcome(`GET ${path}`, {}, {}, to)).toEqual(FORBIDDEN)
    expect(await outcome(`GET ${path}`, { token: 'write-me' }, {}, to)).toEqual(FORBIDDEN)
    expect(await outcome(`GET ${path}`, {}, bearer('nonsense'), to)).toEqual(UNAUTHORIZED)
  })

  test('can read with any token of the API', async () => {
    expect(await outcome('GET /v1/nodes', both, bearer('read-me'), to)).toBe(200)
    expect(await outcome('GET /v1/nodes', { token: 'write-me' }, bearer('write-me'), to)).toBe(200)
  })

  test('can read with allowAnyone, which opens no write and does not replace readToken', async () => {
    const allowAnyone = true
    expect(await outcome('GET /v1/nodes', { allowAnyone }, {}, to)).toBe(200)
    expect(await outcome('GET /v1/nodes', { ...both, allowAnyone }, {}, to)).toEqual(UNAUTHORIZED)
    expect(await outcome('PUT /v1/registrations/a', { allowAnyone }, {}, to)).toEqual(FORBIDDEN)
  })

  test.each(['/healthz', '/readyz'])('can always probe %s', async (path) => {
    expect(await outcome(`GET ${path}`, {}, {}, to)).toBe(200)
  })
})

describe.each([
  { 'x-forwarded-for': '203.0.113.9' },
  { 'x-forwarded-for': '127.0.0.1, 203.0.113.9' },
  { 'x-forwarded-for': '203.0.113.9:4711,127.0.0.1' },
  { 'x-forwarded-for': '127.0.0.1', forwarded: 'for=203.0.113.9' },
  { 'x-real-ip': '203.0.113.9' },
  { forwarded: 'proto=https;For="[2001:db8::9]:4711"' },
  { forwarded: 'for=127.0.0.1;host=", for=203.0.113.9' },
  { forwarded: 'for=unknown' },
  { forwarded: 'for=_hidden' },
])('a request on loopback with %j', (headers) => {
  test('reads only with a token or allowAnyone, and can probe', async () => {
    const token = 'write-me'
    expect(await outcome('GET /v1/nodes', {}, headers)).toEqual(FORBIDDEN)
    expect(await outcome('GET /v1/nodes', { token }, { ...headers, ...bearer(token) })).toBe(200)
    expect(await outcome('GET /v1/nodes', { allowAnyone: true }, headers)).toBe(200)
    for (const path of ['/healthz', '/readyz']) expect(await outcome(`GET ${path}`, {}, headers)).toBe(200)
  })
})

test.each([
  { 'x-forwarded-for': '127.0.0.1, ::1' },
  { 'x-forwarded-for': '' },
  { forwarded: 'for="[::1]:4711";host="shop.example";by=203.0.113.9, for=127.0.0.1:80' },
])('a read on loopback with %j needs no token', async (headers) => {
  expect(await outcome('GET /v1/nodes', {}, headers)).toBe(200)
})

test('another address of this machine counts as loopback only in the feed for Envoy, which names one', async () => {
  mockInterfaces()('198.51.100.5', '2001:db8::5')
  await withHandler(async ({ send }) => {
    const statusFor = async (client: string): Promise<number> => {
      const request = { headers: { 'x-forwarded-for': client }, body: { resource_names: ['S'] } }
      return (await send('POST /v3/discovery:endpoints', request)).status
    }
    for (const own of ['198.51.100.5', '::ffff:198.51.100.5', '2001:DB8::5'])
      expect(await statusFor(own)).toBe(200)
    expect(await statusFor('198.51.100.6, 198.51.100.5')).toBe(403)
    expect((await send('GET /v1/nodes', { headers: { 'x-forwarded-for': '198.51.100.5' } })).status).toBe(403)
  })
})

test.each(['::1', '::ffff:127.0.0.1'])('a read that arrives at %s needs no token', async (to) => {
  expect(await outcome('GET /v1/nodes', {}, {}, to)).toBe(200)
})

describe('with tokens', () => {
  test.each(WRITES)('writes need the write token: %s', async (line) => {
    const done = line.startsWith('PUT') ? 201 : [404, 'ROLLCALL_HTTP_NOT_FOUND']
    expect(await outcome(line, both, bearer('write-me'))).toEqual(done)
    expect(await outcome(line, both)).toEqual(UNAUTHORIZED)
    expect(await outcome(line, both, bearer('write-m'))).toEqual(UNAUTHORIZED)
    expect(await outcome(line, both, bearer('write-mee'))).toEqual(UNAUTHORIZED)
    expect(await outcome(line, both, bearer('Write-me'))).toEqual(UNAUTHORIZED)
    expect(await outcome(line, both, bearer('read-me'))).toEqual(FORBIDDEN)
  })

  test.each([...READS, '/v1/registrations'])('reads accept both tokens: %s', async (path) => {
    expect(await outcome(`GET ${path}`, both, bearer('read-me'))).toBe(200)
    expect(await outcome(`GET ${path}`, both, bearer('write-me'))).toBe(200)
    expect(await outcome(`GET ${path}`, both)).toEqual(UNAUTHORIZED)
    expect(await outcome(`GET ${path}`, both, bearer('nonsense'))).toEqual(UNAUTHORIZED)
  })

  test.each(['/healthz', '/readyz', '/openapi.json'])('%s needs no token', async (path) => {
    expect(await outcome(`GET ${path}`, both)).toBe(200)
  })

  test.each([
    ['bearer write-me', 404],
    ['BEARER  write-me ', 404],
    ['Bearer write-me, Bearer other', 401],
    ['Basic write-me', 401],
    ['write-me', 401],
    ['Bearer', 401],
    ['Bearer write me', 401],
    ['Bearer write-me too', 401],
    ['Bearer wr\u00efte-me', 401],
  ])('the header Authorization: %s gives status %d', async (authorization, status) => {
    await withHandler(async ({ send }) => {
      const reply = await send('DELETE /v1/registrations/a', { headers: { authorization } })
      expect(reply.status).toBe(status)
      if (status === 401) expect(reply.headers['www-authenticate']).toBe('Bearer realm="rollcall"')
    }, both)
  })
})

test('tokens are compared in constant time, as digests of equal length', async () => {
  const compare = vi.spyOn(crypto, 'timingSafeEqual')
  // The spy replaces a property of the module object. This call updates the named import as well.
  syncBuiltinESMExports()
  try {
    expect(await outcome('GET /v1/nodes', both, bearer('nonsense'))).toEqual(UNAUTHORIZED)
    const digest = (token: string): Buffer => createHash('sha256').update(token).digest()
    expect(compare.mock.calls).toEqual([
      [digest('nonsense'), digest('write-me')],
      [digest('nonsense'), digest('read-me')],
    ])
  } finally {
    compare.mockRestore()
    syncBuiltinESMExports()
  }
})
