import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { Command } from 'commander'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { remoteNodeOf } from '../../../src/cli/remote/remote-node.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { promRegistryOf } from '../../../src/console/server/metrics-text.ts'
import { httpHandler } from '../../../src/http/handler.ts'
import type { HttpServerOptions } from '../../../src/http/options.ts'
import { serveHttp } from '../../../src/http/server.ts'
import { makeCertificate } from '../../support/certificate.ts'
import { makeFolder, startRegistry } from '../../console/fixtures.ts'
import { spawnCommand } from '../../console/processes.ts'
import { waitFor } from '../../support/wait-for.ts'
import { linesOf, runCommand, startCommand } from '../run-command.ts'

afterEach(() => vi.unstubAllEnvs())

const TOKEN = 'a-token-of-sufficient-length'

/** Starts a node that has a console and an HTTP API. */
async function open(options: HttpServerOptions = {}) {
  const registry = await startRegistry()
  registry.register({ name: 'Orders', version: '1.2.0', address: 'http://10.0.0.1:80', zone: 'a' })
  registry.register({ name: 'Orders', version: '2.0.0' }).setState('unready')
  for (const name of ['a/b ?ü', '..']) registry.register({ name, version: '1.0.0' })
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  const { url } = await serveHttp(registry, { port: 0, metrics: await promRegistryOf(registry), ...options })
  return { registry, path, url }
}

