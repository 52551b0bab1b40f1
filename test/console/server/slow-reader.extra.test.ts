import { expect, test } from 'vitest'
import { runCommand } from '../../../src/console/server/remote-commands.ts'
import { startRegistry } from '../fixtures.ts'

test('events disconnects a reader that is too slow', async () => {
  const registry = await startRegistry()
  const values = await runCommand(registry, 'events', {}, new AbortController().signal)
  const events = (values as AsyncIterable<unknown, undefined>)[Symbol.asyncIterator]()
  const first = events.next()
  registry.freeze()
  expect((await first).value).toMatchObject({ event: 'degraded', data: { reason: 'frozen' } })
  for (let each = 0; each < 100_001; each++) {
    registry.unfreeze()
    registry.freeze()
  }
  const readAll = async () => {
    while ((await events.next()).done !== true);
  }
  await expect(readAll()).rejects.toThrow(expect.objectContaining({ code: 'ROLLCALL_LIMIT_EXCEEDED' }))
})
