import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { test, vi, type TestContext } from 'vitest'
import { createFetch } from '../../src/calls/http/index.ts'
import { createRegistry } from '../../src/index.ts'
import { readPage, snippetsOf } from '../docs/pages.ts'
import { projectWithPackage } from '../support/bundled.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { keptLog } from '../support/kept-log.ts'

// More processes that start together would keep the others from answering in time.
vi.setConfig({ maxConcurrency: 3 })

const RECIPE = snippetsOf(readPage('docs/rollouts.md')).find(({ code }) =>
  code.startsWith('// server.mjs'),
)!.code
const APP = `
  const { FAULT: fault, VERSION } = process.env
  export const version = VERSION
  if (fault === 'crash') throw new Error('a setting is missing')
  export function checkDatabase() {
    if (fault === 'probe' || (fault === 'slow' && process.uptime() < 20)) throw new Error('the database refuses')
  }
  export function answer(request, response) {
    if (fault !== 'hang') response.writeHead(Number(fault) || 200).end(version)
  }`
const SECRET = 'the secret of this rollout'
const CALLERS = 4
/** Longer than `announced` waits. */
const STALL_MS = 8_000

/** Three instances of 1.0.0 that follow the manual, under steady calls. */
async function deployment({ onTestFinished, task, expect }: TestContext) {
  const folder = await mkdtemp(join(await projectWithPackage(), 'release-'))
  await writeFile(join(folder, 'server.mjs'), RECIPE)
  await writeFile(join(folder, 'app.mjs'), APP)
  const cluster = `${CLUSTER}-${task.id.split('_').at(-1)}`
  const { logger, warnings } = keptLog()
  const registry = await createRegistry({ cluster, secret: SECRET, logger })
  onTestFinished(() => registry.close())
  const seen = { log: '', answers: [] as string[], failures: 0 }

  function start(version: string, fault = '') {
    const env = {
      ...process.env,
      VERSION: version,
      FAULT: fault,
      // As under pm2, `serve` then sends the message `ready`.
      pm_id: '0',
      // A killed process leaves the socket of its console behind.
      XDG_RUNTIME_DIR: folder,
      ROLLCALL_OBSERVE_MS: '5000',
      ROLLCALL_CLUSTER: cluster,
      ROLLCALL_JOIN: registry.addresses.join(),
      ROLLCALL_SECRET: fault === 'secret' ? 'the secret of another cluster' : SECRET,
    }
    const child = fork(join(folder, 'server.mjs'), { env, silent: true, execArgv: [] })
    onTestFinished(() => void child.kill('SIGKILL'))
    for (const stream of [child.stdout!, child.stderr!])
      stream.on('data', (data) => (seen.log += String(data)))
    const ended = once(child, 'exit').then(() => false)
    return { child, ended, isReady: Promise.race([once(child, 'message').then(() => true), ended]) }
  }

  const old = [1, 2, 3].map(() => start('1.0.0'))
  expect(await Promise.all(old.map(({ isReady }) => isReady)), seen.log).toEqual([true, true, true])
  const call = createFetch(registry)
  async function keepCalling() {
    while (!registry.closed) {
      const answer = await call('service://Billing/')
        .then(async (response) => `${response.status} ${await response.text()}`)
        .catch(String)
      seen.answers.push(answer)
      if (!answer.startsWith('200')) seen.failures++
      await setTimeout(40)
    }
  }
  for (let count = 0; count < CALLERS; count++) void keepCalling()

  /** As a supervisor: stops an old instance whenever a new one is ready. */
  async function replace(count: number, fault: string) {
    for (let done = 0; done < count && (await start('1.0.1', fault).isReady); done++) {
      const { child, ended } = old.pop()!
      child.kill('SIGTERM')
      await ended
    }
  }
  function untilCalls(count: number) {
    return expect
      .poll(() => seen.answers.length, { timeout: 60_000 })
      .toBeGreaterThan(seen.answers.length + count)
  }
  return { registry, warnings, seen, old, replace, untilCalls }
}

test.concurrent.for(['slow', 'quick'])(
  'a good release with a %s start completes, and no call fails',
  async (start, context) => {
    const { seen, old, replace, untilCalls } = await deployment(context)
    await replace(3, start)
    await untilCalls(20)
    context.expect([old.length, ...new Set(seen.answers)]).toEqual([0, '200 1.0.0', '200 1.0.1'])
  },
)

test.concurrent.for([
  ['probe', 'the readiness probe of Billing 1.0.1 fails: the database refuses'],
  ['secret', 'option secret'],
  ['crash', 'a setting is missing'],
] as const)(
  'a release with the fault "%s" stalls, no call fails, and its log has the cause',
  async ([fault, cause], context) => {
    const { seen, old, replace, untilCalls } = await deployment(context)
    const rollout = replace(3, fault)
    await context.expect.poll(() => seen.log).toContain(cause)
    await Promise.race([rollout, setTimeout(STALL_MS)])
    await untilCalls(20)
    context.expect([old.length, ...new Set(seen.answers)]).toEqual([3, '200 1.0.0'])
  },
)

test.concurrent.for(['500', '503', 'hang'])(
  'a release with the fault "%s" stalls, loses few calls, and the caller names it',
  async (fault, context) => {
    const { expect } = context
    const { registry, warnings, seen, old, replace, untilCalls } = await deployment(context)
    void replace(3, fault)
    await expect.poll(() => seen.log).toContain('Billing 1.0.1 holds up the rollout')
    await untilCalls(800)
    expect(old).toHaveLength(3)
    const trials = registry.history('Billing').filter(({ kind }) => kind === 'outlier_ended').length
    // Five errors find an instance out, and the other callers may be waiting for it by then.
    expect(seen.failures).toBeLessThanOrEqual(5 + CALLERS - 1 + trials)
    expect(trials).toBeLessThanOrEqual(7)
    expect(warnings.filter((line) => line.includes('calls to Billing 1.0.1 have all failed'))).toHaveLength(1)
    expect((await registry.examine()).findings.map(({ code }) => code)).toContain('failing-version')
  },
)
