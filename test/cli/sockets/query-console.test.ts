import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { endpoints } from '../../../src/console/endpoints.ts'
import type { LiveEvent } from '../../../src/console/output/event-line.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import type { Snapshot } from '../../../src/registry/api/watches.ts'
import { makeFolder, startRegistry } from '../../console/fixtures.ts'
import { runCommand, linesOf, startCommand } from '../run-command.ts'
import { waitFor } from '../../support/wait-for.ts'

afterEach(() => vi.unstubAllEnvs())

/** Opens a console in this process. */
async function open() {
  const registry = await startRegistry()
  const console = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  return { registry, console, socket: ['--socket', console.path] }
}

const parse = (text: string): unknown => JSON.parse(text)
const parseLines = (text: string): unknown[] => linesOf(text).map(parse)

/** Waits until the command `events` has added its listeners. */
const untilListening = (registry: Registry): Promise<void> =>
  waitFor(() => expect(registry.listenerCount('service_stale')).toBe(1))

describe('services', () => {
  test('prints a table of all services, or of one', async () => {
    const { registry, socket } = await open()
    registry.register({ name: 'Orders', version: '1.2.0', address: 'http://10.0.0.1:80' })
    registry.register({ name: 'Mail', version: '1.0.0' })
    const { code, out, errors } = await runCommand(['services', ...socket])
    expect([code, errors]).toEqual([EXIT.ok, ''])
    const [head, ...rows] = linesOf(out)
    expect(head).toMatch(/^name +version +node +address +state +registered$/)
    expect(rows).toEqual([
      expect.stringMatching(/^Mail +1\.0\.0 +billing-1 +ready +20\d\d-/),
      expect.stringMatching(/^Orders +1\.2\.0 +billing-1 +http:\/\/10\.0\.0\.1:80 +ready +20\d\d-/),
    ])
    expect(linesOf((await runCommand(['services', 'Mail', ...socket])).out)).toHaveLength(2)
    expect(linesOf((await runCommand(['services', '--node', 'billing-1', ...socket])).out)).toHaveLength(3)
    expect(await runCommand(['services', '--node', 'other', ...socket])).toMatchObject({
      code: 0,
      out: '(no services)\n',
    })
  })

  test('prints one JSON value without undefined fields', async () => {
    const { registry, socket } = await open()
    const { id } = registry.register({ name: 'Orders', version: '1.2.0' }).instance
    const { out } = await runCommand(['services', '--json', ...socket])
    expect(linesOf(out)).toHaveLength(1)
    expect(parse(out)).toEqual([
      expect.objectContaining({
        id,
        name: 'Orders',
        version: '1.2.0',
        nodeName: 'billing-1',
        state: 'ready',
      }),
    ])
    expect(out).not.toContain('address')
    expect(await runCommand(['services', 'Nothing', '--json', ...socket])).toMatchObject({
      code: 0,
      out: '[]\n',
    })
  })

  test('the table fits the terminal, and has one line for each row without one; column names are bold if the terminal has colours', async () => {
    const { registry, socket } = await open()
    registry.register({ name: 'N'.repeat(60), version: '1.2.0', address: `http://${'h'.repeat(60)}` })
    const widthOf = ({ out }: { out: string }): number => linesOf(out)[1]!.length
    expect(widthOf(await runCommand(['services', ...socket]))).toBe(178)
    const narrow = await runCommand(['services', ...socket], { columns: 120, colours: false })
    expect(widthOf(narrow)).toBeLessThanOrEqual(120)
    expect(linesOf(narrow.out)[2]).toBe(`  address http://${'h'.repeat(60)}`)
    const coloured = await runCommand(['services', ...socket], { columns: 120, colours: true })
    expect(coloured.out.replaceAll('\x1b', '^')).toMatch(/^\^\[1mname .*\^\[22m\nN/)
    for (const terminal of [undefined, { columns: 120, colours: false }]) {
      expect((await runCommand(['services', ...socket], terminal)).out).not.toContain('\x1b')
    }
  })

  test('prints nine thousand services, about 20 MB', async () => {
    const { registry, socket } = await open()
    for (let each = 0; each < 9_000; each++) {
      registry.register({ name: `Service-${each}`, version: '1.0.0', metadata: { text: 'x'.repeat(2_000) } })
    }
    const { code, out } = await runCommand(['services', '--json', ...socket])
    expect([code, (parse(out) as unknown[]).length]).toEqual([EXIT.ok, 9_000])
  })
})

test('nodes prints a table, or JSON', async () => {
  const { registry, socket } = await open()
  expect((await runCommand(['nodes', ...socket])).out).toMatch(
    /^name +node +status .*\nbilling-1 .* here .*\n$/,
  )
  const { out } = await runCommand(['nodes', '--json', ...socket])
  expect(parse(out)).toEqual([expect.objectContaining({ id: registry.tracker.id, self: true, status: 'up' })])
})

describe('lookup', () => {
  test('returns an instance that matches the requirement and the filters', async () => {
    const { registry, socket } = await open()
    registry.register({ name: 'Orders', version: '1.2.0', zone: 'a', functions: { 'get/1': {} } })
    registry.register({ name: 'Orders', version: '1.2.0', zone: 'b', capabilities: { write: 'ready' } })
    registry.register({ name: 'Orders', version: '2.0.0', state: 'unready' })
    const found = async (...args: string[]): Promise<unknown> =>
      parse((await runCommand(['lookup', 'Orders', ...args, '--json', ...socket])).out)
    const plain = await runCommand(['lookup', 'Orders', '~> 1.0', ...socket])
    expect(plain).toMatchObject({ code: EXIT.ok, errors: '' })
    expect(plain.out).toMatch(/^name .*\nOrders +1\.2\.0 +billing-1 +ready .*\n$/)
    for (const turn of [1, 2])
      expect([turn, await found('--zone', 'b')]).toMatchObject([turn, { service: { zone: 'b' } }])
    expect(await found('--function', 'get/1')).toMatchObject({ ok: true, service: { zone: 'a' } })
    expect(await found('--capability', 'write')).toMatchObject({ ok: true, service: { zone: 'b' } })
    expect(await found('--state', 'unready')).toMatchObject({ ok: true, service: { version: '2.0.0' } })
  })

  test('prints the reason and ends with exit code 6 if no instance matches', async () => {
    const { registry, socket } = await open()
    registry.register({ name: 'Orders', version: '1.2.0' })
    expect(await runCommand(['lookup', 'Orders', '~> 2.0', ...socket])).toEqual({
      code: EXIT.notFound,
      out: '',
      errors: 'rollcall: no matching instance: noversion\n',
    })
    registry.freeze()
    const { errors } = await runCommand(['lookup', 'Mail', ...socket])
    expect(errors).toBe(
      'rollcall: no matching instance: noservice (degraded: the data of this node may be old)\n',
    )
    const { code, out } = await runCommand(['lookup', 'Mail', '--json', ...socket])
    expect([code, parse(out)]).toEqual([EXIT.notFound, { ok: false, error: 'noservice', degraded: true }])
  })
})

test('explain prints a table, or JSON', async () => {
  const { registry, socket } = await open()
  registry.register({ name: 'Orders', version: '1.2.0' })
  const args = ['explain', 'Orders', '~> 2.0', ...socket]
  expect((await runCommand(args)).out).toMatch(/^returned +reason +text\nno +version +Orders 1\.2\.0 on/)
  expect(parse((await runCommand([...args, '--json'])).out)).toMatchObject([
    { returned: false, reason: 'version' },
  ])
  expect(await runCommand(['explain', 'Nothing', ...socket])).toMatchObject({
    code: 0,
    out: '(no instances)\n',
  })
  expect((await runCommand(['explain', 'Orders', '--state', 'draining', ...socket])).out).toMatch(
    /\nno +state /,
  )
})

describe('watch', () => {
  test('prints a line per snapshot, up to --count', async () => {
    const { registry, socket } = await open()
    const run = startCommand(['watch', 'Orders', '--count', '2', ...socket])
    await waitFor(() => expect(run.out()).toMatch(/^Orders at revision \d+: no instances\n$/))
    registry.register({ name: 'Orders', version: '1.2.0' })
    expect(await run.code).toBe(EXIT.ok)
    expect(linesOf(run.out())[1]).toMatch(/^Orders at revision \d+: 1\.2\.0 on billing-1$/)
    expect(linesOf(run.out())).toHaveLength(2)
  })

  test('prints one JSON value per line, and applies the requirement and the filters', async () => {
    const { registry, socket } = await open()
    const args = ['watch', 'Orders', '~> 1.0', '--state', 'any', '--json', '--count', '2', ...socket]
    const run = startCommand(args)
    await waitFor(() => expect(run.out()).not.toBe(''))
    registry.register({ name: 'Orders', version: '2.0.0' })
    registry.register({ name: 'Orders', version: '1.2.0', state: 'unready' })
    expect(await run.code).toBe(EXIT.ok)
    const snapshots = parseLines(run.out()) as Snapshot[]
    expect(snapshots.map(({ instances }) => instances.map(({ version }) => version))).toEqual([[], ['1.2.0']])
  })
})

describe('events', () => {
  test('prints a line per event, up to --count', async () => {
    const { registry, socket } = await open()
    const run = startCommand(['events', '--count', '2', ...socket])
    await untilListening(registry)
    registry.register({ name: 'Orders', version: '1.2.0' })
    registry.freeze()
    expect(await run.code).toBe(EXIT.ok)
    expect(linesOf(run.out())).toEqual([
      expect.stringMatching(/^20\d\d-\S+ \S+Z {2}service_up {8}Orders 1\.2\.0 on billing-1, ready$/),
      expect.stringMatching(/Z {2}degraded {10}frozen$/),
    ])
    await waitFor(() => expect(registry.listenerCount('service_stale')).toBe(0))
  })

  test('prints one JSON value per line, with its time', async () => {
    const { registry, socket } = await open()
    const run = startCommand(['events', '--json', '--count', '1', ...socket])
    await untilListening(registry)
    const since = Date.now()
    registry.register({ name: 'Orders', version: '1.2.0' })
    expect(await run.code).toBe(EXIT.ok)
    const [{ event, at, data }] = parseLines(run.out()) as [LiveEvent]
    expect([event, data]).toMatchObject(['service_up', { instance: { name: 'Orders' } }])
    expect(Object.keys(data)).toEqual(['instance'])
    expect(at).toBeGreaterThanOrEqual(since)
  })
})

test('drain prints what it has removed, and keeps other services', async () => {
  const { registry, socket } = await open()
  registry.register({ name: 'Orders', version: '1.2.0' })
  registry.register({ name: 'Mail', version: '1.0.0' })
  const args = ['drain', 'Mail', '--grace-ms', '50', '--settle-ms', '0', ...socket]
  const { code, out } = await runCommand(args)
  expect([code, linesOf(out)[1]]).toEqual([
    EXIT.ok,
    expect.stringMatching(/^Mail +1\.0\.0 +billing-1 +draining /),
  ])
  expect(registry.services()).toMatchObject([{ name: 'Orders', state: 'ready' }])
  expect(await runCommand(args)).toMatchObject({ code: EXIT.ok, out: '(nothing to drain)\n' })
  const rest = await runCommand(['drain', '--grace-ms', '0', '--json', ...socket])
  expect(parse(rest.out)).toMatchObject([{ name: 'Orders' }])
  expect(registry.services()).toEqual([])
})

test('metrics prints Prometheus text, or the same text as JSON', async () => {
  const { socket } = await open()
  const plain = await runCommand(['metrics', ...socket])
  expect([plain.code, plain.out]).toEqual([
    EXIT.ok,
    expect.stringContaining('\nrollcall_nodes{status="up"} 1\n'),
  ])
  expect(parse((await runCommand(['metrics', '--json', ...socket])).out)).toContain(
    'rollcall_nodes{status="up"} 1\n',
  )
})

test('hostile names work, and are shown escaped', async () => {
  const { registry, socket } = await open()
  for (const name of ['__proto__', 'constructor', '<script>', 'a\u202eb']) {
    registry.register({ name, version: '1.0.0' })
    const { code, out } = await runCommand(['lookup', name, '--json', ...socket])
    expect([code, parse(out)]).toMatchObject([0, { service: { name } }])
  }
  expect((await runCommand(['services', 'a\u202eb', ...socket])).out).toContain('a\\u{202e}b')
  expect(await runCommand(['lookup', 'toString', ...socket])).toMatchObject({ code: EXIT.notFound })
})

describe('errors', () => {
  test.each([
    [['lookup', 'X', 'not one'], 'ROLLCALL_INVALID_REQUIREMENT'],
    [['lookup', ''], 'ROLLCALL_INVALID_ARGUMENT'],
    [['watch', 'X', '--state', 'fine'], 'ROLLCALL_INVALID_ARGUMENT'],
  ])('%j is refused with exit code 2 and %s', async (args, code) => {
    const { socket } = await open()
    const plain = await runCommand([...args, ...socket])
    expect(plain).toMatchObject({ code: EXIT.usage, out: '' })
    expect(plain.errors).toMatch(new RegExp(`^rollcall: .+ \\(${code}\\)\n$`))
    const { errors } = await runCommand([...args, '--json', ...socket])
    expect(parse(errors)).toEqual({ error: { code, message: expect.any(String) as string } })
  })

  test('the exit code is 4 if there is no socket, and 1 if the file is not a socket', async () => {
    const folder = await makeFolder()
    const absent = ['nodes', '--socket', join(folder, 'absent')]
    expect(await runCommand(absent)).toMatchObject({ code: EXIT.absent, out: '' })
    expect(parse((await runCommand([...absent, '--json'])).errors)).toMatchObject({
      error: { code: 'ROLLCALL_CONSOLE_ABSENT' },
    })
    await writeFile(join(folder, 'file'), '')
    expect(await runCommand(['nodes', '--socket', join(folder, 'file')])).toMatchObject({
      code: EXIT.failed,
      errors: expect.stringContaining('(ROLLCALL_CONSOLE_PATH)') as string,
    })
  })

  test('without --socket, the only open console is used; the exit code is 4 for none and 2 for several', async () => {
    const folder = await makeFolder()
    vi.stubEnv('XDG_RUNTIME_DIR', folder)
    expect(await runCommand(['nodes'])).toMatchObject({
      code: EXIT.absent,
      errors:
        'rollcall: No open console found. Call openConsole in the process, or give the path of its socket (ROLLCALL_CONSOLE_ABSENT)\n',
    })
    const console = await openConsole(await startRegistry())
    expect(await runCommand(['nodes'])).toMatchObject({ code: EXIT.ok, errors: '' })
    // Like the socket of a killed process, this file has no listener.
    await writeFile(join(dirname(console.path), '1.sock'), '')
    expect(await runCommand(['nodes'])).toMatchObject({ code: EXIT.ok, errors: '' })
    const other = await openConsole(await startRegistry(), {
      path: join(dirname(console.path), 'other.sock'),
    })
    const paths = [console, other].map(({ path }) => `${path}  billing-1`)
    expect(await runCommand(['nodes'])).toEqual({
      code: EXIT.usage,
      out: '',
      errors: `rollcall: several consoles are open; give the name or the path of one:\n${paths.join('\n')}\n`,
    })
    expect(parse((await runCommand(['nodes', '--json'])).errors)).toEqual({
      error: {
        code: 'ROLLCALL_INVALID_ARGUMENT',
        message: `several consoles are open; give the name or the path of one:\n${paths.join('\n')}`,
      },
    })
  })

  test.each([
    ['the registry', 'ROLLCALL_CLOSED'],
    ['the console', 'ROLLCALL_CONSOLE_ENDED'],
  ])('a watch ends with exit code 3 when %s closes', async (what, errorCode) => {
    const { registry, console, socket } = await open()
    const run = startCommand(['watch', 'Orders', ...socket])
    await waitFor(() => expect(run.out()).not.toBe(''))
    await (what === 'the registry' ? registry : console).close()
    expect(await run.code).toBe(EXIT.ended)
    expect(run.errors()).toMatch(new RegExp(`^rollcall: .* closed \\(${errorCode}\\)\n$`))
  })

  test('a socket of another program gives an error', async () => {
    const folder = await makeFolder()
    const replies = {
      'web.sock': 'HTTP/1.1 400 Bad Request\r\n\r\n',
      'mute.sock': '',
    }
    const results = []
    for (const [name, text] of Object.entries(replies)) {
      const path = join(folder, name)
      const { server } = await endpoints.open(path, (socket) => socket.end(text).resume())
      const { code, errors } = await runCommand(['nodes', '--socket', path])
      results.push([code, errors])
      server.close()
    }
    expect(results).toEqual([
      [EXIT.failed, expect.stringContaining('(ROLLCALL_CONSOLE_PROTOCOL)')],
      [EXIT.ended, expect.stringContaining('(ROLLCALL_CONSOLE_ENDED)')],
    ])
  })
})

test('watch prints a service with nine thousand instances', async () => {
  const { registry, socket } = await open()
  for (let each = 0; each < 9_000; each++) {
    registry.register({ name: 'Big', version: '1.0.0', metadata: { text: 'x'.repeat(2_000) } })
  }
  const { code } = await runCommand(['watch', 'Big', '--count', '1', '--json', ...socket])
  expect(code).toBe(EXIT.ok)
})
