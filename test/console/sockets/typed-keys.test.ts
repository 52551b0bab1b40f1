import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { endpoints } from '../../../src/console/endpoints.ts'
import { CONSOLE_SCHEMA, encodeMessage, MessageReader } from '../../../src/console/message.ts'
import type { ConsoleMessage } from '../../../src/console/message.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { waitFor } from '../../support/wait-for.ts'
import { makeFolder, startRegistry } from '../fixtures.ts'

/** Types keys into a session with a terminal, one at a time. Returns a function that gives the output so far. */
async function typeKeys(keys: string): Promise<() => string> {
  const registry = await startRegistry()
  const many = Array.from({ length: 300 }, (_, at) => `many-a${at}`)
  for (const name of ['Orders', 'Orders', 'Mail', 'Maps', String.raw`it's\'`, ...many, 'many-b']) {
    registry.register({ name, version: '1.0.0' })
  }
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  const socket = await endpoints.connectTo(path)
  onTestFinished(() => void socket.destroy())
  const reader = new MessageReader<ConsoleMessage>(CONSOLE_SCHEMA)
  let shown = ''
  socket.on('data', (chunk: Buffer) => {
    for (const message of reader.read(chunk) ?? []) if (message.kind === 'output') shown += message.text
  })
  socket.write(encodeMessage({ kind: 'hello', terminal: true, colours: false, columns: 200, rows: 24 }))
  for (const text of keys) socket.write(encodeMessage({ kind: 'input', text }))
  return () => shown
}

test.each([
  ["lookup('Or\t", /lookup\('Orders'/],
  ['registry.explain( "Or\t', /explain\( "Orders"/],
  ["lookup('Ma\t\t", /Mail' +Maps'/],
  ["services('Mail', { node: 'b\t", /node: 'billing-1'/],
  ["services('it\t).length + 41\r", /\n42\r?\n/],
  ["lookup('man\t\t\t", /many-a0'[^]*many-b'/],
  ["services('billing-1').length\r", /services of the node/],
  ['diagn\t', /diagnostics/],
])('Tab completes %j', async (keys, expected) => {
  const shown = await typeKeys(keys)
  await waitFor(() => expect(shown()).toMatch(expected))
})

test.each([
  ["history('Mail')\r", /Mail 1\.0\.0/],
  ["why('Mail', '1.0.0', { at: Date.now() })\r", /Mail 1\.0\.0 on billing-1 is returned/],
  ['`${(await examine()).views[0].name} answered`\r', /billing-1 answered/],
])('the session answers %j', async (keys, expected) => {
  const shown = await typeKeys(keys)
  await waitFor(() => expect(shown()).toMatch(expected))
})
