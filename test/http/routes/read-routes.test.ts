import { describe, expect, test } from 'vitest'
import { cluster, simulate } from '../../../src/testing/index.ts'
import type { SimNode } from '../../../src/testing/index.ts'
import { httpHandler } from '../../../src/http/index.ts'
import { senderTo, codeIn, detailIn, withHandler } from '../handler-fixture.ts'
import type { Reply } from '../handler-fixture.ts'

/** The value after a round trip through JSON. */
const asJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value))

const versionsIn = (reply: Reply, list: 'instances' | 'services'): unknown[] =>
  (reply.json as Record<typeof list, readonly { readonly version: string }[]>)[list].map(
    ({ version }) => version,
  )

describe('services', () => {
  test('returns all instances in every state, and the node that answers', async () => {
    await withHandler(async ({ send, registry }) => {
      registry.register({ name: 'Mail', version: '1.0.0', state: 'starting' })
      registry.register({ name: 'Billing', version: '2.0.0', address: 'h:1', metadata: { a: [1] } })
      const { json, status } = await send('GET /v1/services')
      expect(status).toBe(200)
      expect(json).toEqual({
        node: { id: registry.tracker.id, name: 'a' },
        degraded: false,
        services: asJson(registry.services()),
      })
      registry.freeze()
      expect((await send('GET /v1/services')).json).toMatchObject({ degraded: true })
    })
  })

  test('filters by the id or the name of a node', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, b] = (await cluster(2, { net, flush: 'eager' })) as [SimNode, SimNode]
      const send = senderTo(httpHandler(a.registry, { allowAnyone: true, clock: a.clock }))
      a.registry.register({ name: 'S', version: '1.0.0' })
      b.registry.register({ name: 'S', version: '2.0.0' })
      await net.run(3_000)
      expect(versionsIn(await send('GET /v1/services'), 'services')).toEqual(['2.0.0', '1.0.0'])
      expect(versionsIn(await send('GET /v1/services?node=b'), 'services')).toEqual(['2.0.0'])
      expect(versionsIn(await send(`GET /v1/services?node=${a.id}`), 'services')).toEqual(['1.0.0'])
      expect(versionsIn(await send('GET /v1/services?node=nobody'), 'services')).toEqual([])
    })
  })

  test.each([
    ['', ['3.0.0', '1.2.0', '1.1.0']],
    ['?version=1.0.0', ['1.2.0', '1.1.0']],
    ['?version=~>+1.1.0', ['1.1.0']],
    ['?version=%3E%3D%201.2.0', ['3.0.0', '1.2.0']],
    ['?zone=north', ['1.2.0']],
    ['?zone=nowhere', []],
    ['?state=starting', ['2.0.0']],
    ['?state=any', ['4.0.0-rc.1', '3.0.0', '2.0.0', '1.2.0', '1.1.0']],
    ['?state=any&prerelease=exclude', ['3.0.0', '2.0.0', '1.2.0', '1.1.0']],
    ['?function=get/1', ['1.1.0']],
    ['?function=get%2F1', ['1.1.0']],
    ['?capability=write', ['1.2.0']],
    ['?node=a&capability=write', ['1.2.0']],
    ['?node=b', []],
  ])('returns the instances of one service: %s', async (search, versions) => {
    await withHandler(async ({ send, registry }) => {
      registry.register({ name: 'S', version: '1.1.0', functions: { 'get/1': {} } })
      registry.register({ name: 'S', version: '1.2.0', zone: 'north', capabilities: { write: 'ready' } })
      registry.register({ name: 'S', version: '2.0.0', state: 'starting' })
      registry.register({ name: 'S', version: '3.0.0', capabilities: { write: 'broken' } })
      registry.register({ name: 'S', version: '4.0.0-rc.1', state: 'draining' })
      const reply = await send(`GET /v1/services/S${search}`)
      expect(reply.json).toMatchObject({ service: 'S', degraded: false })
      expect(versionsIn(reply, 'instances')).toEqual(versions)
    })
  })

  test('returns an empty list for an unknown service, not an error', async () => {
    await withHandler(async ({ send }) => {
      const { status, json } = await send('GET /v1/services/Nobody')
      expect([status, json]).toEqual([200, { service: 'Nobody', degraded: false, instances: [] }])
    })
  })
})

