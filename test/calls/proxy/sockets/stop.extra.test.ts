import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { addServer, echoes, hangs, type Answer } from '../../http/servers.ts'
import { proxyTo } from './proxy-fixture.ts'

const GRACE_MS = 7_000

/** Sends the first of two bytes of a body, and then begins a default stop. `stopped` resolves with its duration. */
async function stopDuringUpload(answer: Answer, timeoutMs: number) {
  const { registry, open } = await proxyTo([])
  const { requests } = await addServer(registry, answer, { timeoutMs })
  const client = await open('POST / HTTP/1.1\nHost: x\nContent-Length: 2\n\na')
  await expect.poll(() => requests.length).toBe(1)
  const began = performance.now()
  return { client, stopped: registry.shutdown({ settleMs: 0 }).then(() => performance.now() - began) }
}

describe('a default stop of the proxy', () => {
  test('waits for an upload within the timeoutMs of its service', async () => {
    const { client, stopped } = await stopDuringUpload(echoes, 15_000)
    await sleep(GRACE_MS + 1_000)
    client.socket.write('b')
    await client.has('POST / ab')
    expect(await stopped).toBeLessThan(14_000)
  })

  test.each<[string, Answer, number, number]>([
    ['a stalled upload when the timeoutMs of its service has passed', hangs, 9_000, 9_000],
    ['a stalled upload after graceMs, if that timeoutMs is shorter', hangs, 5_000, GRACE_MS],
    ['an upload whose response is a stream after graceMs', (_, out) => out.write('half'), 60_000, GRACE_MS],
  ])('cuts %s', async (_, answer, timeoutMs, cutMs) => {
    const { client, stopped } = await stopDuringUpload(answer, timeoutMs)
    expect(await stopped).toBeGreaterThan(cutMs - 1_000)
    expect(await stopped).toBeLessThan(cutMs + 3_000)
    await client.all()
  })
})
