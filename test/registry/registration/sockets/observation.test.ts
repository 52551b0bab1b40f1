import { createServer } from 'node:net'
import { createServer as createHttpServer, type ServerResponse } from 'node:http'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { httpProbe } from '../../../../src/index.ts'
import { observer } from '../../../cluster/scripted.ts'
import { keptLog } from '../../../support/kept-log.ts'

/** The server answers with the status in the query. `/hang` and `/head` send nothing, and `/stream` never ends. */
async function setUp(options = {}, service = {}) {
  const { logger, ...log } = keptLog()
  const { registry, clock } = await observer({ logger })
  const server = createHttpServer(({ url }, response) => {
    if (url === '/stream') response.write('…')
    else if (url === '/head') response.writeHead(200)
    else if (url !== '/hang') response.writeHead(Number(url!.split('?')[1] ?? 200)).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close().closeAllConnections()
    return registry.close()
  })
  const origin = `http://127.0.0.1:${server.address().port}`
  const registration = registry.register(
    { name: 'Web', version: '1.0.0', address: origin, ...service },
    { server },
  )
  const listeners = server.listeners('request')
  let result: boolean | undefined
  void registration.whenReady({ observeMs: 5_000, ...options }).then((isReady) => (result = isReady))
  const after = (ms: number) => clock.advance(ms).then(() => result)
  async function send(path: string, count = 1, headers = {}) {
    for (let done = 0; done < count; done++) await fetch(origin + path, { headers })
  }
  /** Returns a function with which the caller gives up. */
  async function hang(path = '/hang') {
    const controller = new AbortController()
    fetch(origin + path, { signal: controller.signal }).catch(() => undefined)
    const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
    return () => {
      controller.abort()
      return once(response, 'close')
    }
  }
  return { ...log, registry, registration, server, listeners, origin, after, send, hang }
}

test('an instance without requests passes after observeMs, warns of that, and leaves the server alone', async () => {
  const { after, warnings, server, listeners } = await setUp()
  expect([await after(4_900), await after(1_000)]).toEqual([undefined, true])
  expect(warnings).toEqual([
    expect.stringContaining('Web 1.0.0 has passed: it had no request, so it is untested'),
  ])
  expect(server.listeners('request')).toEqual(listeners)
})

test('an instance that drains does not pass', async () => {
  const { after, warnings, registration } = await setUp()
  await after(1_000)
  void registration.drain({ graceMs: 8_000 })
  expect([await after(6_000), await after(3_000), warnings]).toEqual([undefined, false, []])
})

test('failures stall it however old they are, until enough requests have succeeded', async () => {
  const { after, send, warnings } = await setUp()
  await send('/pay?500', 2)
  await send('/?404', 37)
  expect(await after(60_000)).toBeUndefined()
  expect(warnings).toEqual(
    Array(6).fill(expect.stringContaining('2 of its last 39 requests failed (the last at "/pay")')),
  )
  await send('/')
  expect(await after(1_000)).toBe(true)
})

test('at least the latest 200 requests count, and one of them may always fail', async () => {
  const { after, send } = await setUp({ maxErrorRate: 0 })
  await send('/?503')
  await after(200)
  await send('/?503')
  await send('/', 198)
  expect(await after(31_000)).toBeUndefined()
  await send('/')
  expect(await after(1_000)).toBe(true)
})

test.each([
  ['/readyz', {}],
  ['/billing/readyz', {}],
  ['/actuator/health/readiness', {}],
  ['/up', { probePaths: ['/up'] }],
])('a 503 at %s is no failure with %j', async (path, options) => {
  const { after, send } = await setUp(options)
  await send(`${path}?503`, 3)
  expect(await after(6_000)).toBe(true)
})

test('probes hide no failures', async () => {
  const { after, send, origin, warnings } = await setUp()
  await send('/health/records?500')
  await send('/campaigns/7/metrics?500')
  await send('/healthz')
  await send('/', 1, { 'user-agent': 'kube-probe/1.34' })
  await httpProbe(origin)(new AbortController().signal)
  await after(6_000)
  expect(warnings).toEqual([expect.stringContaining('2 of its last 2 requests')])
})

