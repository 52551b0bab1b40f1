import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { createRegistry, type CallOptions, type CreateRegistryOptions } from '../../src/index.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { serve, standAlone } from './child-protocol.ts'

// An HTTP server that registers itself. On SIGTERM, it drains before it ends.

/** Duration of a request. */
const WORK_MS = 10
/** The default of `settleMs`. */
const SETTLE_MS = 1_000

let behaviour = { workMs: WORK_MS, status: 200 }
let inFlight = 0
let idle: () => void = () => undefined

// Without a time-out, the server never closes an idle connection just when a late caller uses it again.
const server = createServer({ keepAliveTimeout: 0 }, (_request, response) => {
  inFlight++
  const answer = (): void => {
    response.statusCode = behaviour.status
    response.end(String(process.pid))
    inFlight--
    if (inFlight === 0) idle()
  }
  if (behaviour.workMs === 0) answer()
  else void setTimeout(behaviour.workMs).then(answer)
})

/**
 * Call it when the drain begins. Returns the function for `until`. That first makes up for the part of `settleMs` in which
 * the callers waited for a CPU, and then waits for the last request.
 */
function startDrain(): () => Promise<void> {
  const [since, elapsedMs] = [performance.now(), startStopwatch()]
  return async () => {
    const settleMs = Math.min(performance.now() - since, SETTLE_MS)
    while (elapsedMs() < settleMs) await setTimeout(20)
    if (inFlight > 0) await new Promise<void>((resolve) => (idle = resolve))
  }
}

const commands = {
  async open(
    options: Pick<CreateRegistryOptions, 'name' | 'cluster' | 'join'>,
    { port = 0, ...declared }: Partial<CallOptions> & { readonly port?: number } = {},
  ) {
    await once(server.listen(port, '127.0.0.1'), 'listening')
    const registry = await createRegistry({ ...options, maxBackoffMs: 500 })
    const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    registry.register({ name: 'web', version: '1.0.0', address, ...declared })
    let untilIdle = (): Promise<void> => Promise.resolve()
    registry.on('service_changed', ({ instance }) => {
      if (instance.node === registry.tracker.id) untilIdle = startDrain()
    })
    void registry.shutdown({ signals: ['SIGTERM'], graceMs: 60_000, until: () => untilIdle() })
    standAlone()
    return registry.tracker.id
  },

  /** Changes how it answers. */
  behave(changes: Partial<typeof behaviour>): void {
    behaviour = { ...behaviour, ...changes }
  },
}

export type WebCommands = typeof commands

serve(commands)
