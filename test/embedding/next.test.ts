import { expect, test } from 'vitest'
import { startLoad } from './load.ts'
import { startMachine, type Machine } from './machine.ts'
import { BILLING, recipe, recipeFiles } from './recipes.ts'

const JOIN = 'ROLLCALL_JOIN=127.0.0.1:7400'

/** Within one page, Next.js merges the calls of `fetch` that look the same. The page has its own copy of the package. */
const VERSIONS = `import { connection } from 'next/server'
import { createFetch } from 'rollcall/fetch'
import { createClient } from 'rollcall/service'
import { cluster, edit } from '../../cluster.js'

export default async function Page() {
  await connection()
  const { registry, billing } = await cluster()
  await registry.waitFor('Billing', '~> 3.0', { timeoutMs: 60_000 })
  const clients = [
    [billing, billing.url],
    [createClient(registry, { name: 'Billing', version: '2.1.0' }), billing.url],
    [createFetch(registry), 'service://Billing'],
  ]
  const calls = clients.flatMap(([call, base, url = base + '/invoices/7']) =>
    [url, new URL(url), new Request(url)].map((input) =>
      Promise.all(['~> 2.0', '~> 3.0', '~> 9.0'].map((requirement) =>
        call(input, { requirement }).then((response) => response.text(), (error) => error.code ?? error.message))).then(String)))
  return <p>{[edit, ...new Set(await Promise.all(calls))].join(' ')}</p>
}`

const edited = (edit: number) => ({ 'cluster.js': `${recipe('// cluster.js')}\nexport const edit = ${edit}` })

const newApp = () =>
  startMachine({
    ...recipeFiles('instrumentation.js', 'app/page.js'),
    ...edited(0),
    // `npm init` of npm 11 gives the outer folder the type `commonjs`, with which Next.js refuses these files.
    'package.json': '{ "private": true }',
    'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>',
    'app/versions/page.js': VERSIONS,
    'billing-2.mjs': BILLING,
    'billing-3.mjs': BILLING.replace('2.1.0', '3.0.0').replace('paid', 'three'),
  })

async function startOthers(machine: Machine, runtime?: string) {
  const load = await startLoad(machine, 'GET Orders /', runtime)
  for (const major of [2, 3]) await machine.start(`node billing-${major}.mjs`)
  return load
}

const expectVersions = (machine: Machine, edit: number) =>
  expect
    .poll(async () => /<p>(.*?)<\/p>/.exec(await machine.run('curl -sS 127.0.0.1:3000/versions'))?.[1])
    .toBe(`${edit} paid,three,ROLLCALL_CALL_NOVERSION`)

test('a built app calls the versions that it asks for, and stops without a lost call', async () => {
  const machine = await newApp()
  await machine.run('next build')
  const load = await startOthers(machine)
  const command = `${JOIN} ${recipe('next start').replace('node_modules', '../node_modules')}`
  const first = await machine.start(command)
  await machine.start(`${command} --port 3001`)
  await load.sees(2)
  await expectVersions(machine, 0)
  await machine.run(`kill ${first.pid}`)
  await load.sees(1, 1)
  expect(await first.ended).toBe('SIGTERM')
  await load.expectNoLoss()
})

test('next dev keeps one node and one instance over edits', async () => {
  const machine = await newApp()
  const load = await startOthers(machine, 'HOLD_CALLS=1 node')
  const dev = await machine.start(`${JOIN} next dev`)
  await expect.poll(dev.log).toContain('Ready')
  // `next dev` compiles a page at its first request. On a busy machine, that takes longer than a call may take.
  await machine.run('curl -sSf 127.0.0.1:3000/{,versions}')
  await load.begin()
  await load.sees(1)
  await load.expectNoLoss()
  for (let edit = 1; edit <= 3; edit++) {
    await machine.write(edited(edit))
    await expectVersions(machine, edit)
  }
  expect(load.state()).toMatchObject({ ready: 1, nodes: 4, gone: [] })
  expect(dev.log()).not.toContain('ROLLCALL_NODES_PILE_UP')
})
