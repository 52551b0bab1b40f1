import { expect, test } from 'vitest'
import { startLoad, stopOneOfTwo } from './load.ts'
import { startMachine } from './machine.ts'
import { BILLING, ORDERS, recipe, recipeFiles, slowed } from './recipes.ts'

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
  })
  const load = await startLoad(machine)
  await machine.run(recipe('pm2 start').replace('--instances 2', `--instances ${workers}`))
  await load.sees(workers)
  await machine.run(recipe('pm2 reload'))
  await load.sees(workers, workers)
  await load.expectNoLoss()
  expect(await machine.run('node orders.mjs')).toBe('paid')
})

test('a worker that cannot join does not say ready, so pm2 waits until its time limit', async () => {
  const machine = await startMachine(recipeFiles('worker.mjs'))
  const load = await startLoad(machine)
  await machine.run(recipe('pm2 start').replace('--instances 2', '--instances 1').replace('60000', '12000'))
  await load.sees(1)
  const start = performance.now()
  await machine.run('ROLLCALL_CLUSTER=other pm2 reload worker --update-env')
  expect(performance.now() - start).toBeGreaterThan(12_000)
  await expect.poll(() => machine.run('cat ~/.pm2/logs/*')).toContain('compare the option cluster')
  // As the manual warns.
  await expect.poll(load.state).toMatchObject({ ready: 0 })
})

test('a reload of pm2 with a time limit stops at the first worker whose probe fails', async () => {
  const machine = await startMachine(recipeFiles('worker.mjs'))
  const load = await startLoad(machine)
  await machine.run(recipe('pm2 start').replace('60000', '12000').replace('--instances 2', '--instances 3'))
  await load.sees(3)
  await machine.run(`sed -i '/^await serve/s/)$/, { health: { readiness: () => false } })/' worker.mjs`)
  await expect(machine.run(recipe('pm2 reload').replace('timeout 50', 'timeout 10'))).rejects.toThrow(
    'pm2 reload',
  )
  await load.sees(2, 1)
  const workers = JSON.parse(await machine.run('pm2 jlist'))
  expect(workers.filter(({ pm2_env }) => pm2_env.restart_time > 0)).toHaveLength(1)
  await load.expectNoLoss()
})
