import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { cluster, STACKS, PERIOD_MS, SLACK_MS, useProcesses } from './cluster.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { onUnix } from '../support/systems.ts'

useProcesses()

const [{ stacks }] = STACKS
/** No test may take so long. So a process that ends has not waited for it. */
const GRACE_MS = 600_000
const CALL_MS = 1_000

/** Starts two nodes, and sends SIGTERM to the first one, which handles it with `shutdown`. */
async function terminate(callMs: number, { alsoListens = false } = {}) {
  const [leaving, observer] = await cluster(2, stacks)
  const { child } = leaving!
  await child.ask('shutDownOnTerm', { graceMs: GRACE_MS, callMs })
  if (alsoListens) await child.ask('listenForTerm')
  const isOf = ({ node }: { node?: string | undefined }): boolean => node === leaving!.id
  const elapsedMs = startStopwatch()
  const at = child.signal('SIGTERM')
  await observer!.child.waitFor('service_changed', isOf)
  expect(elapsedMs()).toBeLessThan(PERIOD_MS + SLACK_MS)
  return { child, observer: observer!.child, at, isOf }
}

onUnix('signals')(
  'on SIGTERM, services drain until the last call ends, and then the process ends',
  async () => {
    const { child, observer, at, isOf } = await terminate(CALL_MS)
    const down = await observer.waitFor('service_down', isOf)
    expect(down.reason).toBe('drained')
    expect(down.at - at).toBeGreaterThan(CALL_MS)
    expect((await observer.waitFor('node_down', isOf)).reason).toBe('left')
    const end = await child.ended
    expect(end).toMatchObject({ code: null, signal: 'SIGTERM' })
  },
)

onUnix('signals')('a process with its own SIGTERM listener is not killed by the signal', async () => {
  const { child, observer, isOf } = await terminate(0, { alsoListens: true })
  await child.waitFor('terminated')
  expect((await observer.waitFor('node_down', isOf)).reason).toBe('left')
  expect(await child.ended).toMatchObject({ code: 0, signal: null })
})

/** Runs code in a worker thread, and returns the message that it posts. */
async function inWorker(code: string): Promise<unknown> {
  const main = join(await projectWithPackage(), 'node_modules/rollcall/dist/index.js')
  const script = `
    const { parentPort, workerData } = require('node:worker_threads')
    const post = ({ code, message }) => parentPort.postMessage({ code, message })
    import(workerData).then(async ({ createRegistry }) => { ${code} })`
  const worker = new Worker(script, { eval: true, workerData: pathToFileURL(main).href })
  // If this thread is late, Node emits both events in one turn.
  const [[message]] = (await Promise.all([once(worker, 'message'), once(worker, 'exit')])) as [
    [unknown],
    unknown,
  ]
  return message
}

test('in a worker thread, signals warns, and the shutdown waits until the registry closes', async () => {
  const warning = await inWorker(`
    const registry = await createRegistry()
    process.removeAllListeners('warning')
    const done = registry.shutdown({ signals: ['SIGTERM'] })
    const [warning] = await require('node:events').once(process, 'warning')
    registry.register({ name: 'Orders', version: '1.0.0' })
    await registry.close()
    await done
    post(warning)`)
  expect(warning).toEqual({
    code: 'ROLLCALL_INVALID_ARGUMENT',
    message: expect.stringContaining('has no effect in a worker thread') as string,
  })
})

test('in a worker thread, the error for a port in use names overlapping workers', async () => {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  expect(await inWorker(`await createRegistry({ listen: '127.0.0.1:${port}' }).catch(post)`)).toEqual({
    code: 'ROLLCALL_START_FAILED',
    message: expect.stringMatching(/worker thread.* range of ports/) as string,
  })
})
