import { execFile } from 'node:child_process'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { LAST_RELEASE } from './project.ts'
import { testWithRelease } from './release.ts'

/** Uses a registry of one copy with the calls, the proxy and the console of another. Prints how each call has ended. */
const programOf = (own: string, other: string, safeRollouts: boolean) => {
  const from = (project: string, name: string) => JSON.stringify(createRequire(`${project}/`).resolve(name))
  return `
    import { execFile } from 'node:child_process'
    import { once } from 'node:events'
    import { mkdtempSync, rmSync } from 'node:fs'
    import { createServer } from 'node:http'
    import { tmpdir } from 'node:os'
    import { Client, credentials } from '@grpc/grpc-js'
    import { createRegistry } from ${from(own, 'rollcall')}
    import { openConsole } from ${from(other, 'rollcall/console')}
    import { createFetch } from ${from(other, 'rollcall/fetch')}
    import { CHANNEL_OPTIONS, registerResolver } from ${from(other, 'rollcall/grpc')}
    import { serveHttp } from ${from(other, 'rollcall/http')}
    import { serveProxy } from ${from(other, 'rollcall/proxy')}

    const registry = await createRegistry(${safeRollouts} ? { safeRollouts: true } : {})
    async function serve(name, answer, more) {
      const server = createServer(answer).listen(0, '127.0.0.1')
      await once(server, 'listening')
      registry.register({ name, version: '1.0.0', address: '127.0.0.1:' + server.address().port, ...more })
      return server
    }
    const user = new AbortController()
    await serve('Billing', (request, response) => response.end())
    await serve('Starting', () => {}, { state: 'starting' })
    await serve('Broken', (request, response) => response.writeHead(500).end())
    await serve('Busy', (request, response) => response.writeHead(503).end(), { retry: { limit: 1, afterMs: 0 } })
    await serve('Resets', (request) => request.socket.destroy())
    await serve('Hangs', () => {}, { timeoutMs: 100 })
    await serve('Left', () => user.abort())
    const gone = await serve('Gone', () => {})

    const call = createFetch(registry)
    const names = ['Billing', 'Unknown', 'Starting', 'Broken', 'Busy', 'Resets', 'Hangs', 'Gone']
    const routes = names.map((service) => ({ service, path: '/' + service }))
    const proxy = await serveProxy(registry, { host: '127.0.0.1', port: 0, routes })
    const api = await serveHttp(registry, { host: '127.0.0.1', port: 0 })
    gone.close()
    const endOf = (call) => call.then(({ status }) => status, (error) => error.name === 'AbortError' ? 'aborted' : error.code ?? String(error))
    const seen = {}
    for (const name of names)
      seen[name] = [await endOf(call('service://' + name + '/')), await endOf(fetch(new URL(name, proxy.url)))]
    seen.version = await endOf(call('service://Billing/', { requirement: '2.0.0' }))
    seen.function = await endOf(call('service://Billing/', { function: 'pay/0' }))
    seen.deadline = await endOf(call('service://Hangs/', { timeoutMs: 60_000, deadlineMs: 100 }))
    seen.abort = await endOf(call('service://Left/', { signal: user.signal }))
    seen.api = await endOf(fetch(new URL('v1/lookup/Unknown', api.url)))

    registerResolver(registry)
    const grpcCodeOf = (name) => new Promise((resolve) =>
      new Client('rollcall:///' + name, credentials.createInsecure(), CHANNEL_OPTIONS)
        .makeUnaryRequest('/S/M', Buffer.from, String, '', (error) => resolve(error?.code)))
    seen.grpc = [await grpcCodeOf('Unknown'), await grpcCodeOf('Gone')]

    await (await openConsole(registry.tracker)).close()
    const folder = mkdtempSync(tmpdir() + '/copy-')
    const { path } = await openConsole(registry, { path: folder + '/console.sock' })
    const command = ${JSON.stringify(`${other}/node_modules/rollcall/dist/cli/main.js`)}
    seen.console = await new Promise((resolve) =>
      execFile(process.execPath, [command, 'console', path], (error, out, err) => resolve((out + err).trim()))
        .stdin.end("services('Unknown').length\\n"))

    await registry.close()
    rmSync(folder, { recursive: true })
    seen.closed = await endOf(call('service://Billing/'))
    console.log(JSON.stringify(seen))
    process.exit()`
}

const UNAVAILABLE = 14
const EXPECTED = {
  Billing: [200, 200],
  Unknown: ['ROLLCALL_CALL_NOSERVICE', 503],
  Starting: ['ROLLCALL_CALL_NOINSTANCE', 503],
  Broken: [500, 500],
  Busy: [503, 503],
  Resets: ['ROLLCALL_CALL_FAILED', 502],
  Hangs: ['ROLLCALL_CALL_TIMEOUT', 504],
  Gone: ['ROLLCALL_CALL_FAILED', 502],
  version: 'ROLLCALL_CALL_NOVERSION',
  function: 'ROLLCALL_CALL_NOFUNCTION',
  deadline: 'ROLLCALL_CALL_TIMEOUT',
  abort: 'aborted',
  api: 404,
  grpc: [UNAVAILABLE, UNAVAILABLE],
  console: '0',
  closed: 'ROLLCALL_CLOSED',
}

testWithRelease(
  'a dependency with that release works with a registry of this version, and the other way round, also when calls fail',
  async (released) => {
    const present = await projectWithPackage()
    const programs = [
      programOf(present, released, false),
      programOf(present, released, true),
      programOf(released, present, false),
    ]
    for (const program of programs) {
      const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
      expect(JSON.parse(stdout)).toEqual(EXPECTED)
    }
  },
  ['74b88497', 'f28e9b70', '79f86928', LAST_RELEASE],
)
