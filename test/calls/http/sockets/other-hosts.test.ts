import { setGlobalProxyFromEnv } from 'node:http'
import undici, {
  Agent,
  getGlobalDispatcher,
  interceptors,
  MockAgent,
  ProxyAgent,
  RetryAgent,
  setGlobalDispatcher,
  type Dispatcher,
} from 'undici'
import { expect, onTestFinished, test, vi } from 'vitest'
import { dispatcher } from '../../../../src/calls/http/index.ts'
import { addServer, localRegistry, says } from '../servers.ts'

/** `passed` names the dispatchers that each request has passed. The global one is `first`. */
async function setUp() {
  const registry = await localRegistry()
  const { handle } = await addServer(registry, says('ok'))
  const passed: string[] = []
  const noting =
    (name: string): Dispatcher.DispatcherComposeInterceptor =>
    (dispatch) =>
    (options, handler) => {
      passed.push(name)
      // As the interceptors for DNS and for a cache do, it goes on later, with a copy.
      setImmediate(() => dispatch({ ...options }, handler))
      return true
    }
  const [before, agent] = [getGlobalDispatcher(), new Agent()]
  onTestFinished(() => {
    setGlobalDispatcher(before)
    return agent.destroy()
  })
  setGlobalDispatcher(agent.compose(noting('first')))
  const wayOf = async (through?: Dispatcher) => {
    const response = await fetch(`http://${handle.instance.address}`, { dispatcher: through } as never)
    expect(await response.text()).toBe('ok')
    return passed.splice(0)
  }
  return { registry, agent, noting, wayOf, origin: `http://${handle.instance.address}` }
}

const refusal = (cure: string) => ({
  cause: { code: 'ROLLCALL_FETCH_UNSUPPORTED', message: expect.stringContaining(cure) as string },
})

function setProxyVariable(value?: string) {
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const name of ['http_proxy', 'HTTP_PROXY', 'https_proxy']) vi.stubEnv(name, undefined)
  vi.stubEnv('HTTPS_PROXY', value)
}

test('another host gets the global dispatcher of that moment, which stays open', async () => {
  const { registry, agent, noting, wayOf } = await setUp()
  const services = dispatcher(registry)
  expect(await wayOf(services)).toEqual(['first'])
  setGlobalDispatcher(agent.compose(noting('second')))
  expect(await wayOf(services.with({ key: 'a' }))).toEqual(['second'])
  await services.destroy()
  expect(await wayOf()).toEqual(['second'])
})

test('as the global one, also through with and compose, it uses the earlier one', async () => {
  const { registry, noting, wayOf } = await setUp()
  const services = dispatcher(registry)
  setGlobalDispatcher(services)
  expect(await wayOf()).toEqual(['first'])
  setGlobalDispatcher(services.with({ key: 'a' }).compose(noting('inner')).compose(noting('outer')))
  expect(await wayOf()).toEqual(['outer', 'inner', 'first'])
  expect(await wayOf(services)).toEqual(['first'])
})

test.each<[string, (inner: Dispatcher) => Dispatcher]>([
  ['a RetryAgent', (inner) => new RetryAgent(inner)],
  ['a RetryAgent that merges requests', (inner) => new RetryAgent(inner.compose(interceptors.deduplicate()))],
  [
    'a wrapper that drops options',
    (inner) =>
      ({
        dispatch: ({ origin, path, method }, handler) => inner.dispatch({ origin, path, method }, handler),
      }) as Dispatcher,
  ],
])('a request passes %s around it once', async (_, wrap) => {
  const { registry, noting, wayOf } = await setUp()
  const services = dispatcher(registry)
  setGlobalDispatcher(wrap(services.compose(noting('wrapper'))))
  expect(await wayOf()).toEqual(['wrapper', 'first'])
  expect(await wayOf(services)).toEqual(['first'])
})

test('a wrapper that was global before it gets the request, also once it is replaced', async () => {
  const { registry, agent, noting, wayOf } = await setUp()
  setGlobalDispatcher(new RetryAgent(agent.compose(noting('wrapper'))))
  const services = dispatcher(registry)
  expect(await wayOf(services)).toEqual(['wrapper'])
  setGlobalDispatcher(services)
  expect(await wayOf()).toEqual(['wrapper'])
})

test('a mock, or a proxy of Node, that is set later gets the request', async () => {
  const { registry, origin } = await setUp()
  const init = { dispatcher: dispatcher(registry) } as never
  const mock = new MockAgent()
  mock.get(origin).intercept({ path: '/' }).reply(200, 'mock')
  setGlobalDispatcher(mock)
  expect(await (await fetch(origin, init)).text()).toBe('mock')

  const { handle } = await addServer(registry, says('proxy'))
  onTestFinished(setGlobalProxyFromEnv({ http_proxy: `http://${handle.instance.address}`, no_proxy: 'none' }))
  expect(await (await fetch(origin, init)).text()).toBe('proxy')
})

