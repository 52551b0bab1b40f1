import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, onTestFinished, test, vi } from 'vitest'
import { call } from '../../../src/console/client/call.ts'
import { waitFor } from '../../support/wait-for.ts'
import { pipe, runLines } from '../fixtures.ts'
import { spawnCommand, startConsoleProcess, type Run } from '../processes.ts'

function fakeIntervals() {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
}

async function hang(server: Run) {
  server.type('\n')
  await waitFor(() => expect(server.out()).toContain('hangs'))
}

async function expectTimeout(result: Promise<unknown>) {
  const failed = vi.fn()
  result.catch(failed)
  await waitFor(() => {
    vi.advanceTimersByTime(31_000)
    expect(failed.mock.calls).toMatchObject([[{ code: 'ROLLCALL_CONSOLE_TIMEOUT' }]])
  })
}

test.each([
  ['command', (path: string) => call(path, 'nodes', {}).next()],
  ['script', (path: string) => pipe(path).end],
  ['terminal', (path: string) => pipe(path, { isTTY: true }).end],
])('a %s gives up on a process that hangs', async (_, ask) => {
  const server = await startConsoleProcess()
  await hang(server)
  fakeIntervals()
  await expectTimeout(ask(server.path))
})

test('a quiet watch lasts until its process hangs', async () => {
  const server = await startConsoleProcess()
  const { path } = server
  fakeIntervals()
  const watch = call(path, 'watch', { name: 'Mail' })
  await watch.next()
  for (let round = 0; round < 20; round++) {
    vi.advanceTimersByTime(3_000)
    await runLines(path, '')
  }
  await runLines(path, "void registry.register({ name: 'Mail', version: '1.0.0' })")
  expect((await watch.next()).value.instances).toHaveLength(1)
  await hang(server)
  await expectTimeout(watch.next())
})

test('a quiet stream from a URL lasts until its process hangs', async () => {
  let requests = 0
  const server = createServer((_, response) => {
    if (++requests === 1) response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
    else if (requests === 2) response.end()
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const run = spawnCommand([
    'watch',
    'Mail',
    '--url',
    `http://127.0.0.1:${server.address().port}`,
    '--http-timeout-ms',
    '1000',
  ])
  expect(await run.code).toBe(4)
  expect(requests).toBe(3)
})
