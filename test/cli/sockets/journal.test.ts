import { join } from 'node:path'
import { expect, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { makeFolder, startRegistry } from '../../console/fixtures.ts'
import { waitFor } from '../../support/wait-for.ts'
import { linesOf, runCommand } from '../run-command.ts'

/** Billing is ready at the moment `at`, and unready afterwards. */
async function open() {
  const registry = await startRegistry()
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  const billing = registry.register({ name: 'Billing', version: '2.1.0' })
  const at = Date.now()
  await waitFor(() => expect(Date.now()).toBeGreaterThan(at))
  billing.update({ state: 'unready', reason: 'no \u202Edatabase' })
  return { at: new Date(at).toISOString(), socket: ['--socket', path] }
}

const UNREADY = /Z +\d+ +Billing 2\.1\.0 on billing-1 went from ready to unready: no \\u\{202e\}database$/

test('why prints who was returned at a time of the day, and what has changed since', async () => {
  const { at, socket } = await open()
  const { code, out } = await runCommand([
    'why',
    'Billing',
    '--at',
    at.slice('2026-01-31T'.length),
    ...socket,
  ])
  expect(code).toBe(EXIT.ok)
  expect(out).toMatch(`At ${at}, lookups of Billing returned 1 of 1 instance (revision `)
  expect(out).toMatch(/^yes +returned +Billing 2\.1\.0 on billing-1 is returned/m)
  expect(linesOf(out).slice(-3)).toEqual([
    'Changes since:',
    expect.any(String),
    expect.stringMatching(UNREADY),
  ])
})

test('why says that a moment is before the journal, and fails', async () => {
  const { socket } = await open()
  const { code, out } = await runCommand(['why', 'Billing', '--at', '1h', ...socket])
  expect(code).toBe(EXIT.failed)
  expect(out).toMatch(/^What lookups returned at \S+ is not known: the journal of this node begins at 20/)
})

test('history prints the newest records', async () => {
  const { socket } = await open()
  const { out } = await runCommand(['history', 'Billing', '--limit', '1', ...socket])
  expect(linesOf(out)).toEqual([
    expect.stringMatching(/^time +revision +text$/),
    expect.stringMatching(UNREADY),
  ])
})
