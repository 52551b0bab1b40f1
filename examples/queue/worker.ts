import { setTimeout as sleep } from 'node:timers/promises'
import { createClient, startRegistry } from 'rollcall/service'

// A worker that offers nothing. At SIGTERM or Ctrl-C, it takes no new job, and finishes the one that it has.
//
//   ROLLCALL_LISTEN=127.0.0.1:7400 node examples/queue/queue.ts
//   ROLLCALL_JOIN=127.0.0.1:7400 node examples/queue/worker.ts

// `graceMs` must be longer than the longest job.
const registry = await startRegistry({ graceMs: 20_000, settleMs: 0, until: () => consumer })
const queue = createClient(registry, { name: 'Queue', version: '1.0.0' })
const consumer = consume()

async function consume(): Promise<void> {
  while (!registry.stopping.aborted) {
    try {
      const job = await post('/take')
      console.log(`working on ${job}`)
      await sleep(500)
      await post('/done', job)
    } catch (error) {
      console.error(String(error))
      await sleep(500)
    }
  }
}

async function post(path: string, body = ''): Promise<string> {
  const response = await queue(path, { method: 'POST', body })
  if (!response.ok) throw new Error(`the queue answered ${path} with ${response.status}`)
  return await response.text()
}
