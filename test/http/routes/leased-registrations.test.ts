import { describe, expect, test } from 'vitest'
import { httpHandler } from '../../../src/http/index.ts'
import { cluster, simulate } from '../../../src/testing/index.ts'
import type { SimNode } from '../../../src/testing/index.ts'
import { senderTo, bearer, codeIn, detailIn, withHandler } from '../handler-fixture.ts'
import type { Send, Reply, HandlerFixture } from '../handler-fixture.ts'

const MAIL = { name: 'Mail', version: '1.0.0', leaseMs: 10_000 }
const headers = bearer('t')

const withToken = (scenario: (fixture: HandlerFixture) => Promise<void>, options = {}): Promise<void> =>
  withHandler(scenario, { token: 't', ...options })

const put = (send: Send, body: unknown, id = 'mail'): Promise<Reply> =>
  send(`PUT /v1/registrations/${id}`, { body, headers })

const renew = (send: Send, body?: unknown): Promise<Reply> =>
  send('POST /v1/registrations/mail/renew', { body, headers })

/** Reasons of all `service_down` events, in order. */
const reasonsOf = ({ node }: Pick<HandlerFixture, 'node'>): unknown[] =>
  node.events('service_down').map(({ payload: [{ reason }] }) => reason)

describe('PUT', () => {
  test('registers a service that every node can find', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, b] = (await cluster(2, { net, flush: 'eager' })) as [SimNode, SimNode]
      const send = senderTo(httpHandler(a.registry, { allowAnyone: true, clock: a.clock, token: 't' }))
      const spec = {
        ...{ name: 'Mail', version: '1.0.0', address: 'http://h:1', zone: 'north', weight: 2 },
        ...{ functions: { 'send/2': { timeoutMs: 500 } }, timeoutMs: 900, retry: { limit: 1, afterMs: 10 } },
        ...{
          metadata: { tags: ['a'], __proto: 1 },
          state: 'ready',
          reason: 'warm',
          capabilities: { write: 'ready' },
        },
      } as const
      const { status, json } = await put(send, { ...spec, leaseMs: 60_000 })
      expect(status).toBe(201)
      expect(json).toMatchObject({ id: 'mail', leaseMs: 60_000, instance: { node: a.id } })
      await net.run(1_000)
      const result = b.registry.lookup('Mail')
      if (!result.ok) throw new Error(result.error)
      expect(result.service).toMatchObject({
        ...spec,
        functions: { 'send/2': { timeoutMs: 500, retry: { limit: 1, afterMs: 10 } } },
      })
    })
  })

  test('replaces all fields of an existing registration with one write, without removing it', async () => {
    await withToken(async ({ send, registry, node }) => {
      const first = await put(send, {
        ...MAIL,
        address: 'h:1',
        metadata: { a: 1 },
        state: 'unready',
        reason: 'cold',
      })
      node.forgetEvents()
      const second = await put(send, { ...MAIL, address: 'h:2' })
      expect([first.status, second.status]).toEqual([201, 200])
      const [instance] = registry.services()
      expect(instance).toMatchObject({ address: 'h:2', metadata: {}, state: 'ready', reason: undefined })
      expect((second.json as { instance: { id: string } }).instance.id).toBe(instance?.id)
      expect(node.events().map(({ name }) => name)).toEqual(['service_changed', 'diff'])
    })
  })

  test('a PUT with the same body renews the lease and writes nothing', async () => {
    await withToken(async ({ send, node, net }) => {
      await put(send, MAIL)
      node.forgetEvents()
      await net.run(9_000)
      expect((await put(send, MAIL)).status).toBe(200)
      await net.run(9_000)
      expect(node.events()).toEqual([])
    })
  })

  test('replaces a state that was set by a renewal', async () => {
    await withToken(async ({ send, registry }) => {
      await put(send, MAIL)
      await renew(send, { state: 'unready' })
      await put(send, MAIL)
      expect(registry.services()[0]?.state).toBe('ready')
    })
  })

  test.each([
    [{ ...MAIL, name: 'Post' }, 'The id mail belongs to Mail 1.0.0: use another id'],
    [{ ...MAIL, version: '1.0.1' }, 'The id mail belongs to Mail 1.0.0: use another id'],
  ])('another service under the same id is a conflict: %o', async (body, detail) => {
    await withToken(async ({ send, registry }) => {
      await put(send, { ...MAIL, address: 'h:1' })
      const reply = await put(send, body)
      expect([reply.status, codeIn(reply), detailIn(reply)]).toEqual([409, 'ROLLCALL_HTTP_CONFLICT', detail])
      expect(registry.services()).toMatchObject([{ name: 'Mail', version: '1.0.0', address: 'h:1' }])
      expect((await put(send, body, 'other')).status).toBe(201)
    })
  })

  test.each([
    [undefined, 'ROLLCALL_INVALID_ARGUMENT', 'The body is undefined: must be an object'],
    [[], 'ROLLCALL_INVALID_ARGUMENT', 'The body is an array: must be an object'],
    ['null', 'ROLLCALL_INVALID_ARGUMENT', 'The body is null: must be an object'],
    [
      { ...MAIL, leaseMs: undefined },
      'ROLLCALL_INVALID_ARGUMENT',
      'leaseMs is undefined: must be a number of milliseconds from 1000 to 86400000',
    ],
    [{ ...MAIL, leaseMs: 999 }, 'ROLLCALL_INVALID_ARGUMENT', 'leaseMs is 999: must be'],
    [{ ...MAIL, leaseMs: 86_400_001 }, 'ROLLCALL_INVALID_ARGUMENT', 'leaseMs is 86400001: must be'],
    [{ ...MAIL, leaseMs: '5000' }, 'ROLLCALL_INVALID_ARGUMENT', 'leaseMs is "5000": must be'],
    [{ ...MAIL, nmae: 1 }, 'ROLLCALL_INVALID_ARGUMENT', 'The body has an unknown field "nmae"'],
    [{ ...MAIL, name: '' }, 'ROLLCALL_INVALID_ARGUMENT', 'The name of the service is ""'],
    [{ ...MAIL, version: '1' }, 'ROLLCALL_INVALID_VERSION', 'version of the service "Mail" is "1"'],
    [{ ...MAIL, address: null }, 'ROLLCALL_INVALID_ADDRESS', 'address of the service "Mail" is null'],
    [{ ...MAIL, state: 'asleep' }, 'ROLLCALL_INVALID_ARGUMENT', 'state of the service "Mail" is "asleep"'],
    [{ ...MAIL, functions: { get: {} } }, 'ROLLCALL_INVALID_ARGUMENT', 'functions of the service "Mail"'],
    [{ ...MAIL, metadata: { a: '\ud800' } }, 'ROLLCALL_INVALID_META', 'meta.a'],
    [{ ...MAIL, metadata: { a: 'x'.repeat(20_000) } }, 'ROLLCALL_LIMIT_EXCEEDED', '16384'],
  ])('an invalid body changes nothing: %o', async (body, code, detail) => {
    await withToken(async ({ send, registry, net }) => {
      const reply = await put(send, body)
      expect([reply.status, codeIn(reply)]).toEqual([400, code])
      expect(detailIn(reply)).toContain(detail)
      expect(registry.services()).toEqual([])
      expect((await send('GET /v1/registrations')).json).toEqual({ registrations: [] })

      await put(send, MAIL)
      await net.run(6_000)
      expect((await put(send, body)).status).toBe(400)
      expect(registry.services()).toMatchObject([{ name: 'Mail', state: 'ready' }])
      await net.run(6_000)
      expect(registry.services(), 'a rejected PUT does not renew the lease').toEqual([])
    })
  })

  test.each(['a b', 'ä', 'x'.repeat(129), 'a/b', '<script>'])('the id %s is rejected', async (id) => {
    await withToken(async ({ send }) => {
      const reply = await put(send, MAIL, encodeURIComponent(id))
      expect(reply.status).toBe(400)
      expect(detailIn(reply)).toMatch(/^The id is .*: must be 1 to 128 characters of A-Z a-z 0-9 \. _ ~ -$/)
    })
  })

  test.each(['A-Za-z.0~9_', '__proto__', 'constructor', 'x'.repeat(128)])(
    'the id %s is valid and harmless',
    async (id) => {
      await withToken(async ({ send }) => {
        expect((await send(`GET /v1/registrations/${id}`)).status).toBe(404)
        expect((await put(send, MAIL, id)).status).toBe(201)
        expect((await send(`GET /v1/registrations/${id}`)).json).toMatchObject({ id })
        expect((await send(`DELETE /v1/registrations/${id}`, { headers })).status).toBe(204)
      })
    },
  )

  test('hostile names in bodies are harmless', async () => {
    await withToken(async ({ send, registry }) => {
      for (const name of ['__proto__', 'constructor', '<script>', 'a/b', '🦊'.repeat(64)]) {
        const body = `{"name":${JSON.stringify(name)},"version":"1.0.0","leaseMs":5000,
          "metadata":{"__proto__":{"polluted":1},"constructor":{"prototype":{}}},"capabilities":{"__proto__":"ready"}}`
        const reply = await put(send, body, `id-${Buffer.from(name).toString('hex').slice(0, 20)}`)
        expect(reply.status, reply.text).toBe(201)
        expect(reply.text).toContain('"__proto__":{"polluted":1}')
        const found = registry.lookup(name, undefined, { capability: '__proto__' })
        expect(found.ok && Object.hasOwn(found.service.metadata, '__proto__')).toBe(true)
      }
      expect((await put(send, '{"__proto__":{"name":"X"},"version":"1.0.0","leaseMs":5000}')).status).toBe(
        400,
      )
      expect(({} as Record<string, unknown>)['polluted']).toBeUndefined()
    })
  })

  test('a registration above maxRegistrations is refused until another has ended', async () => {
    await withToken(
      async ({ send, net }) => {
        await put(send, MAIL, 'a')
        await put(send, { ...MAIL, leaseMs: 60_000 }, 'b')
        const reply = await put(send, MAIL, 'c')
        expect([reply.status, codeIn(reply)]).toEqual([503, 'ROLLCALL_HTTP_BUSY'])
        expect((await put(send, MAIL, 'a')).status).toBe(200)
        await net.run(10_001)
        expect((await put(send, MAIL, 'c')).status).toBe(201)
      },
      { maxRegistrations: 2, maxRegistrationsPerAddress: Infinity },
    )
  })

  test('an address that has reached its limit of registrations leaves room for other addresses', async () => {
    await withToken(
      async ({ send, net }) => {
        const putFrom = (from: string, id: string): Promise<Reply> =>
          send(`PUT /v1/registrations/${id}`, { body: MAIL, headers, from })
        for (let n = 0; n < 4; n++) await putFrom('10.0.0.1', `greedy-${n}`)
        const refused = await putFrom('10.0.0.1', 'greedy')
        expect([refused.status, detailIn(refused)]).toEqual([
          503,
          'This address has 2 registrations, which is the limit (see the option maxRegistrationsPerAddress)',
        ])
        expect((await putFrom('10.0.0.2', 'modest')).status).toBe(201)
        await net.run(10_001)
        expect((await putFrom('10.0.0.1', 'greedy')).status).toBe(201)
      },
      { maxRegistrations: 4 },
    )
  })
})

