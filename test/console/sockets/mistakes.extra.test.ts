import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LoopClock } from '../../../src/console/server/code/time-limit.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../src/testing/memory/transport.ts'
import { createPresence } from '../../../src/presence/index.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { waitFor } from '../../support/wait-for.ts'
import { makeFolder, runLines, startRegistry, terminal } from '../fixtures.ts'
import { startConsoleProcess } from '../processes.ts'

const MAIL = "void registry.register({ name: 'Mail', version: '1.0.0' })"

async function open(options = {}) {
  const logger = { debug() {}, info() {}, warn() {}, error: vi.fn() }
  const registry = await startRegistry({ logger })
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock'), ...options })
  return { registry, logger, path, ...terminal(path) }
}

test.each([
  "registry.on('service_up', (e) => e.a.b)",
  "registry.once('service_up', async (e) => { await 0; e.a.b })",
  "registry.on('service_up', (e) => setTimeout(() => e.a.b))",
  "registry.on('service_up', (e) => { Promise.resolve().then(() => e.a.b) })",
  "registry.on('service_up', registry.freeze.bind(null))",
  "const log = registry.freeze.bind(null); ['service_up'].forEach((name) => registry.on(name, log))",
  "registry.once('service_up', tracker.topics)",
  "registry.waitFor('Mail').then((e) => e.a.b)",
  "registry.watch('Mail').subscribe((e) => e.instances[0]?.a.b)",
  "new Promise((_, reject) => registry.on('service_up', () => reject(new TypeError())))",
])('the error of %s reaches its console, or the log when that has left', async (line) => {
  const server = await startConsoleProcess()
  const [stays, leaves] = [terminal(server.path), terminal(server.path)]
  for (const each of [stays, leaves]) await each.enter(`${line}, 600 * 7\r`, '4200')
  leaves.type('.exit\r')
  await leaves.end
  expect(await runLines(server.path, MAIL)).toBe('')
  await waitFor(() => expect(stays.shown()).toMatch('TypeError:'))
  await waitFor(() => expect(server.errors()).toMatch('has left failed: TypeError'))
  await stays.enter('600 * 7\r', '4200')
})

test.each([
  "registry.on('service_up', wrong)",
  "tracker.prependListener('diff', wrong)",
  'registry.subscribe(wrong)',
  'registry.subscribe(registry.freeze)',
  "registry.on('service_up', tracker.topics)",
  "registry.watch('Mail').subscribe(wrong)",
  "tracker.watch(tracker.topics().find((name) => name.includes('serv'))).subscribe(wrong)",
  'registry.attach({ close: wrong })',
])('%s fails only once after its console has left', async (line) => {
  const { registry, logger, enter, type, end } = await open()
  registry.register({ name: 'Mail', version: '1.0.0' })
  await enter(`const wrong = () => null.x; ${line}; 600 * 7\r`, '4200')
  type('.exit\r')
  await end
  for (const version of ['1.0.0', '2.0.0']) {
    registry.register({ name: 'Mail', version })
    await new Promise(setImmediate)
  }
  await registry.close()
  expect(logger.error.mock.calls).toEqual([[expect.stringContaining('TypeError')]])
})

test.each([
  "await registry.waitFor('Mail')",
  "try { await registry.waitFor('Mail') } catch {}",
  "for await (const each of registry.watch('Mail')) if (each.instances.length) break",
])('Ctrl-C ends %s, and drops what follows', async (line) => {
  const { registry, enter } = await open()
  await enter(`console.log(600 * 7); ${line}; registry.freeze()\r`, '4200')
  await enter('registry.freeze()\r\x03', 'Interrupted')
  await enter(`${MAIL}\r600 * 7\r`, '4200')
  expect(registry.frozen).toBe(false)
})

