import { getHeapCodeStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const gc = runInNewContext('gc') as (options?: object) => void

/** Bytes of heap in use after a full collection. Machine code does not count: V8 compiles more of it for many seconds. */
export async function heapUsed(): Promise<number> {
  // Finalizers and settled promises release their objects only after a turn of the event loop.
  for (let turn = 0; turn < 3; turn++) {
    await new Promise(setImmediate)
    gc()
  }
  // The collections above leave garbage that grows with the work done.
  gc({ type: 'major', flavor: 'last-resort' })
  return process.memoryUsage().heapUsed - getHeapCodeStatistics().code_and_metadata_size
}

/**
 * Runs `work` up to three times, and returns the smallest growth of the heap, bytes. It ends when that is below `limit`. A
 * table that is enlarged counts as growth once. A leak grows each time.
 */
export async function heapGrowth(limit: number, work: () => Promise<void>): Promise<number> {
  let least = Infinity
  for (let run = 0; run < 3 && least >= limit; run++) {
    const before = await heapUsed()
    await work()
    least = Math.min(least, (await heapUsed()) - before)
  }
  return least
}