describe('the lease', () => {
  test('ends the registration when it expires, with the reason expired', async () => {
    await withToken(async (fixture) => {
      const { send, registry, net } = fixture
      await put(send, MAIL)
      await net.run(9_999)
      expect(registry.lookup('Mail').ok).toBe(true)
      await net.run(1)
      expect(registry.lookup('Mail').ok).toBe(false)
      expect(reasonsOf(fixture)).toEqual(['expired'])
      expect(await renew(send)).toMatchObject({ status: 404, json: { code: 'ROLLCALL_HTTP_NOT_FOUND' } })
      expect((await send('GET /v1/registrations')).json).toEqual({ registrations: [] })
      expect((await put(send, MAIL)).status).toBe(201)
    })
  })

  test('starts again with every renewal', async () => {
    await withToken(async ({ send, registry, net }) => {
      await put(send, MAIL)
      for (let n = 0; n < 3; n++) {
        await net.run(9_000)
        const reply = await renew(send)
        expect([reply.status, reply.json]).toMatchObject([200, { id: 'mail', leaseMs: 10_000 }])
      }
      await net.run(9_999)
      expect(registry.lookup('Mail').ok).toBe(true)
      await net.run(1)
      expect(registry.lookup('Mail').ok).toBe(false)
    })
  })

  test('has the length that the last PUT has set', async () => {
    await withToken(async ({ send, registry, net }) => {
      await put(send, MAIL)
      await put(send, { ...MAIL, leaseMs: 30_000 })
      await net.run(29_000)
      await renew(send)
      await net.run(29_999)
      expect(registry.lookup('Mail').ok).toBe(true)
      await put(send, { ...MAIL, leaseMs: 1_000 })
      await net.run(1_000)
      expect(registry.lookup('Mail').ok).toBe(false)
    })
  })

  test('a renewal can change the state and its reason', async () => {
    await withToken(async ({ send, registry }) => {
      await put(send, { ...MAIL, address: 'h:1' })
      const fields = () => registry.services().map(({ state, reason, address }) => [state, reason, address])
      await renew(send, { state: 'unready', reason: 'no database' })
      expect(fields()).toEqual([['unready', 'no database', 'h:1']])
      await renew(send)
      expect(fields()).toEqual([['unready', 'no database', 'h:1']])
      await renew(send, { reason: 'no disk' })
      expect(fields()).toEqual([['unready', 'no disk', 'h:1']])
      await renew(send, { state: 'ready' })
      expect(fields()).toEqual([['ready', undefined, 'h:1']])
    })
  })

  test.each([
    [{ state: 'asleep' }, 'state of the service "Mail" is "asleep"'],
    [{ state: null }, 'state of the service "Mail" is null'],
    [{ reason: 7 }, 'reason of the service "Mail" is 7'],
    [{ address: 'h:1' }, 'The body has an unknown field "address"'],
    [[], 'The body is an array'],
  ])('an invalid renewal does not renew the lease: %o', async (body, detail) => {
    await withToken(async ({ send, registry, net }) => {
      await put(send, MAIL)
      await net.run(9_000)
      const reply = await renew(send, body)
      expect(reply.status).toBe(400)
      expect(detailIn(reply)).toContain(detail)
      await net.run(1_000)
      expect(registry.services()).toEqual([])
    })
  })
})

