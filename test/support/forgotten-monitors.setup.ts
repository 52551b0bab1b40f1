import { readFile } from 'node:fs/promises'
import { setImmediate } from 'node:timers/promises'
import { afterAll, expect } from 'vitest'
import { gc, onForgottenMonitor } from '../tracker/monitors/garbage.ts'

// Fails a test file that drops an open monitor. Its entries would vanish whenever the garbage collector happens to run.

let forgotten = 0
const off = onForgottenMonitor(() => forgotten++)

async function collect(): Promise<void> {
  // A weak reference holds its target until the turn ends. Finalizers run in a later turn, and warn one tick later.
  await setImmediate()
  gc()
  await setImmediate()
  await setImmediate()
}

afterAll(async () => {
  // A collection takes about 100 ms, so only files that speak of monitors get one.
  const { testPath = '' } = expect.getState()
  if (/monitor/i.test(await readFile(testPath, 'utf8'))) await collect()
  off()
  if (forgotten === 0) return
  throw new Error(`${forgotten} open monitors were garbage collected: close each in onTestFinished`)
})
