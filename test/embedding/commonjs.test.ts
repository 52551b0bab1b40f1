import { expect, test } from 'vitest'
import { readPage } from '../docs/pages.ts'
import { stopOneOfTwo } from './load.ts'
import { startMachine } from './machine.ts'
import { recipe } from './recipes.ts'

test('Jest runs its recipe, also after a test with fake timers, and ends', async () => {
  const machine = await startMachine({
    'package.json': '{}',
    'billing.test.js': `${recipe('// billing.test.js')}
      test('fake timers, for longer than the periods of a node', async () => {
        const realTime = new Promise((resolve) => setTimeout(resolve, 3_000))
        jest.useFakeTimers()
        billing.register({ name: 'During', version: '1.0.0' })
        await realTime
        jest.useRealTimers()
      })
      test('the nodes go on', async () => {
        billing.register({ name: 'After', version: '1.0.0' }, { server })
        for (const name of ['During', 'After']) await orders.waitFor(name, '1.0.0', { timeoutMs: 30_000 })
        expect(await (await createFetch(orders)('service://After/')).text()).toBe('paid')
        await expect(createFetch(orders)('service://None/')).rejects.toMatchObject({ code: 'ROLLCALL_CALL_NOSERVICE' })
      })`,
  })
  const report = await machine.run('timeout 120 jest --json --testTimeout 60000 --cacheDirectory cache')
  expect(JSON.parse(report)).toMatchObject({ numPassedTests: 3 })
})

test('the recipe for NestJS compiles as CommonJS, and stops without a lost call', async () => {
  const machine = await startMachine({ 'main.ts': readPage('examples/frameworks/nest.ts').text })
  await machine.run(
    'tsc --module commonjs --target es2022 --strict --skipLibCheck --types node --experimentalDecorators main.ts',
  )
  expect(await stopOneOfTwo(machine, 'ROLLCALL_JOIN=127.0.0.1:7400 node main.js')).toBe('SIGTERM')
})

test('a client of the CommonJS copy calls a handler of the ES module, and the other way round', async () => {
  const machine = await startMachine({
    'copies.mjs': `import { createRequire } from 'node:module'
      const require = createRequire(process.cwd() + '/')
      const cjs = require.resolve('rollcall/package.json').replace('package.json', 'dist/cjs')
      const loaders = [(name) => import(name), (name) => require(name.replace('rollcall', cjs))]
      for (const [ofTest, ofClient] of [loaders, loaders.toReversed()]) {
        const { cluster, serveInMemory, simulate } = await ofTest('rollcall/testing')
        const { createClient } = await ofClient('rollcall/service')
        console.log(simulate === (await ofClient('rollcall/testing')).simulate)
        await simulate({ seed: 1 }, async (net) => {
          const [orders, billing] = await cluster(2, { net })
          const Billing = { name: 'Billing', version: '1.0.0' }
          serveInMemory(billing.registry, Billing, () => new Response('paid'))
          console.log(await net.settle(createClient(orders.registry, Billing)('/').then((answer) => answer.text())))
        })
      }`,
  })
  const printed = await machine.run('timeout 120 node copies.mjs')
  expect(printed.trim().split('\n')).toEqual(['false', 'paid', 'false', 'paid'])
})