describe('drain', () => {
  const drain = (send: Send, body?: unknown): Promise<Reply> =>
    send('POST /v1/registrations/mail/drain', { body, headers })

  test('hides the service immediately and ends the registration after graceMs, with the reason drained', async () => {
    await withToken(async (fixture) => {
      const { send, registry, net } = fixture
      await put(send, { ...MAIL, leaseMs: 60_000 })
      const reply = await drain(send, { graceMs: 5_000, settleMs: 10 })
      expect([reply.status, reply.json]).toMatchObject([202, { instance: { state: 'draining' } }])
      expect(registry.lookup('Mail')).toMatchObject({ ok: false, error: 'noinstance' })
      await net.run(4_999)
      expect(registry.services()).toHaveLength(1)
      await net.run(2)
      expect(reasonsOf(fixture)).toEqual(['drained'])
      expect((await send('GET /v1/registrations/mail')).status).toBe(404)
    })
  })

  test('takes seven seconds by default, but never longer than the lease', async () => {
    await withToken(async (fixture) => {
      const { send, registry, net } = fixture
      await put(send, { ...MAIL, leaseMs: 60_000 })
      expect((await drain(send)).status).toBe(202)
      await net.run(6_999)
      expect(registry.services()).toHaveLength(1)
      await net.run(2)
      expect(registry.services()).toEqual([])

      await put(send, MAIL)
      await drain(send, { graceMs: 60_000 })
      await net.run(10_001)
      expect(reasonsOf(fixture)).toEqual(['drained', 'expired'])
    })
  })

  test.each<[object, string]>([
    [{ graceMs: -1 }, 'The option graceMs is -1: must be a number from 0 to'],
    [{ settleMs: 'soon' }, 'The option settleMs is "soon": must be a number from 0 to'],
    [{ until: 1 }, 'The body has an unknown field "until"'],
    [[], 'The body is an array: must be an object'],
  ])('rejects %o', async (body, detail) => {
    await withToken(async ({ send, registry }) => {
      await put(send, MAIL)
      const reply = await drain(send, body)
      expect([reply.status, codeIn(reply)]).toEqual([400, 'ROLLCALL_INVALID_ARGUMENT'])
      expect(detailIn(reply)).toContain(detail)
      expect(registry.lookup('Mail').ok).toBe(true)
    })
  })
})

