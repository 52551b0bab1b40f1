import { expect, test } from 'vitest'
import { projectWith, shell, writeFiles } from './project.ts'

/** Uses each part that needs an optional package, and prints its result or its error. */
const PROGRAM = `import { spawn } from 'node:child_process'
  import { once } from 'node:events'
  import { createServer } from 'node:http'
  import { createInterface } from 'node:readline'
  import * as grpc from '@grpc/grpc-js'
  import prom from 'prom-client'
  import { createRegistry } from 'rollcall'
  import { createFetch, dispatcher } from 'rollcall/fetch'
  import { CHANNEL_OPTIONS, registerResolver } from 'rollcall/grpc'
  import { collectMetrics } from 'rollcall/metrics'
  import { observeMetrics } from 'rollcall/opentelemetry'
  import { serveProxy } from 'rollcall/proxy'

  const registry = await createRegistry()
  const server = createServer((_, response) => {
    response.writeEarlyHints({ link: '</a.css>; rel=preload; as=style' })
    response.writeHead(404, { answer: 'paid' }).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = '127.0.0.1:' + server.address().port
  registry.register({ name: 'Web', version: '1.0.0', address, timeoutMs: 60000 })
  const answerOf = async (call) => (await call).headers.get('answer')

  const parts = {
    service: () => answerOf(createFetch(registry)('service://Web')),
    host: () => answerOf(createFetch(registry, { domain: 'svc' })('http://' + address)),
    // The methods that the fetch of Node has. It reads the raw headers.
    'new handler': () => new Promise((resolve, reject) =>
      dispatcher(registry).dispatch({ origin: 'http://web.rollcall', path: '/', method: 'GET' }, {
        onRequestStart() {},
        onResponseStart: ({ rawHeaders }, status) => status >= 200 && resolve(String(rawHeaders?.[1])),
        onResponseError: (_, error) => reject(error),
      })),
    proxy: async () => answerOf(fetch((await serveProxy(registry, { port: 0, routes: [{ service: 'Web' }] })).url)),
    metrics: async () => (collectMetrics(registry), /^rollcall_instances.*"Web".* 1$/m.test(await prom.register.metrics())),
    async agent() {
      const agent = spawn('node_modules/.bin/rollcall', ['agent', '--listen', '127.0.0.1:0', '--http-port', '0', '--json'])
      try {
        for await (const line of createInterface(agent.stdout)) {
          const { url } = JSON.parse(line)
          if (url) return /^rollcall_nodes|ROLLCALL_METRICS_ABSENT.*/m.exec(await (await fetch(url + '/metrics')).text())[0]
        }
      } finally {
        agent.kill()
      }
    },
    opentelemetry: () => (observeMetrics(registry).stop(), 'observed'),
    async grpc() {
      registerResolver(registry)
      const same = (bytes) => bytes
      const echo = new grpc.Server()
      echo.register('/a/b', ({ request }, answer) => answer(null, request), same, same, 'unary')
      const port = await new Promise((resolve) =>
        echo.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_, port) => resolve(port)))
      registry.register({ name: 'Echo', version: '1.0.0', address: '127.0.0.1:' + port })
      const client = new grpc.Client('rollcall:///Echo', grpc.credentials.createInsecure(), CHANNEL_OPTIONS)
      return new Promise((resolve) =>
        client.makeUnaryRequest('/a/b', same, String, Buffer.from('paid'), (error, text) => resolve(text ?? error.message)))
    },
  }
  const results = {}
  for (const [name, use] of Object.entries(parts))
    results[name] = await Promise.resolve().then(use).catch(({ code, message }) => code + ' ' + message)
  console.log(JSON.stringify(results))
  process.exit()`

async function resultsWith(packages: string): Promise<unknown> {
  const project = await projectWith(`--save-exact ${packages}`)
  await writeFiles(project, { 'parts.mjs': PROGRAM })
  return JSON.parse(await shell(project, 'node parts.mjs'))
}

const needs = (version: string): unknown =>
  expect.stringMatching(new RegExp(`^ROLLCALL_PACKAGE_MISMATCH .*${version}`))

test('each part works with the oldest version that the manual names', async () => {
  expect(await resultsWith('prom-client@13.0.0 @opentelemetry/api@1.3.0 @grpc/grpc-js@1.14.0')).toEqual({
    service: 'paid',
    host: 'paid',
    'new handler': 'paid',
    proxy: 'paid',
    metrics: true,
    agent: 'rollcall_nodes',
    opentelemetry: 'observed',
    grpc: 'paid',
  })
})

test('older versions do not stop the install, and a part that cannot work says what it needs', async () => {
  // The program has its own undici, and rollcall does not use that one.
  expect(await resultsWith('undici@7 prom-client@12 @opentelemetry/api@1.2 @grpc/grpc-js@1.13')).toEqual({
    service: 'paid',
    host: 'paid',
    'new handler': 'paid',
    proxy: 'paid',
    metrics: needs('13 or later'),
    agent: expect.stringContaining('ROLLCALL_METRICS_ABSENT') as unknown,
    opentelemetry: needs('1.3 or later'),
    grpc: needs('grpc-js@1.14'),
  })
})
