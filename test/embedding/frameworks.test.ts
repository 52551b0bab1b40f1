import { beforeAll, expect, test } from 'vitest'
import { readPage } from '../docs/pages.ts'
import { projectWith } from '../install/project.ts'
import { startLoad } from './load.ts'
import { startMachine, type Machine } from './machine.ts'
import { BILLING, recipe, recipeFiles } from './recipes.ts'

const TOOLS = [
  'nuxt@4.8.0 vite@8.4.6 svelte@5.66.0 astro@7.5.8 @astrojs/node@11.2.3',
  '@sveltejs/kit@3.7.1 @sveltejs/adapter-node@6.0.6 @sveltejs/vite-plugin-svelte@7.5.0',
]
const JOIN = 'ROLLCALL_JOIN=127.0.0.1:7400'

let tools: string
beforeAll(async () => {
  tools = await projectWith(TOOLS.join(' '))
}, 600_000)

const newApp = (files: Record<string, string>) =>
  startMachine(
    {
      'package.json': '{ "type": "module", "dependencies": { "rollcall": "*" } }',
      'billing.mjs': BILLING,
      ...files,
    },
    tools,
  )

const filesOf = (host: string, ...names: string[]) =>
  Object.fromEntries(names.map((name) => [name, readPage(`examples/hosts/${host}/${name}`).text]))

const NUXT: Record<string, string> = {
  ...filesOf('nuxt', 'server/plugins/cluster.js', 'server/api/pay.js'),
  'server/utils/cluster.js': recipe('// cluster.js'),
  'nuxt.config.js': 'export default { telemetry: false, devtools: { enabled: false } }',
  'app/app.vue': '<template><p>shop</p></template>',
}

const SVELTEKIT = {
  ...recipeFiles('cluster.js'),
  ...filesOf('sveltekit', 'src/hooks.server.js', 'server.js'),
  'vite.config.js': `import adapter from '@sveltejs/adapter-node'
    import { sveltekit } from '@sveltejs/kit/vite'
    export default { plugins: [sveltekit({ adapter: adapter(), csrf: { trustedOrigins: ['*'] } })] }`,
  'src/app.html': '<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>',
  'src/routes/api/pay/+server.js': `import { cluster } from '../../../../cluster.js'
    export async function POST() {
      const response = await (await cluster()).billing('/invoices/7')
      return new Response(await response.text())
    }`,
}

async function startOthers(machine: Machine) {
  const load = await startLoad(machine, 'POST Orders /api/pay')
  await machine.start('node billing.mjs')
  return load
}

/** `command` follows the manual. `plain` leaves the signal to the host. */
async function expectStops(machine: Machine, command: string, plain: string) {
  const load = await startOthers(machine)
  const first = await machine.start(`${JOIN} ${command}`)
  const second = await machine.start(`${JOIN} PORT=3001 ${plain}`)
  await load.sees(2)
  await machine.run(`kill ${first.pid}`)
  await load.sees(1, 1)
  expect(await first.ended).toBe('SIGTERM')
  await load.expectNoLoss()
  expect(first.log()).not.toContain('ROLLCALL_DRAIN_CUT_SHORT')

  await machine.run(`kill ${second.pid}`)
  await second.ended
  await expect.poll(() => second.log().match(/ROLLCALL_DRAIN_CUT_SHORT/g)).toHaveLength(1)
}

test('the output of Nuxt runs in another folder, and stops without a lost call or with a warning', async () => {
  const machine = await newApp(NUXT)
  await machine.run('nuxt build; mv .output ~')
  const command = /`(NITRO_SHUTDOWN_DISABLED.*?)`/
    .exec(readPage('docs/frameworks.md').text)![1]!
    .replace('.output', '~/.output')
  await expectStops(machine, command, command.replace(/^\S+ /, ''))
})

test('nuxt dev answers after each edit, and keeps one instance', async () => {
  const machine = await newApp(NUXT)
  const load = await startOthers(machine)
  const dev = await machine.start(`${JOIN} nuxt dev --host 127.0.0.1`)
  await expect.poll(load.state).toMatchObject({ ready: 1 })
  for (let edit = 1; edit <= 2; edit++) {
    const route = NUXT['server/api/pay.js'].replace('response.text()', `await response.text() + ${edit}`)
    await machine.write({ 'server/api/pay.js': route })
    await expect.poll(() => machine.run('curl -sS 127.0.0.1:3000/api/pay')).toBe(`paid${edit}`)
  }
  await expect.poll(load.state).toSatisfy(({ ready, gone }) => ready === 1 && gone.length >= 2)
  expect(dev.log()).not.toContain('ROLLCALL_START_FAILED')
})

test('SvelteKit stops without a lost call in a server of its own, and else with a warning', async () => {
  const machine = await newApp(SVELTEKIT)
  await machine.run('vite build')
  await expectStops(machine, 'node server.js', 'node build')
})

test('Astro registers before its first request', async () => {
  const machine = await newApp({
    ...recipeFiles('cluster.js'),
    ...filesOf('astro', 'start.js'),
    'astro.config.js': `import node from '@astrojs/node'
      export default { output: 'server', adapter: node({ mode: 'standalone' }) }`,
    'src/pages/pay.js': `export const GET = () => new Response('paid')`,
  })
  await machine.run('astro build')
  const load = await startLoad(machine, 'GET Orders /pay')
  await machine.start('node billing.mjs')
  await machine.start(`${JOIN} HOST=127.0.0.1 PORT=3000 node start.js`)
  await load.sees(1)
  await load.expectNoLoss()
})