test('GET returns registrations, DELETE ends one', async () => {
  await withToken(async (fixture) => {
    const { send, registry } = fixture
    await put(send, MAIL, 'a')
    await put(send, { ...MAIL, leaseMs: 5_000 }, 'b')
    const [a, b] = registry
      .services()
      .map((instance) => ({ instance: JSON.parse(JSON.stringify(instance)) as object }))
    expect((await send('GET /v1/registrations')).json).toEqual({
      registrations: [
        { id: 'a', leaseMs: 10_000, ...a },
        { id: 'b', leaseMs: 5_000, ...b },
      ],
    })
    expect((await send('GET /v1/registrations/b')).json).toEqual({ id: 'b', leaseMs: 5_000, ...b })
    expect((await send('DELETE /v1/registrations/a', { headers })).status).toBe(204)
    expect(registry.services()).toHaveLength(1)
    expect((await send('DELETE /v1/registrations/a', { headers })).status).toBe(404)
    expect(reasonsOf(fixture)).toEqual(['unregistered'])
  })
})

test('a handler lists only registrations made through it', async () => {
  await withToken(async ({ send, registry, node }) => {
    registry.register({ name: 'Mine', version: '1.0.0' })
    await put(send, MAIL)
    const other = senderTo(httpHandler(registry, { allowAnyone: true, clock: node.clock, token: 't' }))
    expect((await other('GET /v1/registrations')).json).toEqual({ registrations: [] })
  })
})

