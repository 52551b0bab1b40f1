import { expect, test } from 'vitest'
import { dispatcher, type CallError } from '../../../../src/calls/http/index.ts'
import { callFaultyServers, LIGHT_LOAD } from '../faulty-servers.ts'

test('servers are killed in turn: only a POST that was under way fails', async () => {
  const { failures } = await callFaultyServers({
    ...LIGHT_LOAD,
    fault: 'killed',
    client: (registry) => dispatcher(registry),
  })
  const kinds = failures.map(({ method, error }) => `${method} ${(error as CallError).attempts.at(-1)?.why}`)
  expect(kinds.filter((kind) => kind !== 'POST reset')).toEqual([])
  expect(failures.length).toBeLessThanOrEqual(LIGHT_LOAD.servers * LIGHT_LOAD.callers)
})
