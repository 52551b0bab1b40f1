import { expect, test } from 'vitest'
import { startLoad, stopOneOfTwo } from './load.ts'
import { startMachine } from './machine.ts'
import { BILLING, ORDERS, recipe, recipeFiles, slowed } from './recipes.ts'

/** The file of the manual, with some other settings. */
const ecosystem = (changes: object) => ({
  'ecosystem.config.cjs': `${recipe('// ecosystem.config.cjs')}\nObject.assign(module.exports.apps[0], ${JSON.stringify(changes)})`,
})

test.each([
  ['SIGTERM for the group of npm, as from systemd', 'npm start', 'kill -TERM -$pid'],
  ['Ctrl-C under npm', 'npm start', 'kill -INT -$pid'],
  ['Ctrl-C under node --watch', 'node --watch billing.mjs', 'kill -INT -$pid'],
])('%s loses no call', async (_, command, stop) => {
  const machine = await startMachine({
    'billing.mjs': BILLING,
    'package.json': JSON.stringify({ scripts: { start: 'exec node billing.mjs' } }),
  })
  await stopOneOfTwo(machine, command, stop)
})

test('the process with the id 1 drains and ends, although a timer runs', async () => {
  const machine = await startMachine({ 'billing.mjs': `setInterval(() => {}, 1_000)\n${BILLING}` })
  // `unshare` ignores the signal, and ends as its child does.
  expect(await stopOneOfTwo(machine, 'unshare --pid --fork node billing.mjs', 'kill -TERM -$pid')).toBe(143)
})

test('a service with the auto-instrumentation of OpenTelemetry drains and ends, although a timer runs', async () => {
  const code = BILLING.replace(/^const registry.*/m, recipe('auto-instrumentation'))
  const machine = await startMachine({ 'billing.mjs': `setInterval(() => {}, 1_000)\n${code}` })
  const offline = ['NODE_RESOURCE_DETECTORS', 'TRACES_EXPORTER', 'METRICS_EXPORTER', 'LOGS_EXPORTER']
  const node = 'node --require @opentelemetry/auto-instrumentations-node/register billing.mjs'
  const command = `ROLLCALL_JOIN=127.0.0.1:7400 ${offline.map((name) => `OTEL_${name}=none`).join(' ')} ${node}`
  expect(await stopOneOfTwo(machine, command, 'kill -TERM $pid')).toBe(0)
})

test.each([1, 2])('pm2 reloads %i workers without a lost call', async (workers) => {
  const machine = await startMachine({
    'worker.mjs': slowed(recipe('// worker.mjs')),
    'orders.mjs': ORDERS,
    ...ecosystem({ instances: workers }),
  })
  const load = await startLoad(machine)
  await machine.run(recipe('pm2 start'))
  await load.sees(workers)
  await machine.run(recipe('pm2 reload'))
  await load.sees(workers, workers)
  await load.expectNoLoss()
  expect(await machine.run('node orders.mjs')).toBe('paid')
})

test('a worker that cannot join does not say ready, so pm2 waits until its time limit', async () => {
  const machine = await startMachine({
    ...recipeFiles('worker.mjs'),
    ...ecosystem({ instances: 1, listen_timeout: 12_000 }),
  })
  const load = await startLoad(machine)
  await machine.run(recipe('pm2 start'))
  await load.sees(1)
  const start = performance.now()
  await machine.run('ROLLCALL_CLUSTER=other pm2 reload worker --update-env')
  expect(performance.now() - start).toBeGreaterThan(12_000)
  await expect.poll(() => machine.run('cat ~/.pm2/logs/*')).toContain('compare the option cluster')
  // As the manual warns.
  await expect.poll(load.state).toMatchObject({ ready: 0 })
})

test('a reload of pm2 with a time limit stops at the first worker whose probe fails', async () => {
  const machine = await startMachine({
    ...recipeFiles('worker.mjs'),
    ...ecosystem({ instances: 3, listen_timeout: 12_000 }),
  })
  const load = await startLoad(machine)
  await machine.run(recipe('pm2 start'))
  await load.sees(3)
  await machine.run(`sed -i '/^ *await serve/s/)$/, { health: { readiness: () => false } })/' worker.mjs`)
  await expect(machine.run(recipe('pm2 reload').replace('timeout 50', 'timeout 10'))).rejects.toThrow(
    'pm2 reload',
  )
  await load.sees(2, 1)
  const workers = JSON.parse(await machine.run('pm2 jlist'))
  expect(workers.filter(({ pm2_env }) => pm2_env.restart_time > 0)).toHaveLength(1)
  await load.expectNoLoss()
})

test.each(['cluster', 'fork'])(
  'the message of pm2 drains a worker in the mode %s, which then ends',
  async (mode) => {
    const changes = {
      exec_mode: mode,
      instances: 1,
      shutdown_with_message: true,
      kill_timeout: 600_000,
      env: {},
    }
    const machine = await startMachine({
      'worker.mjs': slowed(recipe('// worker.mjs')),
      'billing.mjs': BILLING,
      ...ecosystem(changes),
    })
    const load = await startLoad(machine)
    await machine.start('node billing.mjs')
    await machine.run(recipe('pm2 start'))
    await load.sees(2)
    await machine.run('timeout 60 pm2 stop worker')
    await load.sees(1, 1)
    await load.expectNoLoss()
  },
)

test('pm2 starts a worker again whose start has failed', async () => {
  const startup = "{ check: () => existsSync('database'), periodMs: 100, fall: 2 }"
  const worker = recipe('// worker.mjs').replace(
    /^( *await serve.*)\)$/m,
    `$1, { health: { startup: ${startup} } })`,
  )
  const machine = await startMachine({
    'worker.mjs': `import { existsSync } from 'node:fs'\n${worker}`,
    ...ecosystem({ instances: 1, listen_timeout: 1_000 }),
  })
  await machine.run(recipe('pm2 start'))
  await expect.poll(() => machine.run('cat ~/.pm2/logs/*')).toContain('did not become ready')
  await machine.write({ database: '' })
  await expect.poll(() => machine.run('curl -s 127.0.0.1:8080/readyz -w "%{http_code}" || true')).toBe('200')
})

test('the recipe for Hono stops without a lost call', async () => {
  const machine = await startMachine(recipeFiles('hono.mjs'))
  expect(await stopOneOfTwo(machine, 'ROLLCALL_JOIN=127.0.0.1:7400 node hono.mjs')).toBe('SIGTERM')
})
