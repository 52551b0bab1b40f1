import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const gc = runInNewContext('gc') as () => void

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
