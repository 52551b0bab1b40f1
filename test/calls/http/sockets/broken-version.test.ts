import { Registry as Register } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { collectMetrics } from '../../../../src/metrics/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import { observer } from '../../../cluster/scripted.ts'
import { Scrape } from '../../../metrics/scrape.ts'
import { keptLog } from '../../../support/kept-log.ts'
import { addServer, hangs, localRegistry, says, type Answer } from '../servers.ts'

async function setUp(safeRollouts: boolean, broken: Answer) {
  const { logger, warnings } = keptLog()
  const registry = await localRegistry({ safeRollouts, logger })
  await addServer(registry, says('old'))
  await addServer(registry, broken, { version: '1.0.1' })
  return { registry, warnings, call: createFetch(registry) }
}

async function failuresIn(count: number, call: () => Promise<Response>) {
  let failures = 0
  for (let done = 0; done < count; done++) if ((await (await call()).text()) !== 'old') failures++
  return failures
}

test.each([
  { isSafe: true, status: 500, failed: 5, errors: 5, serverErrors: 5 },
  { isSafe: true, status: 503, failed: 5, errors: 5, serverErrors: 5 },
  { isSafe: true, status: 599, failed: 5, errors: 5, serverErrors: 5 },
  { isSafe: true, status: 499, failed: 12, errors: 0, serverErrors: 0 },
  { isSafe: false, status: 500, failed: 12, errors: 0, serverErrors: 12 },
  { isSafe: false, status: 503, failed: 12, errors: 12, serverErrors: 12 },
])(
  'with safeRollouts $isSafe, the status $status fails $failed of 12 calls',
  async ({ isSafe, status, failed, errors, serverErrors }) => {
    const { registry, call, warnings } = await setUp(isSafe, says('new', status))
    const register = new Register()
    collectMetrics(registry, { register })
    expect(await failuresIn(12, () => call('service://Web/'))).toBe(failed)
    expect(registry.diagnostics().calls).toEqual({ Web: { ok: 12 - errors, error: errors } })
    await Scrape.of(register)
    expect((await Scrape.of(register)).samples('server_errors_total')).toEqual([
      { labels: { service: 'Web' }, value: serverErrors },
    ])
    expect(warnings).toHaveLength(Math.sign(serverErrors))
  },
)

test('a 500 is not repeated, and counts although nobody reads its body', async () => {
  const { registry, call } = await setUp(true, (_, response) => response.writeHead(500).write('…'))
  const response = await call('service://Web/', { retry: { limit: 3, afterMs: 0 } })
  await response.body!.cancel()
  expect(response.status).toBe(500)
  await expect.poll(() => registry.diagnostics().calls).toEqual({ Web: { ok: 0, error: 1 } })
})

test('the proxy follows the option of its registry', async () => {
  const { registry } = await setUp(true, says('new', 500))
  const proxy = await serveProxy(registry, { port: 0, routes: [{ path: '/', service: 'Web' }] })
  onTestFinished(() => proxy.close())
  expect(await failuresIn(12, () => fetch(proxy.url))).toBe(5)
})

test.each([
  [true, 'TimeoutError', 1],
  [true, 'AbortError', 0],
  [false, 'TimeoutError', 0],
])(
  'with safeRollouts %s, a signal that ends a wait with a %s counts as %i errors',
  async (isSafe, name, errors) => {
    const controller = new AbortController()
    const { registry, call } = await setUp(isSafe, () => controller.abort(new DOMException('', name)))
    await expect(call('service://Web/', { signal: controller.signal })).rejects.toMatchObject({ name })
    expect(registry.diagnostics().calls['Web']?.error ?? 0).toBe(errors)
  },
)

test.each([{}, { method: 'POST', body: '{}' }])(
  'an instance that hangs is avoided although deadlineMs is shorter than its own time-out: %j',
  async (init) => {
    const { registry, call } = await setUp(true, hangs)
    const outliersAfterCall = () =>
      call('service://Web/', { ...init, deadlineMs: 100 }).catch(
        () => registry.diagnostics().services.outliers,
      )
    await expect.poll(outliersAfterCall).toBe(1)
    expect(await failuresIn(3, () => call('service://Web/'))).toBe(0)
  },
)

test('a time-out does not count while the source of the body is silent', async () => {
  const controller = new AbortController()
  const { registry, call } = await setUp(true, () => controller.abort(new DOMException('', 'TimeoutError')))
  const body = new ReadableStream({ start: (source) => source.enqueue(Buffer.from('a')) })
  await expect(
    call('service://Web/', { method: 'POST', body, duplex: 'half', signal: controller.signal }),
  ).rejects.toMatchObject({ name: 'TimeoutError' })
  expect(registry.diagnostics().calls).toEqual({})
  expect((await registry.examine()).views[0]!.calls).toEqual([])
})

test('an outlier gets calls again as soon as its answer to the test call begins', async () => {
  const { registry, clock } = await observer({ safeRollouts: true, outlierErrors: 1 })
  onTestFinished(() => registry.close())
  await addServer(registry, (_, response) => response.write('a stream without end'))
  registry.acquire('Web').report('error')
  await clock.advance(1_000)
  const response = await createFetch(registry)('service://Web/')
  expect(registry.diagnostics().services.outliers).toBe(0)
  await response.body!.cancel()
})
