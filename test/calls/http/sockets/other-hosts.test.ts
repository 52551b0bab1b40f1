import { Agent, getGlobalDispatcher, RetryAgent, setGlobalDispatcher, type Dispatcher } from 'undici'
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
  return { registry, agent, noting, wayOf }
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

test('a global wrapper around it sees only the first request twice', async () => {
  const { registry, noting, wayOf } = await setUp()
  setGlobalDispatcher(new RetryAgent(dispatcher(registry)).compose(noting('wrapper')))
  expect(await wayOf()).toEqual(['wrapper', 'wrapper', 'first'])
  expect(await wayOf()).toEqual(['wrapper', 'first'])
})

test.each(['one copy', 'two copies'])(
  'two dispatchers of %s that become global in turn form no loop',
  async (copies) => {
    const { registry, noting, wayOf } = await setUp()
    if (copies === 'two copies') vi.resetModules()
    const copy = await import('../../../../src/calls/http/index.ts')
    const older = dispatcher(registry)
    setGlobalDispatcher(older.compose(noting('older')))
    const newer = copy.dispatcher(registry)
    expect(await wayOf(newer)).toEqual(['older', 'first'])
    setGlobalDispatcher(newer.compose(noting('newer')))
    expect(await wayOf()).toEqual(['newer', 'older', 'first'])
    expect(await wayOf(older)).toEqual(['newer', 'older', 'first'])
  },
)

test('fails with a code if the earlier one leads back to it too', async () => {
  const { registry, wayOf } = await setUp()
  const late: Pick<Dispatcher, 'dispatch'> = { dispatch: (...args) => services.dispatch(...args) }
  setGlobalDispatcher(late as Dispatcher)
  const services = dispatcher(registry)
  await expect(wayOf()).rejects.toMatchObject({ cause: { code: 'ROLLCALL_FETCH_UNSUPPORTED' } })
})