test.each(['subscribe', 'subscribeCount'])(
  'a wrong listener of presence.%s is logged once',
  async (method) => {
    const { registry, logger, enter, type, end } = await open()
    const presence = createPresence(registry)
    const monitor = new Monitor()
    onTestFinished(() => monitor.close())
    Object.assign(registry, { presence })
    await enter(`registry.presence.${method}('room', async () => null.x), 0\r`, 'TypeError')
    type('.exit\r')
    await end
    presence.track(monitor, 'room', 'ann', {})
    await waitFor(() => expect(logger.error).toHaveBeenCalled())
    presence.track(monitor, 'room', 'bob', {})
    await sleep(100)
    expect(logger.error).toHaveBeenCalledOnce()
  },
)

test('a listener of the program stays its own, and off finds one that was handed over', async () => {
  const { registry, enter } = await open()
  const own = vi.fn()
  Object.assign(registry, { own, start: () => registry.on('service_up', own) })
  await enter(`registry.start(); String(registry.own); ${MAIL}; 600 * 7\r`, '4200')
  await enter("registry.on('degraded', registry.own).off('degraded', registry.own), 600 * 7\r", '4200')
  expect(registry.rawListeners('service_up')).toEqual([own])
  expect(registry.listenerCount('degraded')).toBe(0)
})

test.each([
  'const timer = setInterval(() => { clearInterval(timer); tick() })',
  'await (async () => void setTimeout(tick))()',
  'const work = tick()',
])('Ctrl-C does not stop the work of %s', async (line) => {
  const { registry, enter } = await open()
  await enter(
    "const tick = async () => { await mail; registry.freeze() }, mail = registry.waitFor('Mail'); 600 * 7\r",
    '4200',
  )
  await enter(`${line}; console.log(300 * 3); await mail\r`, '900')
  await enter('\x03', 'Interrupted')
  registry.register({ name: 'Mail', version: '1.0.0' })
  await waitFor(() => expect(registry.frozen).toBe(true))
})

test.each([
  'await registry.withLock(async () => { console.log(300 * 3); await mail })',
  'await registry.withLock(() => (console.log(300 * 3), mail.then(() => 1).finally(() => 2)))',
  'await registry.withLock(async () => { console.log(300 * 3); for await (const each of [mail, mail]); })',
  'await (async () => { try { console.log(300 * 3); await mail } finally { registry.withLock(() => 1) } })()',
])('the function in %s runs to its end after Ctrl-C, and after the terminal has left', async (line) => {
  for (const key of ['\x03', '\x1c']) {
    const { registry, path, enter, end, type } = await open()
    const release = vi.fn<(result: unknown) => void>()
    Object.assign(registry, { withLock: async (work: () => unknown) => release(await work()) })
    await enter(`const mail = registry.waitFor('Mail')\r${line}; registry.freeze()\r`, '900')
    if (key === '\x03') await enter(key, 'Interrupted')
    else {
      type(key)
      await end
      // The console has seen the end of the first session when it has served another.
      await runLines(path, '0')
    }
    registry.register({ name: 'Mail', version: '1.0.0' })
    await waitFor(() => expect(release).toHaveBeenCalled())
    await new Promise(setImmediate)
    expect(registry.frozen).toBe(false)
  }
})

function block(ms: number) {
  for (const end = performance.now() + ms; performance.now() < end;);
}

const JOBS: Record<string, (typed: (work?: () => unknown) => Iterator<unknown>) => unknown> = {
  calls: (typed) => Array.from({ length: 40 }, () => (block(10), typed())),
  iterates: (typed) => {
    const items = typed()
    return Array.from({ length: 40 }, () => (block(10), items.next()))
  },
  awaits: (typed) => typed(() => Promise.resolve().then(() => block(10))),
}

test.each([
  ['calls', '() => 1'],
  ['calls', '() => { for (let n = 0; n < 1000; n++); }'],
  ['iterates', 'function* () { for (;;) yield }'],
  ['awaits', 'async (work) => { for (let n = 0; n < 40; n++) await work() }'],
  [
    'awaits',
    'async (work) => { for await (const each of { [Symbol.asyncIterator]: () => ({ n: 0, async next() { await work(); return { done: ++this.n > 40 } } }) }); }',
  ],
])('a long job of the program that %s %s is not stopped', async (job, typed) => {
  const { registry, enter } = await open({ maxBlockMs: 200 })
  Object.assign(registry, { job: JOBS[job] })
  await enter(`await registry.job(${typed}); 600 * 7\r`, '4200')
})

