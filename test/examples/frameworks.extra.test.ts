import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { createFetch } from '../../src/calls/http/index.ts'
import { createRegistry } from '../../src/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { freePort } from '../support/free-port.ts'
import { Run } from './run.ts'

const CALLERS = 4
const START = { timeout: 150_000 }

/** A node that calls the example without a pause. It sends POSTs, which are never repeated. */
async function startCaller() {
  const registry = await createRegistry({ cluster: CLUSTER })
  const fetch = createFetch(registry)
  const [failures, reasons]: [string[], string[]] = [[], []]
  registry.on('service_down', ({ reason }) => reasons.push(reason))
  let [isCalling, paid] = [true, 0]
  const call = async (): Promise<void> => {
    await registry.waitFor('Billing', '1.0.0', { timeoutMs: START.timeout })
    while (isCalling) {
      const answer = await fetch('service://Billing/pay', { method: 'POST', timeoutMs: 60_000 }).then(
        (response) => response.text(),
        String,
      )
      if (answer === 'paid') paid++
      else failures.push(answer)
      // Leaves CPU time to the processes that start.
      await setTimeout(10)
    }
  }
  const calling = Promise.all(Array.from({ length: CALLERS }, call))
  const stop = async (): Promise<void> => {
    isCalling = false
    await calling
  }
  onTestFinished(() => stop().finally(() => registry.close()))
  return {
    env: { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_JOIN: registry.addresses.join() },
    /** Waits until there are two ready instances after so many have gone, and until they have had calls. */
    async sees(gone: number): Promise<void> {
      await expect
        .poll(() => [reasons.length, registry.lookupAll('Billing').length], START)
        .toEqual([gone, 2])
      const before = paid
      await expect.poll(() => paid).toBeGreaterThan(before + 20)
    },
    async expectNoFailure(): Promise<void> {
      await stop()
      expect({ failures, reasons: new Set(reasons) }).toEqual({ failures: [], reasons: new Set(['drained']) })
    },
  }
}

test.each(['express', 'fastify', 'nest'])('%s restarts under load without a failed call', async (name) => {
  const caller = await startCaller()
  const start = () => new Run(`frameworks/${name}.ts`, [], caller.env)
  const runs = [start(), start()]
  await caller.sees(0)
  for (const [at, run] of runs.entries()) {
    run.signal('SIGTERM')
    expect([0, 'SIGTERM']).toContain(await run.end().then(({ code, signal }) => code ?? signal))
    start()
    await caller.sees(at + 1)
  }
  await caller.expectNoFailure()
})

test.each([
  ['node --watch', ['--watch']],
  ['tsx watch', ['node_modules/tsx/dist/cli.mjs', 'watch']],
])('under %s, Fastify and NestJS finish their open requests after one Ctrl-C', async (_, watcher) => {
  const registry = await createRegistry({ cluster: CLUSTER })
  onTestFinished(() => registry.close())
  const reasons: string[] = []
  registry.on('service_down', ({ reason }) => reasons.push(reason))
  const env = { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_JOIN: registry.addresses.join() }
  const runs = ['fastify', 'nest'].map((name) => new Run(`frameworks/${name}.ts`, [], env, watcher))
  await expect.poll(() => registry.lookupAll('Billing').length, START).toBe(2)
  // Both frameworks answer only when they have the whole body.
  const headers = { 'content-type': 'application/json', expect: '100-continue' }
  const open = registry
    .services()
    .map(({ address }) => request(`http://${address}/pay`, { method: 'POST', headers }))
  const answers = Promise.all(
    open.map((each) => once(each, 'response').then(([body]) => text(body as IncomingMessage), String)),
  )
  await Promise.all(open.map((each) => once(each, 'continue')))
  for (const run of runs) run.signalAll('SIGINT')
  await expect.poll(() => registry.lookupAll('Billing')).toEqual([])
  for (const each of open) each.end('{}')
  expect(await answers).toEqual(['paid', 'paid'])
  await expect.poll(() => reasons).toEqual(['drained', 'drained'])
})

test('the workers of node:cluster restart under load without a failed call', async () => {
  const caller = await startCaller()
  const port = await freePort()
  const run = new Run('frameworks/cluster.ts', [], {
    ...caller.env,
    ROLLCALL_LISTEN: `127.0.0.1:${port}-${port + 7}`,
  })
  await caller.sees(0)
  const workers = run.lines.map((line) => Number(/^worker (\d+)$/.exec(line)![1]))
  for (const [at, pid] of workers.entries()) {
    process.kill(pid, 'SIGTERM')
    await caller.sees(at + 1)
  }
  await caller.expectNoFailure()
  run.signal('SIGTERM')
  expect(await run.end()).toMatchObject({ code: 0 })
})
