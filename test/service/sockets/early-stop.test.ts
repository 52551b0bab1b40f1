import { expect, test } from 'vitest'
import { runProgram } from '../../base/sockets/program.ts'
import { onUnix } from '../../support/systems.ts'

const run = (body) =>
  runProgram(`
    import { serve, startRegistry } from 'rollcall/service'
    const raise = () => process.kill(process.pid, 'SIGTERM')
    const options = { console: false, env: false, until: () => console.log('until'), after: () => console.log('after') }
    ${body}`)

onUnix('signals').each([
  ['at once', '{}', `process.emit('SIGTERM', 'SIGTERM')`],
  [
    'while it waits to join',
    `{ join: '127.0.0.1:1', joinTimeoutMs: 3_600_000, logger: false }`,
    'setTimeout(raise, 1_500)',
  ],
])(
  'a signal %s ends the process after its clean-up, and the program does not go on',
  async (_, more, stop) => {
    const result = await run(`
    const starting = startRegistry({ ...options, ...${more} })
    ${stop}
    await starting
    console.log('started')`)
    expect(result).toEqual({ end: 'SIGTERM', lines: ['after'] })
  },
)

test('a program that handles an early signal gets a registry whose service never looks ready', async () => {
  const result = await run(`
    process.once('SIGTERM', () => {})
    const starting = startRegistry(options)
    process.emit('SIGTERM', 'SIGTERM')
    const registry = await starting
    console.log(String(registry.stopping.aborted), registry.register({ name: 'A', version: '1.0.0' }).instance.state)
    const { ready, instance } = await serve(registry, { name: 'B', version: '1.0.0' }, () => {})
    console.log(String(ready), instance.state)`)
  expect(result).toEqual({ end: 0, lines: ['true draining', 'until', 'after', 'false draining'] })
})

onUnix('signals')('a signal ends a process whose start then fails', async () => {
  const result = await run(`
    setInterval(() => {}, 1_000)
    const starting = startRegistry({ ...options, identityFile: import.meta.url.slice(7) + '/a\\0' })
    process.emit('SIGTERM', 'SIGTERM')
    await starting.catch(() => {})`)
  expect(result).toEqual({ end: 'SIGTERM', lines: [] })
})

test.each([
  ['under pm2', `process.env.pm_id = '0'`, 'shutdown', ['true', 'until', 'after']],
  ['under pm2, with another text,', `process.env.pm_id = '0'`, 'reload', ['false', 'after']],
  ['under another parent', '', 'shutdown', ['false', 'after']],
])('a message %s stops the registry or not', async (_, setUp, message, lines) => {
  const result = await run(`${setUp}
    const registry = await startRegistry({ ...options, settleMs: 0 })
    process.emit('message', '${message}')
    console.log(String(registry.stopping.aborted))
    if (!registry.stopping.aborted) await registry.close()`)
  expect(result).toEqual({ end: 0, lines })
})

test('the until of startRegistry ends each shutdown of a service without a server', async () => {
  const result = await run(`
    const registry = await startRegistry({ ...options, graceMs: 3_600_000 })
    registry.register({ name: 'A', version: '1.0.0' })
    await registry.shutdown({ settleMs: 0 })`)
  expect(result).toEqual({ end: 0, lines: ['until', 'after'] })
})

test.each([
  ['', []],
  [`signals: ['SIGTERM']`, ['ROLLCALL_INVALID_ARGUMENT']],
])('in a worker thread, the options {%s} cause the warnings %j', async (more, warnings) => {
  const code = `
    process.emitWarning = (_, { code }) => console.log(code)
    import('rollcall/service').then(async ({ startRegistry }) => (await startRegistry({ console: false, ${more} })).shutdown())`
  const result = await run(`
    import { Worker } from 'node:worker_threads'
    new Worker(${JSON.stringify(code)}, { eval: true, execArgv: [] })`)
  expect(result).toEqual({ end: 0, lines: warnings })
})