test('other callers do not hide the failures of one that avoids the instance, until that has gone', async () => {
  const { after, send, server, warnings } = await setUp()
  let address = '10.0.0.1'
  server.on('connection', (socket) => Object.defineProperty(socket, 'remoteAddress', { get: () => address }))
  await send('/pay?500', 5)
  address = '10.0.0.2'
  await send('/', 100)
  expect([await after(140_000), await after(20_000)]).toEqual([undefined, true])
  expect(warnings[0]).toContain('for the caller 10.0.0.1: 5 of its last 5 requests failed')
})

test('200 good requests do not hide the failures within 30 s before them', async () => {
  const { after, send } = await setUp()
  await send('/?500', 20)
  await after(29_000)
  await send('/', 210)
  expect(await after(10_000)).toBeUndefined()
  await send('/')
  expect(await after(1_000)).toBe(true)
})

test.each(['/hang', '/head'])('requests to %s fail when a timeoutMs of 30 s ends', async (path) => {
  const { after, hang } = await setUp({}, { timeoutMs: 30_000 })
  const callers = [await hang(path), await hang(path)]
  await after(30_000)
  for (const giveUp of callers) await giveUp()
  expect(await after(60_000)).toBeUndefined()
})

test('long polls whose users leave do not count if probePaths has their path', async () => {
  const { after, hang } = await setUp({ probePaths: ['/hang'] })
  for (const giveUp of [await hang(), await hang()]) await giveUp()
  expect(await after(6_000)).toBe(true)
})

test('open streams pass at once', async () => {
  const { after, send } = await setUp()
  await send('/stream', 3)
  expect(await after(6_000)).toBe(true)
})

test.each([true, false])(
  'requests without a response fail only if their callers give up: %s',
  async (givesUp) => {
    const { after, send, hang } = await setUp()
    const first = await hang()
    expect(await after(6_000)).toBeUndefined()
    const second = await hang()
    await send('/')
    expect(await after(4_500)).toBeUndefined()
    if (givesUp) await Promise.all([first(), second()])
    expect(await after(1_500)).toBe(givesUp ? undefined : true)
  },
)

test('it waits for an instance that has become unready, and ends with the registration', async () => {
  const { after, registration } = await setUp()
  await after(2_000)
  registration.setState('unready')
  expect(await after(10_000)).toBeUndefined()
  registration.unregister()
  expect([await after(0), await registration.whenReady({ observeMs: 1 })]).toEqual([false, false])
})

test('observeMs 0 switches it off', async () => {
  const { after, send, infos } = await setUp({ observeMs: 0 })
  await send('/?500', 3)
  expect(await after(1_000)).toBe(true)
  expect(infos.join()).not.toContain('observes')
})

test('wrong options and servers are errors', async () => {
  const { registry, registration } = await setUp()
  const invalid = (text: string) => ({
    code: 'ROLLCALL_INVALID_ARGUMENT',
    message: expect.stringContaining(text) as string,
  })
  for (const wrong of [
    { observeMs: NaN },
    { observeMs: undefined },
    { maxErrorRate: 5 },
    { probePaths: ['/a', 'b'] },
    { other: 1 },
  ])
    await expect(registration.whenReady({ observeMs: 1, maxErrorRate: 0, ...wrong })).rejects.toMatchObject(
      invalid(Object.keys(wrong)[0]!),
    )
  const tcp = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void tcp.close())
  await once(tcp, 'listening')
  for (const server of [undefined, tcp]) {
    const other = registry.register({ name: 'Other', version: '1.0.0', address: 'other:1' }, { server })
    await expect(other.whenReady({ observeMs: 1 })).rejects.toMatchObject(invalid('needs an HTTP server'))
  }
  await expect(registration.whenReady({ observeMS: 1 })).rejects.toMatchObject(
    invalid('no option "observeMS"'),
  )
  for (const options of [{}, { observeMs: undefined }])
    expect(await registration.whenReady(options)).toBe(true)
})
