import { expect, test, vi } from 'vitest'
import { PurgedNodes } from '../../../src/tracker/membership/purged-nodes.ts'
import { StubTransport } from '../stub-transport.ts'

test('killed nodes do not end the dials to a silent one, which may be behind a split', () => {
  const transport = new StubTransport('a')
  const forget = vi.spyOn(transport, 'forget')
  const purged = new PurgedNodes(transport)
  purged.add('silent', true, false)
  for (let n = 0; n < 33; n++) purged.add(`killed ${n}`, true, true)
  expect(forget.mock.calls).toEqual([['killed 0'], ['killed 1']])
})
