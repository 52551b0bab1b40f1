import { expect, test } from 'vitest'
import { readPage, snippetsOf } from '../docs/pages.ts'
import { startMachine } from './machine.ts'

test('the recipe for msw passes', async () => {
  const recipe = snippetsOf(readPage('docs/testing.md')).find(({ code }) => code.includes('// pay.test.mjs'))!
  const machine = await startMachine({ 'pay.test.mjs': recipe.code })
  expect(await machine.run('timeout 120 node --test --test-reporter tap')).toMatch(/^# pass 1$/m)
})

test('no call passes msw, whenever its client and its connection were made', async () => {
  const machine = await startMachine({
    'calls.mjs': `import { once } from 'node:events'
      import { createServer } from 'node:http'
      import { http, HttpResponse } from 'msw'
      import { setupServer } from 'msw/node'
      import { createRegistry } from 'rollcall'
      import { createFetch, dispatcher } from 'rollcall/fetch'
      let real = 0
      const server = createServer((_, response) => response.end('real', () => real++))
      await once(server.listen(3000, '127.0.0.1'), 'listening')
      const registry = await createRegistry()
      registry.register({ name: 'Billing', version: '1.0.0' }, { server })
      const seenByMsw = { fetch: (url, init) => fetch(url, init) }
      function clients() {
        const [call, services] = [createFetch(registry, seenByMsw), dispatcher(registry)]
        const [limited, withDomain] = [{ pool: { connections: 1 } }, { domain: 'svc' }].map((options) => createFetch(registry, { ...seenByMsw, ...options }))
        return [
          (path, init) => call('service://Billing' + path, init),
          (path, init) => limited('service://Billing' + path, init),
          (path, init) => withDomain('http://billing.svc' + path, init),
          (path, init) => fetch('http://billing.rollcall' + path, { ...init, dispatcher: services }),
        ]
      }
      async function answers(all, path) {
        const inits = [{}, { method: 'POST' }, { method: 'POST', body: 'a' }, { method: 'PUT', body: 'a' }]
        const calls = all.flatMap((client) => inits.map((init) => client(path, init)))
        const texts = calls.map((call) => call.then((answer) => answer.ok ? answer.text() : 'refused', () => 'refused'))
        return [...new Set(await Promise.all(texts))].join()
      }
      const early = clients()
      const seen = { before: await answers(early, '/pay') }
      const mocks = setupServer(http.all('*/pay', () => HttpResponse.text('mocked')))
      mocks.listen({ onUnhandledFrame: 'error' })
      real = 0
      seen.early = await answers(early, '/pay')
      seen.again = await answers(early, '/pay')
      seen.late = await answers(clients(), '/pay')
      seen.unhandled = await answers(early, '/other')
      seen.real = real
      mocks.close()
      seen.after = await answers(early, '/pay')
      console.log(JSON.stringify(seen))
      process.exit()`,
  })
  expect(JSON.parse(await machine.run('timeout 120 node calls.mjs'))).toEqual({
    before: 'real',
    early: 'mocked',
    again: 'mocked',
    late: 'mocked',
    unhandled: 'refused',
    real: 0,
    after: 'real',
  })
})
