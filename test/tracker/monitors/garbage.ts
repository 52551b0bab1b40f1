import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { onTestFinished } from 'vitest'

setFlagsFromString('--expose-gc')
export const gc = runInNewContext('gc') as () => void

/** Collects garbage until the condition holds, but for at most 5 s. */
export async function collectUntil(condition: () => boolean): Promise<void> {
  const deadline = performance.now() + 5_000
  while (!condition() && performance.now() < deadline) {
    gc()
    await setImmediate()
  }
}

/** Collects garbage until all objects that were dropped before the call are finalized. */
export async function collectAll(): Promise<void> {
  let finalized = false
  const registry = new FinalizationRegistry(() => {
    finalized = true
  })
  const register = (): void => registry.register({}, undefined)
  register()
  await collectUntil(() => finalized)
  for (let round = 0; round < 3; round++) {
    gc()
    await setImmediate()
  }
}

/** Calls `listener` with each warning about a forgotten monitor. Returns a function that ends this. */
export function onForgottenMonitor(listener: (warning: Error) => void): () => void {
  const onWarning = (warning: NodeJS.ErrnoException): void => {
    if (warning.code === 'ROLLCALL_MONITOR_FORGOTTEN') listener(warning)
  }
  process.on('warning', onWarning)
  return () => void process.off('warning', onWarning)
}

/** Records the warnings about the monitors that this test forgets. They are not printed, and do not fail the file. */
export async function recordWarnings(): Promise<Error[]> {
  await collectAll()
  const others = process.listeners('warning')
  process.removeAllListeners('warning')
  const seen: Error[] = []
  const off = onForgottenMonitor((warning) => seen.push(warning))
  onTestFinished(async () => {
    await collectAll()
    off()
    for (const other of others) process.on('warning', other)
  })
  return seen
}