describe('lookup', () => {
  test('returns the result of the registry and spreads the load', async () => {
    await withHandler(async ({ send, registry }) => {
      registry.register({ name: 'S', version: '2.0.0' })
      registry.register({ name: 'S', version: '2.0.0' })
      const replies = [
        await send('GET /v1/lookup/S?version=2.0.0'),
        await send('GET /v1/lookup/S?version=2.0.0'),
      ]
      const ids = replies.map(({ json }) => (json as { service: { id: string } }).service.id)
      expect(new Set(ids)).toEqual(new Set(registry.services().map(({ id }) => id)))
      expect(replies[0]?.json).toEqual({
        ok: true,
        stale: false,
        degraded: false,
        service: asJson(registry.services().find(({ id }) => id === ids[0])),
      })
    })
  })

  test.each([
    ['/v1/lookup/Nobody', 'noservice'],
    ['/v1/lookup/S?version=9.0.0', 'noversion'],
    ['/v1/lookup/S?function=put/2', 'nofunction'],
    ['/v1/lookup/S?state=unready', 'noinstance'],
    ['/v1/lookup/S?node=b', 'noinstance'],
  ])('returns a problem with the reason when no instance matches: %s', async (target, code) => {
    await withHandler(async ({ send, registry }) => {
      registry.register({ name: 'S', version: '1.0.0' })
      const { status, json } = await send(`GET ${target}`)
      expect(status).toBe(404)
      expect(json).toMatchObject({ code, degraded: false, title: 'Not Found' })
      registry.freeze()
      expect((await send(`GET ${target}`)).json).toMatchObject({ code, degraded: true })
    })
  })

  test('accepts every lookup option', async () => {
    await withHandler(async ({ send, registry }) => {
      const { id } = registry.register({ name: 'S', version: '1.0.0', zone: 'north' }).instance
      registry.register({ name: 'S', version: '1.0.0', zone: 'south', weight: 5 })
      const options =
        'zone=north&minZoneInstances=1&balance=hash&key=k&stale=keep-last&maxStaleMs=5000&state=ready&node=a&prerelease=include'
      const reply = await send(`GET /v1/lookup/S?version=1.0.0&${options}`)
      expect(reply.json).toMatchObject({ ok: true, service: { id } })
      const many = await send(`GET /v1/explain/S?zone=north&minZoneInstances=2`)
      expect(many.json).toMatchObject({ explanations: [{ returned: true }, { returned: true }] })
    })
  })

  test('can return a stale instance', async () => {
    await withHandler(async ({ send, registry }) => {
      const registration = registry.register({ name: 'S', version: '1.0.0' })
      await send('GET /v1/lookup/S?stale=keep-last&maxStaleMs=1000')
      registration.update({ state: 'unready' })
      const reply = await send('GET /v1/lookup/S?stale=keep-last&maxStaleMs=1000')
      expect(reply.json).toMatchObject({ ok: true, stale: true })
    })
  })
})

test('explain returns the result of the registry', async () => {
  await withHandler(async ({ send, registry }) => {
    registry.register({ name: 'S', version: '1.0.0' })
    registry.register({ name: 'S', version: '2.0.0', state: 'unready' })
    const { json } = await send('GET /v1/explain/S?version=1.0.0')
    expect(json).toEqual({ service: 'S', explanations: asJson(registry.explain('S', '1.0.0')) })
    const { explanations } = (await send('GET /v1/explain/S?version=1.0.0&reason=version')).json as {
      explanations: unknown[]
    }
    expect(explanations).toMatchObject([{ reason: 'version' }])
    expect((await send('GET /v1/explain/Nobody')).json).toEqual({ service: 'Nobody', explanations: [] })
  })
})

test('nodes and diagnostics return the data of the registry, including nodes that are down', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const [a, b, c] = (await cluster(3, { net })) as [SimNode, SimNode, SimNode]
    const send = senderTo(httpHandler(a.registry, { allowAnyone: true, clock: a.clock }))
    b.crash()
    c.stall(8_000)
    await net.run(7_000)
    const { json } = await send('GET /v1/nodes')
    expect(json).toEqual({ nodes: asJson(a.registry.nodes()) })
    const { nodes } = json as { nodes: object[] }
    expect(nodes).toMatchObject([{ self: true }, { suspicion: 'unanswered' }, { reason: 'refused' }])
    expect((await send('GET /v1/diagnostics')).json).toEqual(asJson(a.registry.diagnostics()))
  })
})

