import { join } from 'node:path'
import { inspect } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { openConsole, type ConsoleOptions } from '../../../src/console/server/console.ts'
import { startRegistry as startService } from '../../../src/service/start-registry.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { waitFor } from '../../support/wait-for.ts'
import { makeFolder, runLines, startRegistry, terminal } from '../fixtures.ts'

async function open(options: ConsoleOptions = {}) {
  const registry = await startRegistry()
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock'), ...options })
  return { registry, path }
}

test('events() prints each event until Ctrl-C', async () => {
  const { registry, path } = await open()
  const { enter, shown } = terminal(path)
  const listeners = registry.listenerCount('service_up')
  await enter('events(); 6 * 7\r', '42')
  registry.register({ name: 'Mail', version: '1.0.0' }).unregister()
  await expect.poll(shown).toMatch(/service_up +Mail 1\.0\.0.*service_down +Mail 1\.0\.0/s)
  await enter('\x037 * 7\r', '49')
  expect(registry.listenerCount('service_up')).toBe(listeners)
  registry.register({ name: 'Later', version: '1.0.0' })
  expect(await enter('8 * 8\r', '64')).not.toContain('Later')
})

test("events is still Node's module", async () => {
  const script = `const emitter = new events()
setImmediate(() => emitter.emit('done', 7)), 0
await events.once(emitter, 'done')
class Own extends events {}
function Old() { events.call(this) }
Object.setPrototypeOf(Old.prototype, events.prototype), 0
;[new Own(), new Old(), new events.EventEmitter()].map((one) => one instanceof events && one.eventNames().length)
events.defaultMaxListeners
`
  expect(await runLines((await open()).path, script)).toBe('0\n[ 7 ]\n0\n[ 0, 0, 0 ]\n10\n')
})

test('doctor() prints its findings without await, and is a promise inside other code', async () => {
  const { path } = await open()
  const [plain, examined] = [await runLines(path, 'doctor()\n'), await runLines(path, 'await examine()\n')]
  expect(plain.replaceAll(/\d+/g, '')).toBe(examined.replaceAll(/\d+/g, ''))
  expect(await runLines(path, 'Array.isArray((await doctor()).findings)\n')).toBe('true\n')
})

test('drain() takes a name, and drains nothing after a mistake', async () => {
  const { registry, path } = await open()
  for (const name of ['Mail', 'Orders']) registry.register({ name, version: '1.0.0' })
  expect(await runLines(path, 'drain({ graceMs: 0 })\n')).toContain('must be that of a service')
  expect(await runLines(path, "drain('Mail', { grace: 0 })\n")).toContain('grace')
  expect(await runLines(path, "drain('Mail', { settleMs: 0 })\n")).toMatch(/^name .*\nMail .*\n$/)
  expect(registry.services().map(({ name, state }) => `${name} ${state}`)).toEqual(['Orders ready'])
})