test.each(['one copy', 'two copies'])(
  'two dispatchers of %s that become global in turn leave the older interceptors out',
  async (copies) => {
    const { registry, noting, wayOf } = await setUp()
    if (copies === 'two copies') vi.resetModules()
    const copy = await import('../../../../src/calls/http/index.ts')
    const older = dispatcher(registry)
    setGlobalDispatcher(older.compose(noting('older')))
    const newer = copy.dispatcher(registry)
    expect(await wayOf(newer)).toEqual(['older', 'first'])
    setGlobalDispatcher(newer.compose(noting('newer')))
    expect(await wayOf()).toEqual(['newer', 'first'])
    expect(await wayOf(older)).toEqual(['newer', 'first'])
  },
)

test('fails with a code if the earlier one leads back to it too', async () => {
  const { registry, wayOf } = await setUp()
  const late: Pick<Dispatcher, 'dispatch'> = { dispatch: (...args) => services.dispatch(...args) }
  setGlobalDispatcher(late as Dispatcher)
  const services = dispatcher(registry)
  await expect(wayOf()).rejects.toMatchObject(refusal('Call dispatcher() first'))
})

test('a RetryAgent around a new one can become global again and again', async () => {
  const { registry, noting, wayOf } = await setUp()
  for (const name of ['a', 'b', 'c']) {
    setGlobalDispatcher(new RetryAgent(dispatcher(registry).compose(noting(name))))
    expect(await wayOf()).toEqual([name, 'first'])
  }
})

test('undici finds the limits of the global one, also once this one is global', async () => {
  const { registry } = await setUp()
  setGlobalDispatcher(new Agent({ webSocket: { maxPayloadSize: 7 }, eventSource: { maxEventSize: 9 } }))
  const services = dispatcher(registry)
  const limits = { webSocketOptions: { maxPayloadSize: 7 }, eventSourceOptions: { maxEventSize: 9 } }
  const read = ({ webSocketOptions, eventSourceOptions }: never) => ({ webSocketOptions, eventSourceOptions })
  expect(read(services as never)).toMatchObject(limits)
  setGlobalDispatcher(new RetryAgent(services))
  expect(read(getGlobalDispatcher() as never)).toMatchObject(limits)
})

test('a mock sees the body of a fetch, and a service gets each kind of body meanwhile', async () => {
  const { registry, origin } = await setUp()
  await addServer(
    registry,
    async (request, response) => {
      const body = new Response(request as never, { headers: request.headers as never })
      // oxlint-disable-next-line typescript/no-deprecated -- the body comes from this test
      response.end(request.url === '/form' ? (await body.formData()).get('a') : await body.text())
    },
    { name: 'Echo' },
  )
  const mock = new MockAgent()
  mock.get(origin).intercept({ path: '/', method: 'POST', body: 'text' }).reply(200, 'matched')
  setGlobalDispatcher(mock)
  const init = { dispatcher: dispatcher(registry), method: 'POST', duplex: 'half' }
  const post = async (url: string, body: unknown) => (await fetch(url, { ...init, body } as never)).text()
  expect(await post(origin, 'text')).toBe('matched')
  for (const body of ['ü', Buffer.from('ü'), new Blob(['ü']), new Blob(['ü']).stream()])
    expect(await post('http://echo.rollcall/', body)).toBe('ü')
  const form = new FormData()
  form.set('a', 'ü')
  expect(await post('http://echo.rollcall/form', form)).toBe('ü')
  const ofUndici = { ...init, body: new undici.FormData(), headers: { 'accept-language': 'de' } }
  ofUndici.body.set('a', 'ü')
  expect(await (await undici.fetch('http://echo.rollcall/form', ofUndici as never)).text()).toBe('ü')
  expect(await (await undici.request('http://echo.rollcall/form', ofUndici)).body.text()).toBe('ü')
})

test('sends nothing through a replaced wrapper around an older one, and names the cure', async () => {
  const { registry, noting, wayOf } = await setUp()
  const original = getGlobalDispatcher()
  const install = (name: string) => {
    const inner = dispatcher(registry).compose(noting(name))
    setGlobalDispatcher({ dispatch: (options, handler) => inner.dispatch(options, handler) } as Dispatcher)
  }
  install('older')
  install('newer')
  await expect(wayOf()).rejects.toMatchObject(refusal('Restore the original'))
  setGlobalDispatcher(original)
  install('cured')
  expect((await wayOf()).slice(2)).toEqual(['cured', 'first'])
})

test.each(['close', 'destroy'] as const)('other hosts work after %s of the replaced Agent', async (end) => {
  const { registry, agent, wayOf } = await setUp()
  setProxyVariable()
  setGlobalDispatcher(agent)
  setGlobalDispatcher(dispatcher(registry))
  await agent[end]()
  expect(await wayOf()).toEqual([])
})

test.each<[string, (origin: string) => Dispatcher, string?]>([
  ['a ProxyAgent', (origin) => new ProxyAgent(origin)],
  ['an Agent with interceptors', () => new Agent().compose(interceptors.retry())],
  ['an Agent, and the environment names a proxy', () => new Agent(), 'http://127.0.0.1:1'],
])('does not connect directly if the closed one is %s', async (_, create, variable) => {
  const { registry, wayOf, origin } = await setUp()
  setProxyVariable(variable)
  const earlier = create(origin)
  setGlobalDispatcher(earlier)
  setGlobalDispatcher(dispatcher(registry))
  await earlier.close()
  await expect(wayOf()).rejects.toMatchObject(refusal('Keep it open'))
})