describe('hostile names', () => {
  test.each([
    '__proto__',
    'constructor',
    'toString',
    '<script>alert(1)</script>',
    'a/b',
    '%2F',
    '%',
    'a?b=c&d#e',
    'plus + plus',
    '🦊 \u202e',
    'x'.repeat(256),
  ])('%s is harmless in paths and queries', async (name) => {
    await withHandler(async ({ send, registry }) => {
      const encoded = encodeURIComponent(name)
      expect((await send(`GET /v1/lookup/${encoded}`)).json).toMatchObject({ code: 'noservice' })
      const registration = registry.register({
        name,
        version: '1.0.0',
        zone: name,
        capabilities: { [name]: 'ready' },
      })
      const search = `zone=${encoded}&capability=${encoded}`
      for (const target of [`lookup/${encoded}?${search}&node=a`, `lookup/${encoded}?${search}`]) {
        expect((await send(`GET /v1/${target}`)).json).toMatchObject({
          service: { id: registration.instance.id, name },
        })
      }
      const listed = await send(`GET /v1/services/${encoded}?${search}`)
      expect(listed.json).toMatchObject({ service: name, instances: [{ name, zone: name }] })
      expect((await send(`GET /v1/explain/${encoded}`)).json).toMatchObject({ service: name })
      expect((await send(`GET /v1/services?node=${encoded}`)).json).toMatchObject({ services: [] })
    })
  })

  test('a name is decoded only once', async () => {
    await withHandler(async ({ send, registry }) => {
      registry.register({ name: '%41', version: '1.0.0' })
      expect((await send('GET /v1/lookup/%2541')).status).toBe(200)
      expect((await send('GET /v1/lookup/%41')).status).toBe(404)
    })
  })
})

describe('an invalid request is rejected with the value and the rule', () => {
  test.each([
    [
      'services?version=1',
      'ROLLCALL_INVALID_ARGUMENT',
      'The query has an unknown parameter "version": must be one of name, node',
    ],
    [
      'nodes?__proto__=1',
      'ROLLCALL_INVALID_ARGUMENT',
      'The query has an unknown parameter "__proto__": this path accepts none',
    ],
    ['services?node=a&node=b', 'ROLLCALL_INVALID_ARGUMENT', 'The query has the parameter node twice'],
    ['services?node=', 'ROLLCALL_INVALID_ARGUMENT', 'The node is "": must not be empty'],
    ['services/S?zone=', 'ROLLCALL_INVALID_ARGUMENT', 'The parameter zone is "": must not be empty'],
    [
      'services/S?balance=first',
      'ROLLCALL_INVALID_ARGUMENT',
      /^The query has an unknown parameter "balance": must be one of version, zone, node,/,
    ],
    ['services/S?node=%zz', 'ROLLCALL_INVALID_ARGUMENT', 'The query is "%zz": must be percent-encoded UTF-8'],
    ['services/S?node=%ED%A0%80', 'ROLLCALL_INVALID_ARGUMENT', /must be percent-encoded UTF-8$/],
    ['lookup/%', 'ROLLCALL_INVALID_ARGUMENT', 'The path is "%": must be percent-encoded UTF-8'],
    ['lookup/%C3%28', 'ROLLCALL_INVALID_ARGUMENT', /must be percent-encoded UTF-8$/],
    ['lookup/%00', 'ROLLCALL_INVALID_ARGUMENT', /without control characters$/],
    [`lookup/${'x'.repeat(257)}`, 'ROLLCALL_INVALID_ARGUMENT', /must be at most 256 bytes long$/],
    ['lookup/S?version=nonsense', 'ROLLCALL_INVALID_REQUIREMENT', /nonsense/],
    [`lookup/S?version=${'1'.repeat(300)}`, 'ROLLCALL_LIMIT_EXCEEDED', /256/],
    ['lookup/S?state=asleep', 'ROLLCALL_INVALID_ARGUMENT', /^The option state is "asleep"/],
    ['lookup/S?function=get', 'ROLLCALL_INVALID_ARGUMENT', /^The option function is "get"/],
    ['lookup/S?key=k', 'ROLLCALL_INVALID_ARGUMENT', /^The option key/],
    ['lookup/S?minZoneInstances=0', 'ROLLCALL_INVALID_ARGUMENT', /^The option minZoneInstances is 0/],
    [
      'lookup/S?minZoneInstances=1e3',
      'ROLLCALL_INVALID_ARGUMENT',
      'The parameter minZoneInstances is "1e3": must be a number',
    ],
    ['lookup/S?stale=keep-last&maxStaleMs=0', 'ROLLCALL_INVALID_ARGUMENT', /^The option maxStaleMs is 0/],
    ['explain/S?reason=none', 'ROLLCALL_INVALID_ARGUMENT', /^The parameter reason is "none"/],
    ['explain/S?stale=never', 'ROLLCALL_INVALID_ARGUMENT', /^The option stale is "never"/],
  ])('%s', async (target, code, detail) => {
    await withHandler(async ({ send }) => {
      const reply = await send(`GET /v1/${target}`)
      expect([reply.status, codeIn(reply)]).toEqual([400, code])
      expect(detailIn(reply)).toMatch(detail)
    })
  })
})