test('closing the handler ends its registrations', async () => {
  await withToken(async ({ send, registry, handler }) => {
    registry.register({ name: 'Mine', version: '1.0.0' })
    await put(send, MAIL)
    handler.close()
    expect(registry.services().map(({ name }) => name)).toEqual(['Mine'])
    expect((await put(send, MAIL)).status).toBe(503)
  })
})

test('a service that was drained in another way is unknown, so its client registers it again', async () => {
  await withToken(async ({ send, registry, net }) => {
    await put(send, MAIL)
    const [registration] = registry.registrations()
    await net.settle(registration!.drain({ settleMs: 0, until: () => undefined }))
    expect((await renew(send)).status).toBe(404)
    expect((await put(send, MAIL)).status).toBe(201)
    expect(registry.lookup('Mail').ok).toBe(true)
  })
})

test('a service that ended before its lease makes room for another one', async () => {
  await withToken(
    async ({ send, registry }) => {
      await put(send, MAIL, 'a')
      registry.registrations()[0]!.unregister()
      expect((await put(send, MAIL, 'b')).status).toBe(201)
    },
    { maxRegistrations: 1 },
  )
})

test('a service that is draining cannot be registered again under its id', async () => {
  await withToken(async ({ send, registry, net }) => {
    await put(send, MAIL)
    await send('POST /v1/registrations/mail/drain', { headers })
    expect((await put(send, MAIL)).status).toBe(409)
    expect((await put(send, MAIL, 'mail-2')).status).toBe(201)
    await net.run(20_000)
    expect(registry.lookup('Mail').ok).toBe(false)
  })
})
