import { expect } from 'vitest'
import { CLUSTER } from '../support/cluster-name.ts'
import { freePort } from '../support/free-port.ts'
import { Run } from './run.ts'
import { onUnix } from '../support/systems.ts'

onUnix('signals')('a rolling restart of two workers loses no job', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const queue = new Run('queue/queue.ts', [], { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_LISTEN: address })
  async function startWorker() {
    const worker = new Run('queue/worker.ts', [], { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_JOIN: address })
    await worker.line(/^working on/)
    return worker
  }
  async function stop(worker: Run) {
    worker.signal('SIGTERM')
    expect(await worker.end()).toMatchObject({ signal: 'SIGTERM' })
  }
  const workers = [await startWorker(), await startWorker()]
  for (const old of workers.slice()) {
    workers.push(await startWorker())
    await stop(old)
  }
  await Promise.all(workers.slice(2).map(stop))
  await stop(queue)

  const jobs = (step: string) =>
    queue.lines.flatMap((line) => (line.startsWith(step) ? line.slice(step.length) : [])).sort()
  expect(jobs('taken').length).toBeGreaterThanOrEqual(4)
  expect(jobs('done')).toEqual(jobs('taken'))
})
