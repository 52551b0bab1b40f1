import { once } from 'node:events'
import { readFile, writeFile, mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry } from '../../../src/index.ts'
import { serve } from '../../../src/service/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { freePort } from '../../support/free-port.ts'
import { keptLog } from '../../support/kept-log.ts'
import { hasIPv6 } from '../../support/loopback.ts'
import { onUnix } from '../../support/systems.ts'

const BILLING = { name: 'Billing', version: '2.1.0' }
const paid = (_, response) => response.end('paid')
const NOBODY = '127.0.0.1:1'

afterEach(() => void vi.unstubAllEnvs())

async function start(options = {}) {
  const { logger, warnings, infos } = keptLog()
  const registry = await createRegistry({ cluster: CLUSTER, logger, ...options })
  onTestFinished(() => registry.close())
  return { registry, warnings, infos }
}

const statusOf = (port, path) =>
  fetch(`http://127.0.0.1:${port}${path}`).then(
    ({ status }) => status,
    (error: unknown) => error.cause.code,
  )

async function listening() {
  const server = createServer(paid)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return server
}

describe('its own server', () => {
  test('answers the probes by the state of the instance, and passes all else on', async () => {
    const [{ registry }, port] = await Promise.all([start(), freePort()])
    let isHealthy = false
    const health = { readiness: { check: () => isHealthy, periodMs: 10 } }
    const serving = serve(registry, BILLING, (_, response) => response.writeHead(418).end(), { port, health })
    await expect.poll(() => statusOf(port, '/healthz')).toBe(200)
    expect(await statusOf(port, '/readyz')).toBe(503)
    isHealthy = true
    const registration = await serving
    expect(registration.instance).toMatchObject({ address: `127.0.0.1:${port}`, state: 'ready' })
    const paths = ['/readyz', '/readyz?verbose', '/readyz/', '/healthzz', '/']
    expect(await Promise.all(paths.map((path) => statusOf(port, path)))).toEqual([200, 200, 418, 418, 418])
    registration.setState('unready')
    expect([await statusOf(port, '/readyz'), await statusOf(port, '/healthz')]).toEqual([503, 200])
  })

  test('leaves the probes to the program with probeRoutes: false', async () => {
    const [{ registry }, port] = await Promise.all([start(), freePort()])
    await serve(registry, BILLING, (_, response) => response.writeHead(418).end(), {
      port,
      probeRoutes: false,
    })
    expect(await statusOf(port, '/readyz')).toBe(418)
  })

  test.each([
    [{}, {}, '127.0.0.1'],
    [{ listen: '0.0.0.0:0', allowAnyone: true, advertise: '127.0.0.1:7400' }, {}, /^(?:::|0\.0\.0\.0)$/],
    [{ allowAnyone: true, advertise: '10.0.0.7:7400' }, {}, '127.0.0.1'],
    [{ allowAnyone: true, advertise: ['127.0.0.1:7400', '10.0.0.7:7400'] }, {}, '127.0.0.1'],
    [{ advertise: 'localhost:7400' }, {}, '127.0.0.1'],
    [{}, { host: '0.0.0.0' }, '0.0.0.0'],
  ])('of a node with %j and the options %j is bound to %s', async (node, options, bound) => {
    const [{ registry }, port] = await Promise.all([start(node), freePort()])
    await serve(
      registry,
      BILLING,
      (request, response) => response.end(request.socket.server.address().address),
      { port, ...options },
    )
    expect(await (await fetch(`http://127.0.0.1:${port}`)).text()).toMatch(bound)
  })

  test.runIf(hasIPv6)('of a node on ::1 answers there', async () => {
    const { registry } = await start({ listen: '[::1]:0' })
    const { address } = (await serve(registry, BILLING, paid)).instance
    expect(address).toMatch(/^\[::1\]:\d+$/)
    expect(await (await fetch(`http://${address}`)).text()).toBe('paid')
  })

  test('takes the variable PORT, unless the option is given', async () => {
    const [{ registry }, port] = await Promise.all([start(), freePort()])
    vi.stubEnv('PORT', ` "${port}"\r`)
    expect((await serve(registry, BILLING, paid)).instance.address).toBe(`127.0.0.1:${port}`)
    await expect(serve(registry, BILLING, paid)).rejects.toMatchObject({
      code: 'ROLLCALL_START_FAILED',
      message: expect.stringContaining(`port ${port}`),
    })
    expect((await serve(registry, BILLING, paid, { port: 0 })).ready).toBe(true)
  })

  test.each([
    ['unregister', (registration) => registration.unregister()],
    ['close', (_, registry) => registry.close()],
    ['shutdown', (_, registry) => registry.shutdown({ settleMs: 0 })],
  ])('ends with %s', async (_, end) => {
    const [{ registry }, port] = await Promise.all([start(), freePort()])
    const registration = await serve(registry, BILLING, paid, { port })
    await end(registration, registry)
    expect(registration.ready).toBe(false)
    expect(await statusOf(port, '/')).toBe('ECONNREFUSED')
  })

  test('keeps a connection, until a request on it finds the server closed', async () => {
    const [{ registry }, port] = await Promise.all([start(), freePort()])
    const registration = await serve(
      registry,
      BILLING,
      (request, response) => {
        if (request.url === '/last') registration.unregister()
        response.end()
      },
      { port },
    )
    const socket = connect(port, '127.0.0.1')
    socket.write(
      ['/first', '/last', '/late'].map((path) => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`).join(''),
    )
    expect((await text(socket)).match(/(?<=Connection: )\S+/g)).toEqual(['keep-alive', 'keep-alive', 'close'])
  })

  test('does not stay if the registration is refused', async () => {
    const [{ registry }, port] = await Promise.all([start(), freePort()])
    await expect(serve(registry, BILLING, paid, { port, health: { nonsense: 1 } })).rejects.toThrow(
      'nonsense',
    )
    expect(await statusOf(port, '/')).toBe('ECONNREFUSED')
  })
})

test('a given server is registered, gets no routes, and stays when the registration ends', async () => {
  const [{ registry }, server] = await Promise.all([start(), listening()])
  vi.stubEnv('PORT', 'ignored')
  const registration = await serve(registry, BILLING, server)
  expect(await (await fetch(`http://${registration.instance.address}/readyz`)).text()).toBe('paid')
  registration.unregister()
  expect(server.listening).toBe(true)
})

test('other nodes know the instance when it resolves', async () => {
  const { registry: seed } = await start()
  const { registry } = await start({ join: seed.addresses })
  await serve(registry, BILLING, paid)
  expect(seed.lookup('Billing').ok).toBe(true)
})

test('ROLLCALL_OBSERVE_MS holds up a release that fails, whatever its probes answer', async () => {
  const [{ registry, warnings }, port] = await Promise.all([start(), freePort()])
  vi.stubEnv('ROLLCALL_OBSERVE_MS', '1000')
  const fails = (_, response) => response.writeHead(500).end()
  void serve(registry, BILLING, fails, { port, probePaths: ['/ping'] }).catch(() => undefined)
  await expect
    .poll(async () => {
      for (const path of ['/healthz', '/readyz', '/pay']) await statusOf(port, path)
      return warnings.join()
    })
    .toMatch(/holds up the rollout.*: (\d+) of its last \1 requests failed/)
  expect(await statusOf(port, '/readyz')).toBe(503)
  expect((await serve(registry, BILLING, fails, { observeMs: 0 })).ready).toBe(true)
})

describe('an end before the instance is ready', () => {
  const pending = async () => {
    const { registry } = await start({ join: NOBODY })
    const serving = serve(registry, BILLING, paid).catch((error: unknown) => error)
    await expect.poll(() => registry.registrations()).toHaveLength(1)
    return { registry, serving }
  }

  test('by a shutdown is no error, waits for its clean-up, and a later service is never announced', async () => {
    const { registry, serving } = await pending()
    const [order, port] = [[], await freePort()]
    const after = () => setTimeout(50).then(() => order.push('after'))
    void registry.shutdown({ settleMs: 50, after })
    const late = serve(registry, { ...BILLING, name: 'Late' }, paid, { port })
    await Promise.all(
      [serving, late].map((each) => each.then(({ active, ready }) => order.push([active, ready]))),
    )
    expect(order).toEqual(['after', [false, false], [false, false]])
    expect([registry.history('Late'), await statusOf(port, '/')]).toEqual([[], 'ECONNREFUSED'])
    expect((await late).instance.name).toBe('Late')
  })

  test('by an earlier shutdown closes a given server, but only after its drain', async () => {
    const [{ registry }, server] = [await start(), await listening()]
    let wasListening
    void registry.shutdown({ after: () => setTimeout(20).then(() => (wasListening = server.listening)) })
    await serve(registry, BILLING, server)
    expect([wasListening, server.listening]).toEqual([true, false])
  })

  test('by a drain of the registration leaves a given server open', async () => {
    const [{ registry }, server] = [await start({ join: NOBODY }), await listening()]
    const serving = serve(registry, BILLING, server)
    await registry.registrations()[0].drain({ graceMs: 0 })
    expect([(await serving).ready, server.listening]).toEqual([false, true])
  })

  test('by a drain of the registration is no error', async () => {
    const { registry, serving } = await pending()
    await registry.registrations()[0].drain({ graceMs: 0 })
    expect((await serving).ready).toBe(false)
  })

  test.each([
    ['ROLLCALL_CLOSED', (registry) => registry.close()],
    ['ROLLCALL_MONITOR_CLOSED', (registry) => registry.registrations()[0].unregister()],
  ])('in another way gives %s', async (code, end) => {
    const { registry, serving } = await pending()
    await end(registry)
    expect(await serving).toMatchObject({
      code,
      message: expect.stringContaining('"Billing" did not become ready'),
    })
  })
})

describe('a node that meets nobody', () => {
  /** Whether it is ready when a node beside it is, which has started later and has the rule of the first node. */
  async function isReadyAsFirst(node, options) {
    const { registry } = await start(node)
    let isReady = false
    void serve(registry, BILLING, paid, options).then(() => (isReady = true), String)
    const witness = await start({ join: NOBODY })
    await serve(witness.registry, BILLING, paid, { aloneMs: 1_500, notify: false })
    return isReady
  }

  test.each([
    [true, 'no seed answers', () => Promise.resolve({ join: [NOBODY, () => []] })],
    [
      false,
      'a seed has another secret',
      async () => ({
        join: [NOBODY, ...(await start({ secret: 'another secret, long enough' })).registry.addresses],
      }),
    ],
    [
      false,
      'a seed has another cluster',
      async () => ({ join: (await start({ cluster: `${CLUSTER}-other` })).registry.addresses }),
    ],
    [
      false,
      'another program answers',
      async () => ({ join: `127.0.0.1:${(await listening()).address().port}` }),
    ],
  ])('with aloneMs is ready: %s, if %s', async (isReady, _, optionsOf) => {
    expect(await isReadyAsFirst(await optionsOf(), { aloneMs: 0 })).toBe(isReady)
  })

  test('is not ready before aloneMs', async () => {
    expect(await isReadyAsFirst({ join: NOBODY }, { aloneMs: 600_000 })).toBe(false)
  })

  test('is not ready while its probe fails', async () => {
    expect(await isReadyAsFirst({ join: NOBODY }, { aloneMs: 0, health: { readiness: () => false } })).toBe(
      false,
    )
  })

  test('is ready after 10 s by default, but only as a seed', async () => {
    const [other, port] = await Promise.all([start({ join: NOBODY }), freePort()])
    const never = serve(other.registry, BILLING, paid).then(() => 'ready', String)
    const startedAt = performance.now()
    const { registry } = await start({ listen: `127.0.0.1:${port}`, join: [`127.0.0.1:${port}`, NOBODY] })
    await serve(registry, BILLING, paid)
    expect(performance.now() - startedAt).toBeGreaterThan(10_000)
    expect(await Promise.race([never, setTimeout(100, 'waits')])).toBe('waits')
  })
})

describe('the supervisor', () => {
  async function underSystemd(script) {
    const folder = await mkdtemp(join(tmpdir(), 'notify-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    await writeFile(join(folder, 'systemd-notify'), `#!/bin/sh\n${script}`, { mode: 0o755 })
    vi.stubEnv('PATH', folder).stubEnv('NOTIFY_SOCKET', join(folder, 'told'))
    return () => readFile(join(folder, 'told'), 'utf8').catch(() => '')
  }

  onUnix('systemd')('systemd is told by the last service', async () => {
    const [{ registry, warnings }, told] = await Promise.all([
      start(),
      underSystemd('echo "$@" >>"$NOTIFY_SOCKET"'),
    ])
    await serve(registry, BILLING, paid, { notify: false })
    expect(await told()).toBe('')
    await serve(registry, BILLING, paid)
    expect([await told(), warnings]).toEqual(['--ready\n', []])
  })

  test('systemd-notify is not run outside such a unit', async () => {
    const [{ registry, warnings }] = await Promise.all([start(), underSystemd('exit 1')])
    vi.stubEnv('NOTIFY_SOCKET', undefined)
    await serve(registry, BILLING, paid)
    expect(warnings).toEqual([])
  })

  onUnix('systemd')('a failure to tell systemd is a warning', async () => {
    const [{ registry, warnings }] = await Promise.all([start(), underSystemd('echo no access >&2; exit 1')])
    expect((await serve(registry, BILLING, paid)).ready).toBe(true)
    expect(warnings).toEqual([expect.stringMatching(/systemd was not told.*no access.*NotifyAccess/s)])
  })
})

test.each([
  [{ port: 70_000 }, {}, 'port is 70000'],
  [{ port: '80' }, {}, 'port is "80"'],
  [{ host: '' }, {}, 'host is ""'],
  [{ notify: 0 }, {}, 'notify is 0'],
  [{ probeRoutes: 0 }, {}, 'probeRoutes is 0'],
  [{ aloneMs: -1 }, {}, 'aloneMs is -1'],
  [{ observeMs: -1 }, {}, 'observeMs is -1'],
  [{ prot: 80 }, {}, 'no option "prot"'],
  [{}, { PORT: 'tcp://10.0.0.1:80' }, 'PORT must be a whole number'],
  [{}, { PORT: '65536' }, 'from 0 to 65535, not "65536"'],
  [{}, { ROLLCALL_OBSERVE_MS: '5s' }, 'ROLLCALL_OBSERVE_MS must be a whole number'],
])('%j with the variables %j registers nothing', async (options, variables, message) => {
  const { registry } = await start()
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
  await expect(serve(registry, BILLING, paid, options)).rejects.toThrow(message)
  expect(registry.history('Billing')).toEqual([])
})

test('wrong arguments are named', async () => {
  const [{ registry }, server] = await Promise.all([start(), listening()])
  await expect(serve(registry, BILLING, { listen() {} })).rejects.toThrow(
    /The handler.*such as an Express app/,
  )
  await expect(serve(registry, BILLING, server, { port: 80 })).rejects.toThrow('must be left out')
  await expect(serve(registry, BILLING, createServer())).rejects.toThrow('does not listen')
  await expect(serve(registry.tracker as never, BILLING, paid)).rejects.toThrow(
    'must come from createRegistry',
  )
})