onUnix('signals')('a signal during an after that does not yield is not lost', async () => {
  const result = await run(`
    setInterval(() => {}, 1_000)
    const registry = await startRegistry({ console: false, after: raise })
    await registry.shutdown()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: [] })
})

test.each([
  ['an exit with 2', 'process.exit(2)', 2],
  ['a crash', `setImmediate(() => { throw 'an intended crash' })`, 1],
])('after does not begin at %s during the drain', async (_, fail, end) => {
  const result = await run(`
    void (await startRegistry(options)).shutdown()
    ${fail}`)
  expect(result).toEqual({ end, lines: [] })
})

test('a process that exits before the raised signal acts has the code of that signal', async () => {
  const result = await run(`
    await startRegistry({ ...options, until: undefined })
    process.kill = () => true
    process.emit('SIGTERM', 'SIGTERM')`)
  expect(result).toEqual({ end: 143, lines: ['after'] })
})

test('an exit after close() does not cut after', async () => {
  const result = await run(`
    const after = () => new Promise((resolve) => setTimeout(resolve, 50)).then(options.after)
    await (await startRegistry({ ...options, after })).close()
    process.exit(3)`)
  expect(result).toEqual({ end: 3, lines: ['after'] })
})

onUnix('signals').each([
  '',
  `process.on('exit', () => { throw 'an intended error' }).on('unhandledRejection', () => {})`,
])('the listeners of exit run before the signal ends the process %s', async (more) => {
  const result = await run(`
    setInterval(() => {}, 1_000)
    await startRegistry({ ...options, until: undefined })
    process.on('exit', () => console.log('exit'))
    ${more}
    raise()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['after', 'exit'] })
})

onUnix('signals').each([
  ['SIGTERM', '', ['until', 'after']],
  ['SIGINT', `process.env.pm_id = '0'`, ['until', 'after']],
  ['SIGINT', '', []],
])('a %s that is repeated for two seconds ends the stop or not %s', async (end, setUp, lines) => {
  const result = await run(`${setUp}
    const until = () => new Promise((resolve) => setTimeout(resolve, 2_000)).then(options.until)
    await startRegistry({ ...options, settleMs: 0, graceMs: 600_000, until })
    setInterval(() => process.kill(process.pid, '${end}'), 100)`)
  expect(result).toEqual({ end, lines })
})

onUnix('signals')('at a signal, the after that was set up last begins first', async () => {
  const result = await run(`
    const registry = await startRegistry({ ...options, until: undefined })
    void registry.shutdown({ signals: ['SIGTERM'], after: () => console.log('flush') })
    raise()`)
  expect(result).toEqual({ end: 'SIGTERM', lines: ['flush', 'after'] })
})

test('messages that come before the program listens reach its first listener, once', async () => {
  const result = await run(`
    process.env.pm_id = '0'
    const [registry, other] = [await startRegistry({ console: false }), await startRegistry({ console: false })]
    for (const message of ['a', 'b']) process.emit('message', message)
    process.on('message', (message) => console.log(message))
    await new Promise(setImmediate)
    process.emit('message', 'c')
    process.on('message', () => console.log('second'))
    await other.close()
    await registry.close()`)
  expect(result).toEqual({ end: 0, lines: ['a', 'b', 'c'] })
})

test('a handler of the message of pm2 can give the drain more time', async () => {
  const result = await run(`
    process.env.pm_id = '0'
    const registry = await startRegistry({ console: false, graceMs: 50, settleMs: 0 })
    registry.register({ name: 'A', version: '1.0.0' })
    const until = () => new Promise((resolve) => setTimeout(resolve, 300))
    process.on('message', () => registry.shutdown({ graceMs: 60_000, until: () => until().then(() => console.log(String(registry.closed))) }))
    process.emit('message', 'shutdown')`)
  expect(result).toEqual({ end: 0, lines: ['false'] })
})

test('the message of pm2 does not shorten a stop that has begun', async () => {
  const result = await run(`
    process.env.pm_id = '0'
    const registry = await startRegistry({ console: false, graceMs: 50, settleMs: 0 })
    const until = () => new Promise((resolve) => setTimeout(resolve, 300))
    void registry.shutdown({ graceMs: 60_000, until: () => until().then(() => console.log(String(registry.closed))) })
    process.emit('message', 'shutdown')`)
  expect(result).toEqual({ end: 0, lines: ['false'] })
})

test('a shutdown without times has the settleMs of startRegistry', async () => {
  const result = await run(`
    const registry = await startRegistry({ console: false, graceMs: 3_000, settleMs: 1_500 })
    const began = performance.now()
    await registry.shutdown({ until: () => console.log(String(performance.now() - began > 1_400)) })`)
  expect(result).toEqual({ end: 0, lines: ['true'] })
})