test('a function without a loop runs as it was typed, and a loop seldom reads the clock', async () => {
  const { registry, enter } = await open({ maxBlockMs: 60_000 })
  const typed = 'async (a) => { await a.b(a).then(a) }'
  await enter(`registry.typed = ${typed}; 600 * 7\r`, '4200')
  expect(Function.prototype.toString.call(registry.typed)).toBe(typed)
  const read = vi.spyOn(LoopClock.prototype, 'read')
  onTestFinished(() => read.mockRestore())
  await enter('let n = 0; while (n < 1e5) for (const each of [1]) n += each; n * 7\r', '700000')
  expect(read.mock.calls.length).toBeLessThan(1e4)
})

test('the time limit clears the interval that loops, and no other', async () => {
  const { enter } = await open({ maxBlockMs: 1000 })
  await enter(
    'let n = 0, m = 0; setInterval(() => { n++; for (;;); }), other = setInterval(() => m++), 0\r',
    'blocked',
  )
  await enter(
    "m = 0; while (m < 3) await new Promise((r) => setTimeout(r)); clearInterval(other); 'ticks ' + n\r",
    'ticks 1',
  )
})

test('Ctrl-C closes the iterator of a loop', async () => {
  const { registry, enter, type } = await open()
  type("for await (const each of require('events').on(registry, 'degraded'));\r")
  await waitFor(() => expect(registry.listenerCount('degraded')).toBe(1))
  await enter('\x03', 'Interrupted')
  expect(registry.listenerCount('degraded')).toBe(0)
})

test('nothing starts after the terminal has left', async () => {
  const { path } = await startConsoleProcess()
  const { enter, type, end } = terminal(path)
  await enter(
    "console.log(600 * 7); await registry.waitFor('Mail'); registry.freeze()\rregistry.freeze()\r",
    '4200',
  )
  type('\x1c')
  await end
  expect(await runLines(path, `0\n${MAIL}\n0\nregistry.frozen`)).toBe('0\n0\nfalse\n')
})

test.each([
  'while (true);',
  'for (;;) await 0',
  'do try { for (;;); } catch {} while (true)',
  'await (async () => { for (;;) await 0 })()',
  'await (async () => { for await (const each of (async function* () { for (;;) yield })()); })()',
  'for (;;) try { (() => { for (;;); })() } catch {}',
  'for (;;) [1].forEach(() => { for (let n = 0; n < 62; n++); })',
  'class Slow { static { for (;;); } }',
  '[...(function* () { for (;;) yield })()]',
  `registry.once('service_up', () => { for (;;); }); ${MAIL}`,
])('the time limit ends %s, and the registry works on', async (line) => {
  const { enter } = await open({ maxBlockMs: 30 })
  await enter(`${line}\r`, 'blocked the process for 30 ms')
  await enter(`${MAIL}; 'found ' + lookup('Mail').ok\r`, 'found true')
})

test.each([0, -1, NaN, '5', null])('maxBlockMs %o is refused', async (maxBlockMs) => {
  await expect(open({ maxBlockMs })).rejects.toMatchObject({ code: 'ROLLCALL_INVALID_ARGUMENT' })
})

