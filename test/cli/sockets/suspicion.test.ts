import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { httpHandler } from '../../../src/http/handler.ts'
import { serveHttp } from '../../../src/http/server.ts'
import { cluster, SimulatedNetwork } from '../../../src/testing/index.ts'
import type { Three } from '../../cluster/scenario.ts'
import { makeFolder, runLines } from '../../console/fixtures.ts'
import { linesOf, runCommand } from '../run-command.ts'

/** Node `a` suspects `b`. Both `b` and `c` have an instance of Stock. */
async function withSuspect(net: SimulatedNetwork) {
  const [a, b, c] = (await cluster(3, { net, flush: 'eager' })) as Three
  b.registry.register({ name: 'Stock', version: '2.0.0' })
  c.registry.register({ name: 'Stock', version: '1.0.0' })
  await net.run(1_000)
  const earlier = a.registry.services()
  net.isolate(b)
  await net.run(20_000)
  return { registry: a.registry, earlier }
}

test('every table of instances shows the suspicion, and JSON has the plain instances', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const { registry, earlier } = await withSuspect(net)
  await using console = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  await using server = await serveHttp(registry, { port: 0 })
  const lists = [inspect(registry.services()), await runLines(console.path, 'services()\n')]
  const lookups = [await runLines(console.path, "lookup('Stock', '2.0.0')\n")]
  for (const flags of [
    ['--socket', console.path],
    ['--url', server.url],
  ]) {
    lists.push((await runCommand(['services', ...flags])).out)
    lookups.push((await runCommand(['lookup', 'Stock', '2.0.0', ...flags])).out)
    expect((await runCommand(['services', '--json', ...flags])).out).toBe(`${JSON.stringify(earlier)}\n`)
  }
  const head: unknown = expect.stringMatching(/ state +suspicion /)
  const suspected: unknown = expect.stringMatching(/^Stock +2\.0\.0 .* ready +un(answered|reachable) /)
  const healthy: unknown = expect.stringMatching(/^Stock +1\.0\.0 .* ready(?! +un)/)
  for (const table of lists) expect(linesOf(table)).toEqual([head, suspected, healthy])
  for (const table of lookups) expect(linesOf(table)).toEqual([head, suspected])
  expect(inspect(earlier)).not.toContain('suspicion')
})

test('behind a proxy that does not pass the nodes, the table comes with a warning', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const handle = httpHandler((await withSuspect(net)).registry, { allowAnyone: true })
  const proxy = createServer((request, response) => {
    if (request.url === '/v1/nodes') response.writeHead(403).end()
    else handle(request, response)
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  onTestFinished(() => proxy.close().closeAllConnections())
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  const { code, out, errors } = await runCommand(['services', '--url', url])
  expect([code, linesOf(out).length]).toEqual([EXIT.ok, 3])
  expect(errors).toContain('the table shows no suspicions')
  expect(await runCommand(['services', '--json', '--url', url])).toMatchObject({ code: EXIT.ok, errors: '' })
})
