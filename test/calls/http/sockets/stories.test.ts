import { expect, onTestFinished, test } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import { observer } from '../../../cluster/scripted.ts'
import { keptLog } from '../../../support/kept-log.ts'
import { addServer, says, type Answer, type TestServer } from '../servers.ts'

const works = says('ok')
const failsToPay: Answer = ({ url }, response) => response.writeHead(url === '/pay' ? 500 : 200).end()

/** Real servers of 1.0.0 and 1.0.1. Only the pauses of outliers run on virtual time. */
async function setUp(old: Answer[], fresh: Answer[] = [], safeRollouts = true) {
  const { logger, warnings } = keptLog()
  const { registry, clock } = await observer({ safeRollouts, logger })
  onTestFinished(() => registry.close())
  const servers: TestServer[] = []
  for (const answer of old) servers.push(await addServer(registry, answer))
  for (const answer of fresh) servers.push(await addServer(registry, answer, { version: '1.0.1' }))
  const client = createFetch(registry)
  const call = (path = '/', init = {}) => client(`service://Web${path}`, init)
  /** Returns how many fail. It reads no error page. */
  async function failuresIn(
    count: number,
    send: (at: number) => Promise<Response> = () => call(),
    gapMs = 50,
  ) {
    let failures = 0
    for (const { requests } of servers) requests.length = 0
    for (let done = 0; done < count; done++) {
      const response = await send(done).catch(() => undefined)
      if (response?.ok) await response.text()
      else failures++
      await clock.advance(gapMs)
    }
    return failures
  }
  const loads = () => servers.map(({ requests }) => requests.length)
  const ejections = () => registry.history('Web').filter(({ kind }) => kind === 'outlier').length
  return { registry, clock, warnings, call, failuresIn, loads, ejections }
}

/** A user who leaves when `leaves` gets the request. */
function impatient() {
  let controller: AbortController
  return {
    init: () => ({ signal: (controller = new AbortController()).signal }),
    leaves: () => controller.abort(),
  }
}

test('a version with one broken route loses its calls, and is named', async () => {
  const { call, failuresIn, warnings } = await setUp([works, works], [failsToPay, failsToPay])
  expect(await failuresIn(300, (at) => call(at % 5 === 0 ? '/pay' : '/'))).toBeLessThanOrEqual(12)
  expect(warnings).toEqual([
    expect.stringMatching(/calls to Web 1.0.1 have failed, and 1.0.0 has failed 0 of/),
  ])
})

test.each([
  [500, true],
  [503, false],
])('the load is even 3 s after an outage with %i (safeRollouts: %s)', async (status, isSafe) => {
  let repaired = 0
  const answers = [0, 1, 2].map(
    (at): Answer =>
      (_, response) =>
        response.writeHead(at < repaired ? 200 : status).end(),
  )
  const { failuresIn, loads } = await setUp(answers, [], isSafe)
  await failuresIn(100, undefined, 400)
  repaired = 1
  await failuresIn(20)
  repaired = 3
  await failuresIn(60)
  expect([await failuresIn(30), loads()]).toEqual([0, [10, 10, 10]])
})

test('a request that fails everywhere makes no outlier', async () => {
  const { call, failuresIn, ejections, warnings } = await setUp([failsToPay, failsToPay, failsToPay])
  expect(await failuresIn(120, (at) => call(at % 40 < 20 ? '/' : '/pay'))).toBe(60)
  expect([ejections(), warnings]).toEqual([0, []])
})

test('a large error page counts at its headers', async () => {
  const { failuresIn } = await setUp([works], [says('x'.repeat(500_000), 500)])
  expect(await failuresIn(15)).toBe(5)
})

test('a release that hangs is avoided although the clients of the proxy give up first', async () => {
  const user = impatient()
  const { registry, failuresIn, ejections } = await setUp([works], [user.leaves])
  const proxy = await serveProxy(registry, { port: 0, routes: [{ service: 'Web' }] })
  onTestFinished(() => proxy.close())
  const send = () => fetch(proxy.url, user.init())
  expect(await failuresIn(5, send)).toBe(5)
  await expect.poll(ejections).toBe(1)
  expect(await failuresIn(10, send)).toBe(0)
})

test('if the call that tests an outlier is cancelled, only one more call tests it', async () => {
  const user = impatient()
  let answer = says('', 500)
  const { call, clock, failuresIn, loads } = await setUp([works], [(...args) => answer(...args)])
  await failuresIn(5)
  await clock.advance(1_000)
  answer = user.leaves
  expect(await failuresIn(1, () => call('/', user.init()))).toBe(1)
  answer = says('', 500)
  await Promise.all([call(), call(), call(), call()])
  expect(loads()).toEqual([3, 2])
})

test('four broken instances of six are all avoided', async () => {
  const { failuresIn } = await setUp([works, works, ...Array<Answer>(4).fill(says('', 500))])
  expect(await failuresIn(60, undefined, 1)).toBe(20)
})

test('users who leave their long polls on all instances make no outlier', async () => {
  const user = impatient()
  const { call, failuresIn, ejections } = await setUp([user.leaves, user.leaves])
  expect([await failuresIn(30, () => call('/', user.init())), ejections()]).toEqual([30, 0])
})

test('a good release keeps its calls while 2 % of all calls fail', async () => {
  const { call, failuresIn, loads, warnings } = await setUp([failsToPay], [failsToPay])
  await failuresIn(300, (at) => call(at % 50 === 0 ? '/pay' : '/'))
  expect([loads(), warnings]).toEqual([[0, 300], []])
})

test('a heavy bad user does not send the others to an old version that answers 404', async () => {
  const { call, failuresIn, loads, warnings } = await setUp([says('', 404)], [failsToPay, failsToPay])
  await failuresIn(300, (at) => call(at % 15 === 0 ? '/' : '/pay'), 10)
  expect(loads()[0]).toBeLessThanOrEqual(5)
  expect(warnings).toEqual([])
})

test('without the option, a 500 whose body breaks off is an error', async () => {
  const breaksOff: Answer = (_, response) => response.writeHead(500).write('…', () => response.destroy())
  const { call, registry } = await setUp([breaksOff], [], false)
  await expect(call().then((response) => response.text())).rejects.toThrow('terminated')
  expect(registry.diagnostics().calls).toEqual({ Web: { ok: 0, error: 1 } })
})

test('without the option, a release is named if its calls end by a signal with a time limit', async () => {
  let controller: AbortController
  const timesOut = () => controller.abort(new DOMException('', 'TimeoutError'))
  const { call, clock, failuresIn, registry, warnings } = await setUp([works], [timesOut], false)
  await failuresIn(5, () => call('/', { signal: (controller = new AbortController()).signal }))
  const [{ findings }] = await Promise.all([registry.examine(), clock.advance(20_000)])
  expect([warnings.length, findings]).toMatchObject([1, [{ code: 'failing-version' }]])
})

test('a release that breaks is avoided where 404 is the usual answer', async () => {
  let answer = works
  const { failuresIn, loads } = await setUp([says('', 404)], [(...args) => answer(...args)])
  await failuresIn(3)
  answer = says('', 500)
  await failuresIn(100)
  expect(loads()[1]).toBeLessThanOrEqual(30)
})
