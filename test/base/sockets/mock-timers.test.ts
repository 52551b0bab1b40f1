import { describe, expect, test } from 'vitest'
import { resultOf } from './program.ts'

const MOCKS = {
  all: 'undefined',
  'timers and Date': "{ apis: ['setTimeout', 'setInterval', 'Date'], now: Date.now() }",
  'only setTimeout': "{ apis: ['setTimeout'] }",
}

const LOAD = `const { createRegistry, Monitor } = await import('rollcall')
  const { createClient } = await import('rollcall/service')
  const { MemoryNetwork, memoryTransport } = await import('rollcall/testing')`

const START = `import { mock } from 'node:test'
  const turn = setImmediate
  const settle = () => new Promise((resolve) => turn(resolve))
  const start = () => createRegistry({ transport: memoryTransport(new MemoryNetwork()), logger: false })`

describe.each(['before', 'after'])('loaded %s the timers of node:test are mocked', (order) => {
  test.each(Object.entries(MOCKS))('a node follows the mocks of %s, and then real time', async (_, mocks) => {
    const enable = `mock.timers.enable(${mocks})`
    const result = await resultOf(`${START}
      ${order === 'before' ? `${LOAD}; ${enable}` : `${enable}; ${LOAD}`}
      const registry = await start()
      const lease = Monitor.lease(60_000)
      registry.register({ name: 'Printer', version: '1.0.0' }, { lease: 60_000 })
      let call = 'waits'
      createClient(registry, { name: 'Absent', version: '1.0.0' })('/').catch(({ code }) => (call = code))
      const after = async (ms) => {
        await settle()
        mock.timers.tick(ms)
        await settle()
        return [lease.closed, registry.lookup('Printer').ok, call]
      }
      const seen = [await after(10), await after(3_600_000)]
      mock.timers.reset()
      await registry.close()
      const later = await start()
      seen.push(await later.waitFor('Absent', '1.0.0', { timeoutMs: 20 }).catch(({ code }) => code))
      console.log(JSON.stringify(seen))`)
    expect(result).toEqual([
      [false, true, 'waits'],
      [true, false, 'ROLLCALL_CALL_NOSERVICE'],
      'ROLLCALL_WAIT_TIMEOUT',
    ])
  })
})

test('nodes on sockets go on after the mocks, under which the first one has started', async () => {
  const result = await resultOf(`import { mock } from 'node:test'
    import { createRegistry } from 'rollcall'
    mock.timers.enable({ now: Date.now() })
    const first = await createRegistry()
    mock.timers.tick(3_600_000)
    mock.timers.reset()
    first.register({ name: 'Billing', version: '1.0.0' })
    const second = await createRegistry({ join: first.addresses })
    console.log(JSON.stringify((await second.waitFor('Billing')).name))`)
  expect(result).toBe('Billing')
})
