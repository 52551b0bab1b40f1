import { expect, test } from 'vitest'
import { httpHandler } from '../../../src/http/index.ts'
import type { Lever } from '../../../src/registry/api/levers.ts'
import { bearer, codeIn, detailIn, withHandler } from '../handler-fixture.ts'

const TOKENS = { token: 'write-me', readToken: 'read-me', adminToken: 'pull-me' }
const headers = bearer('pull-me')
const body = { kind: 'out-of-service', service: 'Mail', reason: 'test', forMs: 5_000, scope: 'node' }

test('an administrator pulls and releases a lever, and readers see it', async () => {
  await withHandler(async ({ send, registry }) => {
    registry.register({ name: 'Mail', version: '1.0.0' })
    const read = async (path: string) => (await send(`GET /v1/${path}`, { headers: bearer('read-me') })).json
    const pulled = await send('POST /v1/levers', { headers, body })
    const { id } = pulled.json as Lever
    expect(pulled).toMatchObject({ status: 201, json: { ...body, by: { name: 'a' }, leftMs: 5_000 } })
    expect(await read('levers')).toEqual({ levers: [pulled.json] })
    expect(await read('explain/Mail')).toMatchObject({
      explanations: [{ reason: 'out-of-service', instance: { levers: [{ id }] } }],
    })
    expect((await send(`DELETE /v1/levers/${id}`, { headers })).json).toEqual(pulled.json)
    expect(await read('lookup/Mail')).toMatchObject({ ok: true })
    expect(codeIn(await send(`DELETE /v1/levers/${id}`, { headers }))).toBe('ROLLCALL_LEVER_UNKNOWN')
  }, TOKENS)
})

test('no other token changes a lever, and the token for levers registers nothing', async () => {
  await withHandler(async ({ send, registry }) => {
    const { id } = (await send('POST /v1/levers', { headers, body })).json as Lever
    const refusals = [
      ['write-me', 403],
      ['read-me', 403],
      ['guess', 401],
    ] as const
    for (const [token, status] of refusals) {
      expect((await send('POST /v1/levers', { headers: bearer(token), body })).status).toBe(status)
      expect((await send(`DELETE /v1/levers/${id}`, { headers: bearer(token) })).status).toBe(status)
    }
    expect(registry.levers.list()).toHaveLength(1)
    expect((await send('DELETE /v1/registrations/x', { headers })).status).toBe(403)
    expect((await send('GET /v1/nodes', { headers })).status).toBe(200)
  }, TOKENS)
})

test('without adminToken, nobody can pull a lever', async () => {
  await withHandler(
    async ({ send }) => {
      const reply = await send('POST /v1/levers', { headers: bearer('write-me'), body })
      expect([reply.status, detailIn(reply)]).toEqual([
        403,
        expect.stringContaining('set the option adminToken'),
      ])
    },
    { token: 'write-me' },
  )
})

test('a node that is no administrator refuses the scope cluster, and an invalid body names its field', async () => {
  await withHandler(async ({ send }) => {
    const shared = await send('POST /v1/levers', { headers, body: { ...body, scope: undefined } })
    expect([shared.status, codeIn(shared)]).toEqual([403, 'ROLLCALL_LEVER_FORBIDDEN'])
    const endless = await send('POST /v1/levers', { headers, body: { ...body, forMs: undefined } })
    expect([endless.status, detailIn(endless)]).toEqual([400, expect.stringContaining('forMs is undefined')])
  }, TOKENS)
})

test.each(['write-me', 'read-me'])(
  'adminToken must not be %s, which is another token',
  async (adminToken) => {
    await withHandler(({ registry }) => {
      expect(() => httpHandler(registry, { ...TOKENS, adminToken })).toThrow('must differ')
    })
  },
)
