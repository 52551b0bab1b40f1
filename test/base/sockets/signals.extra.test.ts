import { once } from 'node:events'
import { expect, test } from 'vitest'
import { createRegistry } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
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
    await stopOn(['SIGTERM'], () => first.done.then(() => sleep(200)))
    raise()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained', 'drained'] })
})

test('the code after the shutdown runs up to its next real wait', async () => {
  const result = await run(`
    const { done } = await stopOn(['SIGTERM'])
    raise()
    try { await done } finally { await Promise.all([null]); console.log('cleaned up') }
    await sleep(60000)`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained', 'cleaned up'] })
})

test.each([
  [
    'is awaited, also if the signal comes twice',
    `raise(); await sleep(300); console.log(registry.closed)`,
    'true',
  ],
  ['may fail', `throw new Error('no pool')`, expect.stringContaining('after of shutdown failed: no pool')],
])('the option after %s', async (_, work, line) => {
  const result = await run(`
    const registry = await createRegistry({ logger: { debug() {}, info() {}, warn: console.log, error() {} } })
    registry.shutdown({ signals: ['SIGTERM'], after: async () => { ${work} } })
    raise()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: [line] })
})

/** A host whose two servers have had a call. Only the first is registered. `onSignal` is the handler of the host. */
const host = (onSignal: string, options = '') => `
  import { createServer } from 'node:http'
  process.removeAllListeners('warning').on('warning', ({ code, message }) => console.log(code, message))
  const [server, other] = [0, 1].map(() => createServer((request, response) => response.end()).listen())
  const registry = await createRegistry({ ${options} })
  const address = '127.0.0.1:' + server.address().port
  await registry.register({ name: 'Orders', version: '1.0.0', address }).announced()
  process.on('SIGTERM', () => { ${onSignal} })
  const done = registry.shutdown({ signals: ['SIGTERM'], settleMs: 400, graceMs: 500 })
  for (const each of [server, other]) await fetch('http://127.0.0.1:' + each.address().port)
  raise()
  await done
  process.exit()`

test.each([
  ['closes the server', 'server.close()', [/^ROLLCALL_DRAIN_CUT_SHORT .* port \d+ closed .* SIGTERM/]],
  ['exits', 'process.exit()', [/^ROLLCALL_DRAIN_CUT_SHORT .* exits .* SIGTERM/]],
  ['does both', 'server.close(); setTimeout(process.exit, 300)', [/^ROLLCALL_DRAIN_CUT_SHORT /]],
  ['closes another server', 'other.close()', []],
])('a handler that %s gets one warning if that cuts the drain short', async (_, onSignal, warnings) => {
  const { lines } = await run(host(onSignal))
  expect(lines).toEqual(warnings.map((warning) => expect.stringMatching(warning) as string))
})

test('an exit during the drain is not blamed on a handler if there is none', async () => {
  const result = await run(`
    process.on('warning', ({ code }) => console.log(code))
    const { registry } = await stopOn(['SIGTERM'], () => process.exit(7))
    registry.register({ name: 'Orders', version: '1.0.0', address: '127.0.0.1:1' })
    raise()`)
  expect(result).toEqual({ end: 7, lines: [] })
})

test('the drain leaves in the turn of the signal', async () => {
  await using caller = await createRegistry({ cluster: CLUSTER })
  const changed = once(caller, 'service_changed')
  await run(host('setImmediate(process.exit)', `cluster: '${CLUSTER}', join: '${caller.addresses[0]}'`))
  expect(await changed).toMatchObject([{ instance: { state: 'draining' } }])
})

const SIGNAL_EXIT = {
  4: `(await import('signal-exit')).onExit(() => console.log('hook'));`,
  3: `(await import('signal-exit3')).default(() => console.log('hook'));`,
}

test.each([3, 4] as const)('beside signal-exit %s, its hook runs after the drain', async (version) => {
  const result = await run(`;${SIGNAL_EXIT[version]} await stopOn(['SIGTERM']); raise()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained', 'hook'] })
})

test.each([
  ['both versions', SIGNAL_EXIT[3] + SIGNAL_EXIT[4], 'SIGTERM', ['hook', 'hook']],
  [
    'a hook that takes over',
    `(await import('signal-exit')).onExit(() => Boolean(setTimeout(() => process.exit(7), 50)));`,
    7,
    [],
  ],
])('with %s of signal-exit, the listeners of exit run last', async (_, setUp, end, hooks) => {
  const result = await run(`;${setUp}
    process.on('exit', () => console.log('exit'))
    await stopOn(['SIGTERM'], () => clearInterval(pool))
    raise()`)
  expect(result).toEqual({ end, lines: ['drained', ...hooks, 'exit'] })
})

test('a hook of signal-exit that takes over can raise the signal later', async () => {
  const result = await run(`
    ;(await import('signal-exit')).onExit(() => Boolean(setTimeout(raise, 200)))
    await stopOn(['SIGTERM'], () => clearInterval(pool))
    raise()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained'] })
})

test('a listener of exit that exits by itself does not turn a clean stop into a failure', async () => {
  const result = await run(`process.on('exit', () => process.exit()); await stopOn(['SIGTERM']); raise()`)
  expect(result).toEqual({ end: 0, lines: ['drained'] })
})

test('a listener of exit that exits by itself does not turn a cut stop into a success', async () => {
  const result = await run(`
    process.on('exit', () => process.exit())
    await stopOn(['SIGINT'], never, 1e6)
    setInterval(() => raise('SIGINT'), 100)`)
  expect(result).toEqual({ end: 130, lines: [] })
})

test('a handler that was added with once still decides after another signal', async () => {
  const result = await run(`
    process.once('SIGTERM', () => raise('SIGINT'))
    const { done } = await stopOn(['SIGTERM', 'SIGINT'], () => sleep(300))
    raise()
    await done
    await sleep(50)
    process.exit(7)`)
  expect(result).toEqual({ end: 7, lines: ['drained'] })
})

test('a handler still decides beside a registry that waits for another signal', async () => {
  const result = await run(`
    process.on('SIGTERM', () => console.log('handler'))
    await stopOn(['SIGINT'])
    const { done } = await stopOn(['SIGTERM'])
    raise()
    await done
    await sleep(50)
    process.exit(7)`)
  expect(result).toEqual({ end: 7, lines: ['handler', 'drained'] })
})

test('a later call cannot give the stop of a signal more time', async () => {
  const result = await run(`
    const { registry } = await stopOn(['SIGTERM'], () => registry.shutdown({ graceMs: 1e7 }), 300)
    raise()`)
  expect(result.end).toBe('SIGTERM')
})

test('an after that the code after the shutdown adds runs to its end', async () => {
  const result = await run(`
    const { registry, done } = await stopOn(['SIGTERM'])
    raise()
    await done
    for (let tick = 0; tick < 50; tick++) await null
    void registry.shutdown({ after: () => sleep(100).then(() => console.log('after')) })`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['drained', 'after'] })
})

test('a later signal ends a process with two registries and both versions of signal-exit', async () => {
  const result = await run(`;${SIGNAL_EXIT[3]} ${SIGNAL_EXIT[4]}
    await stopOn(['SIGINT'], never, 1e6)
    await stopOn(['SIGINT'], never, 1e6)
    setInterval(() => raise('SIGINT'), 100)`)
  expect(result).toEqual({ end: 'SIGINT', lines: ['hook', 'hook'] })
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
    process.on('SIGINT', () => {})
    const { done } = await stopOn(['SIGINT'], () => sleep(1500))
    setInterval(() => raise('SIGINT'), 100)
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
