import { join } from 'node:path'
import { expect, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { printExamination } from '../../../src/console/output/examination.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { makeFolder, startRegistry } from '../../console/fixtures.ts'
import { waitFor } from '../../support/wait-for.ts'
import { linesOf, runCommand, startCommand } from '../run-command.ts'

/** The timeout is too short to ask twice, so the tests need no pause. */
async function open() {
  const registry = await startRegistry()
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  return { registry, doctor: ['doctor', '--socket', path, '--timeout-ms', '1000'] }
}

test('the exit code says how grave the findings are', async () => {
  const { registry, doctor } = await open()
  const healthy = await runCommand(doctor)
  expect(healthy.code).toBe(EXIT.ok)
  expect(healthy.out).toMatch(/^No findings\. 1 of 1 nodes answered billing-1 in \d+ ms\.\n$/)

  registry.freeze()
  expect((await runCommand(doctor)).code).toBe(EXIT.warning)

  registry.unfreeze()
  registry.register({ name: 'Mail', version: '1.0.0', state: 'unready' })
  const { code, out } = await runCommand(doctor)
  expect(code).toBe(EXIT.critical)
  expect(linesOf(out).map((line) => line.trim().split(' ')[0])).toEqual([
    'CRITICAL',
    'evidence',
    'reported',
    'cause',
    'advice',
    'runbook',
    '',
    '1',
    'The',
  ])
})

test('--watch prints one line of JSON for each change, and ends with the last exit code', async () => {
  const { registry, doctor } = await open()
  const run = startCommand([...doctor, '--watch', '--count', '2', '--json'])
  await waitFor(() => expect(run.out()).toContain('\n'))
  registry.freeze()
  expect(await run.code).toBe(EXIT.warning)
  expect(linesOf(run.out()).map((line): unknown => JSON.parse(line))).toMatchObject([
    { findings: [] },
    { findings: [{ code: 'node-frozen' }], views: [{ frozen: true }] },
  ])
})

test('a wrong timeout is an error of usage', async () => {
  const { doctor } = await open()
  const { code, errors } = await runCommand([...doctor.slice(0, -2), '--timeout-ms', '5'])
  expect([code, errors]).toEqual([EXIT.usage, expect.stringContaining('from 1000 to 600000')])
})

test('names of peers cannot control the terminal', async () => {
  const { registry } = await open()
  registry.register({ name: 'Mail\u202e', version: '1.0.0', state: 'unready' })
  expect(printExamination(await registry.examine({ timeoutMs: 1_000 }))).toContain('Mail\\u{202e} has no')
})
