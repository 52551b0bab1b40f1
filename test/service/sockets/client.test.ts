import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { CALL_CHANNELS } from '../../../src/calls/http/index.ts'
import { createClient } from '../../../src/service/index.ts'
import {
  addServer,
  echoes,
  localRegistry,
  LONG_MS,
  redirects,
  REFUSING,
  registerWeb,
  resets,
  says,
} from '../../calls/http/servers.ts'

const WEB = { name: 'Web', version: '1.0.0', timeoutMs: LONG_MS }

async function setUp(spec = {}, options = {}) {
  const registry = await localRegistry()
  const web = createClient(registry, { ...WEB, ...spec }, options)
  return { registry, web, text: async (...args) => (await web(...args)).text() }
}

/** Resolves when so many more events of calls are published. */
function published(name: keyof typeof CALL_CHANNELS, count = 1) {
  return new Promise<void>((resolve) => {
    const listener = () => {
      if (--count === 0) setImmediate(resolve)
    }
    subscribe(CALL_CHANNELS[name], listener)
    onTestFinished(() => void unsubscribe(CALL_CHANNELS[name], listener))
  })
}

function formWith(name: string, value: string) {
  const form = new FormData()
  form.set(name, value)
  return form
}

describe('the target', () => {
  test('is a path, or a URL or a Request below url', async () => {
    const { registry, web, text } = await setUp()
    await addServer(registry, echoes)
    expect(web.url).toBe('http://web.rollcall')
    expect(await text('/a?b=1')).toBe('GET /a?b=1')
    expect(await text('//other.example/a')).toBe('GET //other.example/a')
    expect(await text(web.url)).toBe('GET /')
    expect(await text(new URL('/a?b=1', web.url))).toBe('GET /a?b=1')
    const request = () => new Request(`${web.url}/a`, { method: 'POST', body: 'one' })
    expect(await text(request())).toBe('POST /a one')
    expect(await text(request(), { method: 'PUT' })).toBe('PUT /a one')
  })

  test.each([
    'a',
    '',
    'service://Other/',
    'http://web.rollcall.example/',
    'http://web.rollcall@127.0.0.1:1/',
    'http://web.rollcall:1/',
    undefined,
  ])('is not %s', async (input) => {
    const { web } = await setUp()
    await expect(web(input)).rejects.toMatchObject({
      code: 'ROLLCALL_INVALID_ARGUMENT',
      message: expect.stringContaining('below http://web.rollcall'),
    })
  })

  test('may be the URL of a service whose name is no host name', async () => {
    const { registry, web, text } = await setUp({ name: 'Web Shop' })
    await addServer(registry, echoes, { name: 'Web Shop' })
    expect(await text(`${web.url}/a`)).toBe('GET /a')
  })

  test('of a redirect must be the service', async () => {
    const { registry, web, text } = await setUp()
    await addServer(registry, redirects)
    const other = await addServer(registry, echoes, { name: 'Other' })
    expect(await text('/?to=http://SELF/b')).toBe('GET /b')
    const away = `/?to=http://${other.handle.instance.address}/`
    await expect(web(away)).rejects.toMatchObject({
      code: 'ROLLCALL_CALL_FAILED',
      message: expect.stringContaining('was redirected to "http://127.0.0.1'),
    })
    expect((await web(away, { redirect: 'manual' })).status).toBe(307)
    expect(other.requests).toEqual([])
  })
})

test('the first calls keep the options that they were given', async () => {
  const registry = await localRegistry()
  await addServer(registry, (request, response) => response.end(request.headers['x-id']))
  const web = createClient(registry, WEB)
  const init = { headers: { 'x-id': 'a' } }
  const first = web('/', init)
  init.headers['x-id'] = 'b'
  expect(await (await first).text()).toBe('a')
})

test.each([
  ['a Buffer', () => Buffer.from('first'), (body) => body.fill('x')],
  [
    'an ArrayBuffer',
    () => new TextEncoder().encode('first').buffer,
    (body) => new Uint8Array(body).fill(120),
  ],
  ['URLSearchParams', () => new URLSearchParams('a=first'), (body) => body.set('a', 'x')],
  ['FormData', () => formWith('a', 'first'), (body) => body.set('a', 'x')],
])('the first calls keep %s as it was given', async (_, make, change) => {
  const [registry, body] = [await localRegistry(), make()]
  await addServer(registry, echoes)
  const first = createClient(registry, WEB)('/', { method: 'POST', body })
  change(body)
  expect(await (await first).text()).toContain('first')
})