test.each([
  ['services(\r', 'has no closing bracket'],
  ['null.x\r_error.stack\r', 'at console:1'],
  ['throw undefined\r', 'Uncaught undefined'],
  ['throw Object.assign(new Error(), { message: 1 })\r', 'cannot be printed'],
  ['await { [util.inspect.custom]: () => null.x }\r', 'TypeError'],
  ['for await (const n of [300]) {\rconsole.log(n * 3)\r}\r', '900'],
  ["(function ({ a = 9 }) { 'use strict' })\r", 'SyntaxError'],
  ["(function () { 'use strict'; return typeof this })()\r", "'undefined'"],
  ['outer: for (const { a = 300 } of [{}]) for (;;) { console.log(a * 3); continue outer }\r', '900'],
  ['.editor\rconst a = [300]\r.map((n) => n * 3)\ra\r\x04', '900'],
  ['[1]\r.filter(Boolean)\rregistry.close()\r', 'Invalid REPL keyword'],
  ['Promise.reject(300 * 3), 0\r', '900'],
  [
    "void registry.register({ name: 'A', version: '1.0.0' }).drain({ settleMs: 1, until: () => setTimeout(() => null.x) })\r",
    'TypeError',
  ],
  [
    "void registry.register({ name: 'A', version: '1.0.0' }, { health: { readiness: () => setTimeout(() => null.x) } })\r",
    'TypeError',
  ],
  ['process.nextTick(() => { throw null })\r', 'Uncaught null'],
  ['function open() {\r.break\r300 * 3\r', '900'],
  ['let kept = 300; for (;;);\rkept * 3\r', '900'],
  ['setTimeout(() => { throw Object.freeze({ n: 300 * 3 }) }), 0\r', 'n: 900'],
  ['setTimeout(() => { throw Object.freeze(new RangeError()) }), 0\r', 'RangeError:'],
  [
    "'<' + (async (a) => { for (;;) await f(a, () => 1) }) + '>'\r",
    '<async (a) => { for (;;) await f(a, () => 1) }>',
  ],
  ["/(.)/.test('9')\rRegExp.$1 * 100\r", '900'],
  ['.1234\r', '0.1234'],
  ["'9\\\r00'\r", "'900'"],
  ['`9\r00`\r', "'9\\n00'"],
  ["('a9'\r.charAt(1) * 100\r)\r", '900'],
  ['await\r300 * 3\r', '900'],
  ['queueMicrotask(() => null.x)\r', 'TypeError'],
  ['setTimeout(() => { for (;;); }), 0\r', 'blocked the process'],
  ["import x from 'y'\r", "const { default: x } = await import('y')"],
  ["import x, { a as b } from 'y'\r", "const { default: x, a: b } = await import('y')"],
  ["import * as x from 'y'\r", "const x = await import('y')"],
  ["import 'y'\r", "import: await import('y')"],
  ['\x1a300 * 3\r', '900'],
])('%j shows %j, and the session continues', async (keys, expected) => {
  const { enter } = terminal((await startConsoleProcess()).path)
  await enter(keys, expected)
  await enter('600 * 7\r', '4200')
})

test('repeated Ctrl-C during a loop drops the typed lines, and keeps the session', async () => {
  const { registry, enter } = await open({ maxBlockMs: 30 })
  await enter('for (;;);\r\x03registry.freeze()\r\x03\x03600 * 7\r', '4200')
  expect(registry.frozen).toBe(false)
})

test('the error of a listener of a monitor reaches its console', async () => {
  const { registry, enter } = await open()
  Object.assign(registry, { monitor: new Monitor() })
  await enter('registry.monitor.onClose(() => null.x); registry.monitor.close()\r', 'TypeError')
  expect(registry.closed).toBe(false)
})

test('an authorize that throws refuses the instance, and its error reaches the console', async () => {
  const network = new MemoryNetwork()
  const other = await startRegistry({
    name: 'mail-1',
    transport: memoryTransport(network, { address: '/memory/a' }),
  })
  const registry = await startRegistry({
    transport: memoryTransport(network, { address: '/memory/b', join: ['/memory/a'] }),
  })
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  const { enter, shown } = terminal(path)
  await enter('registry.reload({ authorize: () => null.x }), 600 * 7\r', '4200')
  other.register({ name: 'Mail', version: '1.0.0' })
  await waitFor(() => expect(shown()).toMatch('TypeError'))
  expect(registry.lookup('Mail').ok).toBe(false)
})
