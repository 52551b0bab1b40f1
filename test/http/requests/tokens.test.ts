import crypto, { createHash } from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { describe, expect, test, vi } from 'vitest'
import type { HttpOptions } from '../../../src/http/index.ts'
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
  await withHandler(
    async ({ send, registry }) => {
      registry.register({ name: 'S', version: '1.0.0' })
      const reply = await send(line, { headers, to, ...(line.startsWith('PUT') && { body: SERVICE }) })
      seen = reply.status < 400 ? reply.status : [reply.status, codeIn(reply)]
    },
    { allowAnyone: undefined, ...options },
  )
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

  test.each(READS)('allowAnyone lets everyone read %s', async (path) => {
    const options = { token: 'write-me', allowAnyone: true }
    expect(await outcome(`GET ${path}`, options)).toBe(200)
    expect(await outcome(`GET ${path}`, options, bearer('nonsense'))).toBe(200)
  })
})

// Behind a proxy on the same machine, every request arrives on loopback.
describe.each(['127.0.0.1', '::1', '10.0.0.7', 'fd00::7'])('a request that arrives at %s', (to) => {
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

test('a read on a Unix socket needs a token, and so does the feed for Envoy', () =>
  withHandler(
    async ({ send }) => {
      const body = { resource_names: ['S'] }
      expect((await send('GET /v1/nodes')).status).toBe(403)
      expect((await send('POST /v3/discovery:endpoints', { body })).status).toBe(403)
    },
    { allowAnyone: undefined },
  ))

test.each(['127.0.0.1', '203.0.113.9'])(
  'a forwarding header that names %s changes nothing',
  async (client) => {
    const headers = { 'x-forwarded-for': client, forwarded: `for=${client}`, 'x-real-ip': client }
    expect(await outcome('GET /v1/nodes', {}, headers)).toEqual(FORBIDDEN)
    expect(await outcome('GET /v1/nodes', { allowAnyone: true }, headers)).toBe(200)
  },
)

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