test('the option fetch sends the calls', async () => {
  const { text } = await setUp(
    {},
    { fetch: (url) => Promise.resolve(new Response(url)), maxWaiting: Infinity },
  )
  expect(await text('/a')).toBe('http://web.rollcall/a')
})

test('the version of the definition is the requirement, unless an option gives one', async () => {
  const { registry, text } = await setUp({ version: '2.1.0' })
  for (const version of ['2.0.0', '3.0.0']) await addServer(registry, says(version), { version })
  expect(await text('/')).toBe('2.0.0')
  expect(await text('/', { requirement: '3.0.0' })).toBe('3.0.0')
  expect(await (await createClient(registry, WEB, { requirement: '*' })('/')).text()).toBe('3.0.0')
})

test('a declared function goes only to the instances that have it', async () => {
  const functions = { 'refund/1': {} }
  const { registry, text } = await setUp({ functions })
  await addServer(registry, says('old'), { functions: { 'pay/0': {} } })
  await addServer(registry, says('new'), { functions })
  const answers = async (call) => new Set([await call(), await call(), await call(), await call()])
  expect(await answers(() => text('/refund/7?x=1'))).toEqual(new Set(['new']))
  expect(await answers(() => text('/refund'))).toEqual(new Set(['old', 'new']))
  expect(await answers(() => text('/refund/7', { function: 'pay/0' }))).toEqual(new Set(['old']))
  const any = createClient(registry, { ...WEB, functions }, { matchFunction: false })
  expect(await answers(async () => (await any('/refund/7')).text())).toEqual(new Set(['old', 'new']))
})