test('metrics() prints the text of Prometheus', async () => {
  expect(await runLines((await open()).path, 'metrics()\n')).toMatch(/^# HELP rollcall_/)
})

test('help explains one function, given by its value or its name', async () => {
  const { path } = await open()
  const text = await runLines(path, 'help(services)\n')
  expect(text).toMatch(/^services\(\).*\n.*the services of a node/)
  expect(text).not.toContain('lookup')
  expect(await runLines(path, "help('services')\n")).toBe(text)
  expect(await runLines(path, 'help(examine)\n')).toMatch(/^doctor\(\)/)
  expect(await runLines(path, 'help(events)\n')).toMatch(/^events\(\)/)
  expect(await runLines(path, 'help(Math.max)\n')).toContain('no function of the console')
})

test('a function of the console hides a global variable of the program, which stays on globalThis', async () => {
  const own = { drain: () => 'own', metrics: { hits: 3 }, doctor: 4, events: 5, topics: 0 }
  for (const [name, value] of Object.entries(own)) {
    Object.defineProperty(globalThis, name, { value, configurable: true, writable: name !== 'topics' })
    onTestFinished(() => void Reflect.deleteProperty(globalThis, name))
  }
  const { path } = await open()
  expect(await runLines(path, 'typeof doctor\ntypeof metrics\n')).toBe("'function'\n'function'\n")
  expect(globalThis).toMatchObject(own)
})

test('the objects of the program are variables, which help lists and Tab completes', async () => {
  const cache = new Map([['a', 1]])
  const { path } = await open({ context: { cache, metrics: { hits: 3 } } })
  expect(await runLines(path, "cache.set('b', 2).size\nmetrics.hits\n")).toBe('2\n3\n')
  expect(cache.get('b')).toBe(2)
  const help = await runLines(path, 'help()\n')
  expect(help).toMatch(/^cache +from the program$/m)
  expect(help).not.toContain('metrics()')
  const { enter } = terminal(path)
  await enter('cac\t', 'cache')
  await enter('.ent\t', 'ries')
  await enter('\r.clear\r', 'Clearing')
  await enter('cache.size * 21\r', '42')
})

test.each(['limit = 2', 'var limit = 2', 'let limit = 2', 'const limit = 2', 'const limit = await 2'])(
  '%s changes a variable of the program only in its session',
  async (line) => {
    const context = { limit: 1 }
    const { path } = await open({ context })
    expect(await runLines(path, `${line}\nlimit * 21\n`)).toMatch(/^(2\n)?42\n$/)
    expect([context.limit, await runLines(path, 'limit\n')]).toEqual([1, '1\n'])
  },
)

test('a getter of the program runs at each use, and its error fails only the line', async () => {
  let reads = 0
  const context = {
    get next() {
      if (++reads > 2) throw new Error('no more')
      return reads
    },
  }
  const { path } = await open({ context })
  // `vm` may replace the error by a ReferenceError.
  expect(await runLines(path, 'next\nnext\nnext\n')).toMatch(/^1\n2\n\w*Error: /)
  expect(await runLines(path, '6 * 7\n')).toBe('42\n')
})

test('a program adds an object after startRegistry has returned', async () => {
  const [path, context] = [join(await makeFolder(), 'c.sock'), {}]
  await using registry = await startService({
    cluster: CLUSTER,
    env: false,
    signals: false,
    logger: false,
    console: { path, context },
  })
  await waitFor(async () => expect(await runLines(path, 'typeof own\n')).toBe("'undefined'\n"))
  Object.assign(context, { own: registry })
  expect(await runLines(path, 'own === registry\n')).toBe('true\n')
})

test.each([[new Map()], [[]], ['presence'], [null]])('the context %o is refused', async (context) => {
  await expect(open({ context: context as never })).rejects.toMatchObject({
    code: 'ROLLCALL_INVALID_ARGUMENT',
    message: expect.stringContaining('such as { presence }') as string,
  })
})

test('a registration prints what it is', async () => {
  const { registry, path } = await open()
  const mail = registry.register({ name: 'Mail', version: '1.0.0', address: 'a:1' })
  const printed =
    "RegistrationHandle { name: 'Mail', version: '1.0.0', address: 'a:1', state: 'ready', active: true }"
  const inOneLine = (text: string): string => text.replaceAll(/\s+/g, ' ').trim()
  expect(inOneLine(await runLines(path, 'registry.registrations()\n'))).toBe(`[ ${printed} ]`)
  mail.unregister()
  expect(inOneLine(inspect(mail))).toBe(printed.replace('true', 'false'))
  expect(inspect(new Proxy(mail, {}))).toContain('RegistrationHandle')
})

test.each([
  ['http://ada:hunter2@127.0.0.1:81', 'http://ada:***@127.0.0.1:81'],
  ['http://ada:correct horse@127.0.0.1:81', 'http://ada:***@127.0.0.1:81'],
  ['http://ada:123,a"b@127.0.0.1:81', 'http://ada:***@127.0.0.1:81'],
  ['http://127.0.0.1:81/?token=abc', 'http://127.0.0.1:81/?token=***'],
])('a registration prints the address %s without its password', async (address, shown) => {
  const { registry } = await open()
  expect(inspect(registry.register({ name: 'Mail', version: '1.0.0', address }))).toContain(`'${shown}',`)
})
