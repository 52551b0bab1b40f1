import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import type { Machine } from './machine.ts'

/** Starts `caller.mjs`. */
export async function startLoad(machine: Machine, call = 'POST Billing /pay', runtime = 'node') {
  await machine.write({ 'caller.mjs': readFileSync(new URL('caller.mjs', import.meta.url), 'utf8') })
  const { pid, lines } = await machine.start(`${runtime} caller.mjs ${call}`)
  const state = () => JSON.parse(lines.at(-1) ?? '{}')
  await expect.poll(state).toHaveProperty('paid')
  return {
    state,
    /** Begins the calls that `HOLD_CALLS` holds back. */
    begin: () => machine.run(`kill -USR2 ${pid}`),
    /** Ends the process. `expectNoLoss` leaves its node in the cluster. */
    kill: () => machine.run(`kill -KILL ${pid}`),
    /** Waits until so many instances are ready and so many have gone, and then for some answers. */
    async sees(ready: number, gone = 0) {
      await expect.poll(() => [state().ready, state().gone.length]).toEqual([ready, gone])
      const before: number = state().paid
      await expect.poll(() => state().paid > before + 5 || state().failures.length > 0).toBe(true)
      expect(state().failures).toEqual([])
    },
    /** Ends the calls. None has failed, and no instance has gone without a drain. */
    async expectNoLoss() {
      await machine.run(`kill ${pid}`)
      await expect.poll(state).toMatchObject({ isCalling: false, open: 0 })
      expect(state()).toMatchObject({ failures: [], gone: state().gone.map(() => 'drained') })
    },
  }
}

/** Runs a service twice under load, and stops the first. `stop` is a script, in which `$pid` is its process. */
export async function stopOneOfTwo(machine: Machine, command: string, stop = 'kill $pid', runtime?: string) {
  const load = await startLoad(machine, undefined, runtime)
  const { pid, ended } = await machine.start(command)
  await machine.start(command)
  await load.sees(2)
  await machine.run(`pid=${pid}; ${stop}`)
  const end = await ended
  await load.sees(1, 1)
  await load.expectNoLoss()
  return end
}