describe('a call waits', () => {
  test.each([
    ['GET', () => undefined, 'GET /'],
    ['POST', () => 'text', 'POST / text'],
    ['POST', () => new Blob(['stream']).stream(), 'POST / stream'],
  ])('for the first instance, with %s and the body %s', async (method, body, answer) => {
    const { registry, text } = await setUp()
    const started = published('start')
    const call = text('/', { method, body: body(), duplex: 'half' })
    await started
    await addServer(registry, says('other version'), { version: '2.0.0' })
    const { handle } = await addServer(registry, echoes, { state: 'starting' })
    handle.update({ state: 'ready' })
    expect(await call).toBe(answer)
  })

  test.each([0, 2])(
    'for another instance if the only one refuses connections, after %i retries',
    async (limit) => {
      const { registry, text } = await setUp()
      registerWeb(registry, { address: REFUSING, retry: { limit, afterMs: 0 } })
      const tried = published('attempt', limit + 1)
      const call = text('/', { method: 'POST', body: new Blob(['stream']).stream(), duplex: 'half' })
      await tried
      await addServer(registry, echoes)
      expect(await call).toBe('POST / stream')
    },
  )

  test('until the server of its only instance listens again', async () => {
    const { registry, text } = await setUp()
    const { server } = await addServer(registry, echoes)
    const { port } = server.address()
    server.close()
    const [start, tried] = [performance.now(), published('attempt', 2)]
    const call = text('/', { method: 'POST' })
    await tried
    expect(performance.now() - start).toBeGreaterThanOrEqual(199)
    server.listen(port, '127.0.0.1')
    expect(await call).toBe('POST /')
  })

  test('until a freeze ends', async () => {
    const { registry, text } = await setUp()
    await addServer(registry, says('back'))
    registry.freeze()
    const started = published('start')
    const call = text('/', { requirement: '2.0.0' })
    await started
    await addServer(registry, says('two'), { version: '2.0.0' })
    registry.unfreeze()
    expect(await call).toBe('two')
  })

  test('not after a request that was sent', async () => {
    const { registry, web } = await setUp()
    await addServer(registry, resets)
    await expect(web('/', { method: 'POST' })).rejects.toMatchObject({ code: 'ROLLCALL_CALL_FAILED' })
  })

  test.each([
    ['the definition', { timeoutMs: 50, retry: { limit: 2, afterMs: 25 } }, {}],
    ['its function', { functions: { 'pay/0': { timeoutMs: 200 } } }, {}],
    ['timeoutMs', {}, { timeoutMs: 200 }],
    ['deadlineMs', { timeoutMs: 1 }, { deadlineMs: 200 }],
  ])('as long as %s says, and then names the cause', async (_, spec, init) => {
    const { registry, web } = await setUp(spec)
    registerWeb(registry, { version: '3.0.0' })
    const start = performance.now()
    await expect(web('/pay', init)).rejects.toMatchObject({
      code: 'ROLLCALL_CALL_NOVERSION',
      message: expect.stringMatching(/do not match: 3\.0\.0$/),
    })
    expect(performance.now() - start).toBeGreaterThanOrEqual(199)
  })

  test('as long as the instance says that it could not reach', async () => {
    const { registry, web } = await setUp()
    registerWeb(registry, { address: REFUSING, timeoutMs: 300 })
    const [selector, ends] = [registry.internals.lookups.selectorOfCalls('Web', '1.0.0'), []]
    const pickOf = selector.pickOf.bind(selector)
    vi.spyOn(selector, 'pickOf').mockImplementation((...args) => {
      const pick = pickOf(...args)
      ends.push([vi.spyOn(pick, 'release'), vi.spyOn(pick, 'report')])
      return pick
    })
    await expect(web('/')).rejects.toMatchObject({
      code: 'ROLLCALL_CALL_FAILED',
      message: expect.stringContaining('found no other instance'),
      attempts: [{ why: 'unreachable' }],
    })
    // A choice that stayed open would count as a call in flight for ever.
    expect(ends).toHaveLength(1)
    expect(ends.filter((spies) => spies.every(({ mock }) => mock.calls.length === 0))).toEqual([])
  })

  test('and then has the whole time that the instance declares', async () => {
    const { registry, text } = await setUp({ timeoutMs: 1_000 })
    const { handle } = await addServer(
      registry,
      (_, response) => setTimeout(() => response.end('late'), 1_100),
      { state: 'starting' },
    )
    const started = published('start')
    const call = text('/')
    await started
    handle.update({ state: 'ready' })
    expect(await call).toBe('late')
  })

  test('unless too many do, and an abort makes room', async () => {
    const { registry, web, text } = await setUp({}, { maxWaiting: 1 })
    const abort = new AbortController()
    let started = published('start')
    const first = web('/', { signal: abort.signal })
    await started
    await expect(web('/')).rejects.toMatchObject({
      code: 'ROLLCALL_CALL_NOSERVICE',
      message: expect.stringContaining('maxWaiting'),
    })
    abort.abort()
    await expect(first).rejects.toMatchObject({ name: 'AbortError' })
    started = published('start')
    const next = text('/')
    await started
    const { requests } = await addServer(registry, says('ok'))
    expect(await next).toBe('ok')
    expect(requests).toHaveLength(1)
  })

  test('not with maxWaiting: 0', async () => {
    const { web } = await setUp({}, { maxWaiting: 0 })
    await expect(web('/')).rejects.toThrow(/found no instance(?!.*maxWaiting)/)
  })

  test('until its client closes', async () => {
    const { web } = await setUp()
    const started = published('start')
    const call = web('/').catch((error: unknown) => error)
    await started
    await web.close()
    expect(await call).toMatchObject({
      code: 'ROLLCALL_CALL_NOSERVICE',
      message: expect.stringContaining('client was closed'),
    })
    await expect(web('/')).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
  })

  test('until its registry closes', async () => {
    const { registry, web } = await setUp()
    const started = published('start')
    const call = web('/').catch((error: unknown) => error)
    await started
    await registry.close()
    expect(await call).toMatchObject({ code: 'ROLLCALL_CLOSED' })
  })

  test('and leaves no watch behind', async () => {
    const { registry, web } = await setUp({ timeoutMs: 10 })
    await expect(web('/')).rejects.toThrow('found no instance')
    expect(registry.diagnostics().watches.snapshots).toBe(1)
    await expect.poll(() => registry.diagnostics().watches.readers).toBe(0)
  })
})

test.each([
  [{ name: 'Web' }, {}, 'version'],
  [WEB, { domain: 'shop' }, 'no option "domain"'],
  [WEB, { maxWaiting: -1 }, 'maxWaiting is -1'],
  [WEB, { maxWaiting: 1.5 }, 'maxWaiting is 1.5'],
  [WEB, { matchFunction: 'no' }, 'matchFunction is "no"'],
  [WEB, { requirement: '~~' }, '~~'],
  [WEB, { timeoutMs: -1 }, 'timeoutMs is -1'],
])('createClient(%j, %j) throws at once', async (spec, options, message) => {
  const registry = await localRegistry()
  expect(() => createClient(registry, spec, options)).toThrow(message)
})