/** Starts a server that is not rollcall. Returns its URL. */
async function serveOther(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const failure = (code: number, text: string) => ({
  code,
  out: '',
  errors: expect.stringContaining(text) as unknown,
})

describe('the output and the exit code equal those of the console', () => {
  test.each([
    [EXIT.ok, 'services'],
    [EXIT.ok, 'services|Orders'],
    [EXIT.ok, 'services|--node|other'],
    [EXIT.ok, 'nodes'],
    [EXIT.ok, 'lookup|Orders|>=1 <3|--zone|a'],
    [EXIT.ok, 'lookup|Orders|--state|unready'],
    [EXIT.ok, 'lookup|a/b ?ü'],
    [EXIT.ok, 'lookup|..'],
    [EXIT.ok, 'lookup|Orders|--balance|owner|--key|007'],
    [EXIT.ok, 'explain|Orders|--balance|hash|--key|a&b|--versions|highest'],
    [EXIT.notFound, 'lookup|Nothing'],
    [EXIT.notFound, 'lookup|Orders|3.0.0'],
    [EXIT.notFound, 'lookup|Orders|--function|f/1'],
    [EXIT.usage, 'lookup|Orders|~> x'],
    [EXIT.usage, 'lookup|Orders|--state|tired'],
    [EXIT.ok, 'explain|Orders|1.0.0'],
    [EXIT.failed, 'why|Orders|1.0.0|--at|2020-01-01T00:00Z'],
    [EXIT.usage, 'why|Orders|--at|noon'],
    [EXIT.ok, 'history|Orders|--since|1h|--limit|1'],
    [EXIT.ok, 'watch|Orders|--count|1'],
    [EXIT.ok, 'levers'],
    [EXIT.usage, 'watch|Orders|~> x'],
  ])('%i: %s', async (code, line) => {
    const { path, url } = await open()
    for (const args of [line.split('|'), [...line.split('|'), '--json']]) {
      const expected = await runCommand([...args, '--socket', path])
      expect(expected.code).toBe(code)
      expect(await runCommand(['--url', url, ...args])).toEqual(expected)
      expect(await runCommand([...args, '--url', `${url}/`])).toEqual(expected)
    }
  })
})

test.each(['doctor', 'why|Orders|1.0.0', 'why|Orders|--at|00:00'])(
  '%s differs from the console only in its times',
  async (line) => {
    const { path, url } = await open()
    const run = async (...flags: string[]) => {
      const { code, out, errors } = await runCommand([...line.split('|'), ...flags])
      return { code, text: (out + errors).replaceAll(/[\d.,]+/g, '0') }
    }
    const expected = await run('--socket', path)
    expect(expected.text).not.toContain('ROLLCALL_')
    expect(await run('--url', url)).toEqual(expected)
  },
)

test('metrics prints the text of /metrics', async () => {
  const { url } = await open()
  expect((await runCommand(['--url', url, 'metrics'])).out).toMatch(/^# HELP rollcall_/)
})

test('events prints each event, and ends with exit code 3 when the node closes', async () => {
  const { registry, url } = await open()
  const run = startCommand(['--url', url, 'events'])
  await waitFor(() => {
    registry.register({ name: 'Mail', version: '1.0.0' })
    expect(run.out()).not.toBe('')
  })
  expect(linesOf(run.out())[0]).toMatch(/^20.*Z {2}service_up +Mail 1\.0\.0 on billing-1, ready$/)
  await registry.close()
  expect(await run.code).toBe(EXIT.ended)
})

test('a stream may be silent for longer than the time-out', async () => {
  const url = await serveOther((_request, response) => {
    response.writeHead(200, { 'Content-Type': 'text/event-stream' }).write(':\n\n')
    setTimeout(() => response.write('event: isolated\ndata: {}\n\n'), 1_500)
  })
  const run = await runCommand(['--url', url, '--http-timeout-ms', '1000', 'events', '--count', '1'])
  expect(run).toMatchObject({ code: EXIT.ok, out: expect.stringContaining('isolated') as unknown })
})

test('the wait for the doctor includes its own time-out', () => {
  const command = new Command('doctor').option('--socket <path>').option('--timeout-ms <ms>', '', Number)
  command.parse(['--timeout-ms', '120000'], { from: 'user' })
  expect(remoteNodeOf(command, { ROLLCALL_URL: 'http://h' }, expect.unreachable)).toMatchObject({
    timeoutMs: 150_000,
  })
})

test('ROLLCALL_URL names the node, unless --socket does', async () => {
  const { url, path } = await open()
  vi.stubEnv('ROLLCALL_URL', url)
  expect((await runCommand(['nodes'])).out).toContain('billing-1')
  vi.stubEnv('ROLLCALL_URL', 'http://127.0.0.1:1')
  expect((await runCommand(['nodes', '--socket', path])).code).toBe(EXIT.ok)
})

test('the token comes from the environment, or from a file that has priority', async () => {
  const { url } = await open({ readToken: TOKEN })
  const nodes = ['--url', url, 'nodes']
  expect(await runCommand(nodes)).toEqual(failure(EXIT.failed, 'ROLLCALL_HTTP_UNAUTHORIZED'))
  vi.stubEnv('ROLLCALL_TOKEN', TOKEN)
  expect((await runCommand(nodes)).code).toBe(EXIT.ok)
  vi.stubEnv('ROLLCALL_TOKEN', `"${TOKEN}"\r\n`)
  vi.stubEnv('ROLLCALL_READ_TOKEN', '')
  expect(await runCommand(nodes)).toMatchObject({
    code: EXIT.ok,
    errors: 'rollcall: the variable ROLLCALL_READ_TOKEN is empty, so it gives no token\n',
  })
  vi.stubEnv('ROLLCALL_READ_TOKEN', 'two words')
  expect(await runCommand(nodes)).toEqual(
    failure(EXIT.usage, 'ROLLCALL_READ_TOKEN has a token with white space'),
  )
  vi.stubEnv('ROLLCALL_READ_TOKEN', 'wrong')
  expect(await runCommand(nodes)).toEqual(failure(EXIT.failed, 'The bearer token is wrong'))
  const file = join(await makeFolder(), 'token')
  expect(await runCommand([...nodes, '--token-file', file])).toEqual(failure(EXIT.failed, 'CONFIG_FILE'))
  await writeFile(file, `${TOKEN}\n`)
  expect((await runCommand([...nodes, '--token-file', file])).code).toBe(EXIT.ok)
  expect((await runCommand(['--token-file', file, ...nodes])).code).toBe(EXIT.ok)
})

test.each([
  ['--url http://127.0.0.1:1 nodes', EXIT.absent, 'ROLLCALL_URL_UNREACHABLE'],
  ['--url http://127.0.0.1:1 drain', EXIT.usage, 'The command drain has no HTTP route'],
  ['--url http://127.0.0.1:1 console', EXIT.usage, 'The command console has no HTTP route'],
  ['--url http://127.0.0.1:1 agent', EXIT.usage, 'ROLLCALL_URL_NO_ROUTE'],
  ['--url http://127.0.0.1:1 nodes --socket s', EXIT.usage, 'not both'],
  ['--url host:7780 nodes', EXIT.usage, 'must look like'],
  ['--url http://me:hidden@host nodes', EXIT.usage, 'must have no user'],
  ['nodes --token-file f', EXIT.usage, 'need --url'],
  ['nodes --http-timeout-ms 0', EXIT.usage, 'from 1 to'],
])('%s fails', async (line, code, text) => {
  const run = await runCommand(line.split(' '))
  expect(run).toEqual(failure(code, text))
  expect(run.errors).not.toContain('hidden')
})

describe('a server that is not rollcall', () => {
  const JSON_TYPE = { 'Content-Type': 'application/json' }
  const PROBLEM_TYPE = { 'Content-Type': 'application/problem+json' }
  test.each<[string, number, string, RequestListener]>([
    ['is silent', EXIT.absent, 'TIMEOUT', () => undefined],
    ['stops in the body', EXIT.absent, 'TIMEOUT', (_, to) => to.writeHead(200, JSON_TYPE).write('{')],
    ['hangs up', EXIT.ended, 'ENDED', (_, to) => to.writeHead(200, JSON_TYPE).write('{', () => to.destroy())],
    ['redirects', EXIT.failed, 'PROTOCOL', (_, to) => to.writeHead(302, { Location: '/' }).end()],
    ['sends other JSON', EXIT.failed, 'PROTOCOL', (_, to) => to.writeHead(200, JSON_TYPE).end('{}')],
    [
      'sends a code with an escape sequence',
      EXIT.failed,
      'PROTOCOL',
      (_, to) => to.writeHead(400, PROBLEM_TYPE).end(JSON.stringify({ code: '\x1b[2J', detail: '' })),
    ],
  ])('%s', async (_title, code, error, listener) => {
    const args = ['--url', await serveOther(listener), 'nodes']
    if (error === 'TIMEOUT') args.push('--http-timeout-ms', '100')
    expect(await runCommand(args)).toEqual(failure(code, `ROLLCALL_URL_${error}`))
  })
})

test('over https, the command asks only a server whose certificate it trusts', async () => {
  const { folder, cert, key } = await makeCertificate()
  const { registry } = await open()
  const server = createSecureServer({ cert, key }, httpHandler(registry, { allowAnyone: true })).listen(
    0,
    '127.0.0.1',
  )
  await once(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const args = ['services', '--url', `https://127.0.0.1:${(server.address() as AddressInfo).port}`]
  expect((await runCommand(args)).errors).toMatch(/certificate.*ROLLCALL_URL_UNREACHABLE/)
  const trusting = spawnCommand(args, { NODE_EXTRA_CA_CERTS: join(folder, 'ca.pem') })
  await waitFor(() => expect(trusting.out()).toContain('Orders'))
})
