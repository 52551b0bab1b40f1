import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openConsole } from '../../../src/console/server/console.ts'
import { makeFolder, runLines, startRegistry, terminal } from '../fixtures.ts'

async function open() {
  const registry = await startRegistry()
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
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
