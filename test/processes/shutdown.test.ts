import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { cluster, LINES, PERIOD_MS, SLACK_MS, useProcesses } from './cluster.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { monotonicNow } from './child-protocol.ts'

useProcesses()

const [{ lines }] = LINES
const GRACE_MS = 10_000
const CALL_MS = 1_000

/** Starts two nodes, and sends SIGTERM to the first one, which handles it with `shutdown`. */
async function terminate(callMs: number, { alsoListens = false } = {}) {
  const [leaving, observer] = await cluster(2, lines)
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

test('on SIGTERM, services drain until the last call ends, and then the process ends', async () => {
  const { child, observer, at, isOf } = await terminate(CALL_MS)
  const down = await observer.waitFor('service_down', isOf)
  expect(down.reason).toBe('drained')
  expect(down.at - at).toBeGreaterThan(CALL_MS)
  expect((await observer.waitFor('node_down', isOf)).reason).toBe('left')
  const end = await child.ended
  expect(end).toMatchObject({ code: null, signal: 'SIGTERM' })
  expect(end.at - at).toBeLessThan(GRACE_MS)
})

test('a process with its own SIGTERM listener is not killed by the signal', async () => {
  const { child, observer, isOf } = await terminate(0, { alsoListens: true })
  await child.waitFor('terminated')
  expect((await observer.waitFor('node_down', isOf)).reason).toBe('left')
  expect(await child.ended).toMatchObject({ code: 0, signal: null })
})

test('a later SIGTERM ends the process at once', async () => {
  const { child, observer, isOf } = await terminate(GRACE_MS)
  const at = monotonicNow()
  const again = setInterval(() => child.signal('SIGTERM'), 100)
  expect(await child.ended.finally(() => clearInterval(again))).toMatchObject({
    code: null,
    signal: 'SIGTERM',
  })
  expect(monotonicNow() - at).toBeLessThan(GRACE_MS / 2)
  expect((await observer.waitFor('service_down', isOf)).reason).toBe('refused')
})

test('a worker thread cannot wait for signals, because it never gets one', async () => {
  const main = join(await projectWithPackage(), 'node_modules/rollcall/dist/index.js')
  const script = `
    const { parentPort, workerData } = require('node:worker_threads')
    void (async () => {
      const { createRegistry } = await import(workerData)
      const registry = await createRegistry()
      try {
        await registry.shutdown({ signals: ['SIGTERM'] })
      } catch ({ code, message }) {
        parentPort.postMessage({ code, message })
      }
      await registry.shutdown()
    })()`
  const worker = new Worker(script, { eval: true, workerData: pathToFileURL(main).href })
  // If this thread is late, Node emits both events in one turn.
  const [[error]] = (await Promise.all([once(worker, 'message'), once(worker, 'exit')])) as [
    [unknown],
    unknown,
  ]
  expect(error).toEqual({
    code: 'ROLLCALL_INVALID_ARGUMENT',
    message: expect.stringContaining('must not be given in a worker thread') as string,
  })
})
