import { setImmediate } from 'node:timers/promises'
import { ServiceBroker } from 'moleculer'
import type { CallOptions } from '../../src/index.ts'
import { bundled } from '../../test/support/bundled.ts'
import { runFault, type FaultOptions, type LoadResult } from '../../test/calls/http/faulty-servers.ts'
import { freePort } from '../../test/support/free-port.ts'
import { Fleet, until } from '../../test/processes/fleet.ts'
import { brokerOptions } from './moleculer-options.ts'
import type { MoleculerCommands } from './moleculer-server.ts'

const ACTION = 'web.answer'

/**
 * Runs a fault with Moleculer's own calls, which do not use HTTP. The caller has the same time-out and retries, and Moleculer's
 * circuit breaker with its defaults. A call that stands for a POST has no retries.
 */
export async function callFaultyBrokers(options: FaultOptions, declared: CallOptions): Promise<LoadResult> {
  const fleet = new Fleet<MoleculerCommands>(await bundled(new URL('./moleculer-server.ts', import.meta.url)))
  let client: ServiceBroker | undefined
  const allAreFound = (broker: ServiceBroker): Promise<void> =>
    until(
      () =>
        broker.registry.actions.get(ACTION)?.endpoints.filter(({ state }) => state).length ===
        options.servers,
      { what: 'all servers are found', deadlineMs: 120_000 },
    )
  return runFault(options, {
    async start(port) {
      const child = fleet.spawn()
      await child.ask('open', port)
      // As with rollcall, the next server ends only when the caller knows this one.
      if (client !== undefined) await allAreFound(client)
      return child
    },
    async connect(ports) {
      const broker = (client = new ServiceBroker({
        ...brokerOptions(await freePort(), ports),
        requestTimeout: declared.timeoutMs,
        retryPolicy: { enabled: true, retries: declared.retry.limit, delay: declared.retry.afterMs },
        circuitBreaker: { enabled: true },
      }))
      await broker.start()
      await allAreFound(broker)
      return (method) =>
        broker
          .call<string, object>(ACTION, {}, method === 'POST' ? { retries: 0 } : {})
          .catch(async (error: unknown) => {
            // Without a known server, a call fails without I/O. The callers would then block the news of the servers.
            await setImmediate()
            throw error
          })
    },
    async close() {
      await client?.stop()
      await fleet.end()
    },
  })
}
