import { expect, test } from 'vitest'
import { mustSkip } from '../../support/programs.ts'
import { runProgram } from './program.ts'

/** The interval stands for a pool of connections. `stopOn` starts a registry whose drain awaits `work`. */
const program = (body: string) => `
  import { setTimeout as sleep } from 'node:timers/promises'
  import { createRegistry } from 'rollcall'
  const pool = setInterval(() => {}, 1000)
  const raise = (signal = 'SIGTERM') => process.kill(process.pid, signal)
  const never = () => new Promise(() => {})
  async function stopOn(signals, work = () => {}, graceMs = 60000) {
    const registry = await createRegistry()
    const until = async () => { await work(); console.log('drained') }
    return { registry, done: registry.shutdown({ signals, settleMs: 0, graceMs, until }) }
  }
  ${body}`

const run = (body: string, before?: string[]) => runProgram(program(body), before)

test.each(['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'])(
  '%s drains, and ends the process',
  async (end) => {
    expect(await run(`await stopOn(['${end}']); raise('${end}')`)).toEqual({ end, lines: ['drained'] })
  },
)

test.each([
  ['a repeat', `raise()`],
  ['another signal', `raise('SIGINT')`],
  [
    'a repeat that waits behind a block',
    `raise(); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1500)`,
  ],
])('%s within a second is the same stop', async (_, repeat) => {
  const result = await run(
    `await stopOn(['SIGTERM', 'SIGINT'], () => { ${repeat}; return sleep(300) }); raise()`,
  )
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained'] })
})

test('two registries both finish their drain', async () => {
  const result = await run(`
    const first = await stopOn(['SIGTERM'])
    await stopOn(['SIGTERM'], () => first.done)
    raise()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained', 'drained'] })
})

const SIGNAL_EXIT = {
  4: `(await import('signal-exit')).onExit(() => console.log('hook'));`,
  3: `(await import('signal-exit3')).default(() => console.log('hook'));`,
}

test.each([3, 4] as const)('beside signal-exit %s, its hook runs after the drain', async (version) => {
  const result = await run(`;${SIGNAL_EXIT[version]} await stopOn(['SIGTERM']); raise()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained', 'hook'] })
})

test('a later signal ends a process with two registries and both versions of signal-exit', async () => {
  const result = await run(`;${SIGNAL_EXIT[3]} ${SIGNAL_EXIT[4]}
    await stopOn(['SIGTERM'], never, 1e6)
    await stopOn(['SIGTERM'], never, 1e6)
    setInterval(raise, 100)`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['hook', 'hook'] })
})

test.each([
  ['on', SIGNAL_EXIT[4], ['handler', 'drained', 'hook']],
  ['once', '', ['handler', 'drained']],
])('a handler that the program adds with %s decides', async (method, beside, lines) => {
  const result = await run(`;${beside}
    process.${method}('SIGTERM', () => console.log('handler'))
    const { done } = await stopOn(['SIGTERM'])
    raise()
    await done
    await sleep(50)
    process.exit(7)`)
  expect(result).toEqual({ end: 7, lines })
})

test('a handler of the program also decides about later signals', async () => {
  const result = await run(`
    process.on('SIGTERM', () => {})
    const { done } = await stopOn(['SIGTERM'], () => sleep(1500))
    setInterval(raise, 100)
    await done
    process.exit(7)`)
  expect(result).toEqual({ end: 7, lines: ['drained'] })
})

test('a handler that raises the signal again lets the drain finish', async () => {
  const result = await run(
    `process.once('SIGTERM', raise); await stopOn(['SIGTERM'], () => sleep(300)); raise()`,
  )
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained'] })
})

test.each([
  ['never ends', `await stopOn(['SIGTERM'], never, 100)`],
  ['throws', `await stopOn(['SIGTERM'], () => { throw new Error('no') })`],
  ['waits for another signal', `await stopOn(['SIGINT'])`],
  ['belongs to a closed registry', `await (await stopOn(['SIGTERM'])).registry.close()`],
])('the signal ends a process whose drain %s', async (_, body) => {
  expect(await run(`${body}; raise()`)).toEqual({ end: 'SIGTERM', lines: [] })
})

test('a process that cannot raise the signal exits with its number, as on Windows', async () => {
  const result = await run(`
    await stopOn(['SIGHUP'])
    raise('SIGHUP')
    process.kill = () => { throw Object.assign(new Error('kill ENOSYS'), { code: 'ENOSYS' }) }`)
  expect(result).toEqual({ end: 129, lines: ['drained'] })
})

const isRoot = process.platform === 'linux' && process.getuid?.() === 0

test.skipIf(mustSkip('PID 1 is skipped', isRoot ? undefined : 'it needs root on Linux')).each([
  ['ends', '', 143],
  ['keeps its own exit code if it ends by itself', 'clearInterval(pool)', 0],
])('PID 1 %s', async (_, after, end) => {
  const body = `const { done } = await stopOn(['SIGTERM']); console.log(process.pid); raise(); await done; ${after}`
  expect(await run(body, ['unshare', '--pid', '--kill-child'])).toEqual({ end, lines: ['1', 'drained'] })
})
