import { Agent } from 'undici'
import { createRegistry } from '../../src/index.ts'
import { createClient } from '../../src/service/index.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { startBackend } from './backend.ts'

const CALLS = 20_000
const CONNECTIONS = 64
const WORK_MS = 50
const ROUNDS = 2

/** Starts all calls at once. */
async function timeBurst(
  call: () => Promise<Response>,
): Promise<{ readonly ms: number; readonly failed: number }> {
  const start = performance.now()
  const results = await Promise.allSettled(
    Array.from({ length: CALLS }, async () => await (await call()).text()),
  )
  return {
    ms: performance.now() - start,
    failed: results.filter(({ status }) => status === 'rejected').length,
  }
}

/** Prints how long far more calls than connections take. The two clients take turns in one process. */
export async function burst(): Promise<void> {
  const { cluster, address, end } = await startBackend(WORK_MS)
  const registry = await createRegistry(cluster)
  const web = await registry.waitFor('web', undefined, { timeoutMs: 60_000 })
  const pool = { connections: CONNECTIONS }
  const client = createClient(
    registry,
    { name: web.name, version: web.version },
    { pool, deadlineMs: 120_000 },
  )
  const agent = new Agent(pool)
  const url = address.includes('://') ? address : `http://${address}`
  const rows: string[][] = []
  while (rows.length < ROUNDS) {
    const plain = await timeBurst(() => fetch(url, { dispatcher: agent as never }))
    const own = await timeBurst(() => client('/'))
    rows.push([
      ...[plain, own].map(({ ms, failed }) => `${formatTime(ms)}, ${failed} failed`),
      (own.ms / plain.ms).toFixed(2),
    ])
  }
  await Promise.all([client.close(), agent.close(), registry.close(), end()])
  console.log(markdownTable(['fetch', 'createClient', 'ratio'], rows))
}
