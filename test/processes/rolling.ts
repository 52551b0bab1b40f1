import { setTimeout } from 'node:timers/promises'
import { createRegistry } from '../../src/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { bundled } from '../support/bundled.ts'
import { timeoutSignal } from '../support/stopwatch.ts'
import { Fleet, until, type Child } from './fleet.ts'
import type { WebCommands } from './web.ts'

const SERVERS = 3
/** Servers that restart at the same time. Meanwhile, the third one answers all requests. */
const TOGETHER = 2
/** Callers at the same time. */
const WORKERS = 8
/** Pause between two requests of a caller. Without it, the callers take the CPU that the new servers need to start. */
const PAUSE_MS = 5

export interface Rolling {
  readonly requests: number
  /** What went wrong, one line each. */
  readonly failures: readonly string[]
  /** Number of processes that answered. */
  readonly answered: number
  readonly restarts: number
}

/** Restarts three HTTP servers, two at a time and `rounds` times each, while callers send requests all the time. */
export async function rollingRestarts(rounds: number): Promise<Rolling> {
  const fleet = new Fleet<WebCommands>(await bundled(new URL('./web.ts', import.meta.url)))
  const registry = await createRegistry({ name: 'caller', cluster: CLUSTER, maxBackoffMs: 500 })
  const selector = registry.select('web', undefined, { balance: 'least-pending' })
  const failures: string[] = []
  const answered = new Set<string>()
  let requests = 0
  let isOver = false

  const start = async (slot: number): Promise<Child<WebCommands>> => {
    const child = fleet.spawn()
    const id = await child.ask('open', { name: `web-${slot}`, cluster: CLUSTER, join: registry.addresses })
    await until(() => registry.lookupAll('web').some(({ node }) => node === id), {
      what: `web-${slot} is found`,
    })
    return child
  }
  const call = async (): Promise<void> => {
    while (!isOver) {
      const pick = selector.acquire()
      requests++
      try {
        const address = pick.service?.address
        if (address === undefined) throw new Error('no server is found')
        const response = await fetch(address, { signal: timeoutSignal(5_000) })
        if (!response.ok) throw new Error(`answered ${response.status}`)
        answered.add(await response.text())
        pick.report('ok')
      } catch (error) {
        const cause = error instanceof Error && error.cause instanceof Error ? `: ${error.cause.message}` : ''
        failures.push(`${String(error)}${cause}`)
        pick.report('error')
      }
      await setTimeout(PAUSE_MS)
    }
  }

  try {
    fleet.prepare(SERVERS)
    const running = await Promise.all(Array.from({ length: SERVERS }, (_, slot) => start(slot)))
    const workers = Array.from({ length: WORKERS }, call)
    const restart = async (slot: number): Promise<void> => {
      const child = running[slot]!
      child.signal('SIGTERM')
      // The new process loads its code while the old one drains.
      fleet.prepare()
      await child.ended
      const next = (running[slot] = await start(slot))
      await until(() => answered.has(String(next.pid)), { what: `the new web-${slot} has answered` })
    }
    for (let next = 0; next < rounds * SERVERS; next += TOGETHER)
      await Promise.all(Array.from({ length: TOGETHER }, (_, index) => restart((next + index) % SERVERS)))
    isOver = true
    await Promise.all(workers)
    return { requests, failures, answered: answered.size, restarts: rounds * SERVERS }
  } finally {
    isOver = true
    await registry.close()
    await fleet.end()
  }
}
