import { join } from 'node:path'
import { expect, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { serveHttp } from '../../../src/http/server.ts'
import { makeFolder, runLines, startRegistry } from '../../console/fixtures.ts'
import { linesOf, runCommand } from '../run-command.ts'

test('a lookup with a key names its holder, also if it finds nothing', async () => {
  const registry = await startRegistry()
  const instance = registry.register({ name: 'Docs', version: '1.0.0' })
  await using console = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  await using server = await serveHttp(registry, { port: 0 })
  using hold = await registry.hold('Docs', 'doc-7')
  const held = /It has held "doc-7" since \d{4}-/
  const ways = [
    ['--socket', console.path],
    ['--url', server.url],
  ]
  const lookUp = (key: string, flags: readonly string[]) =>
    runCommand(['lookup', 'Docs', '--balance', 'owner', '--key', key, ...flags])

  expect(
    await runLines(console.path, "lookup('Docs', undefined, { balance: 'owner', key: 'doc-7' })\n"),
  ).toMatch(held)
  for (const flags of ways) {
    expect(linesOf((await lookUp(hold.key, flags)).out).slice(2)).toEqual([expect.stringMatching(held)])
    expect(linesOf((await lookUp('free', flags)).out)).toHaveLength(2)
  }
  instance.unregister()
  for (const flags of ways) {
    const { code, errors } = await lookUp(hold.key, flags)
    expect([code, linesOf(errors)[1]]).toEqual([EXIT.notFound, expect.stringMatching(held)])
  }
})
