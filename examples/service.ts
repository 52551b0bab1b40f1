import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { createRegistry, Monitor } from 'rollcall'

// An HTTP service that registers itself in a cluster and calls another service by name.
//
//   node examples/service.ts Billing                              prints the address for other nodes to join
//   node examples/service.ts Orders Billing /ip4/127.0.0.1/tcp/…  joins at this address and calls Billing

const [serviceName = 'Billing', dependency, ...join] = process.argv.slice(2)

const server = createServer((_request, response) => void answer(response))
await once(server.listen(0, '127.0.0.1'), 'listening')
const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

// The logger gets a line for every service that appears or disappears.
const registry = await createRegistry({
  name: serviceName.toLowerCase(),
  join,
  flush: 'eager',
  logger: console,
})
registry.on('service_down', ({ instance: { name } }) => {
  if (name === dependency && !registry.lookup(name).ok)
    console.warn(`no ${name} is left: answering 503 until one is back`)
})

// The registration ends when the server closes. Its timeout and retries tell callers how to call it.
const registration = registry.register(
  { name: serviceName, version: '1.0.0', address, timeoutMs: 1_000, retry: { limit: 2, afterMs: 100 } },
  { monitor: Monitor.of(server) },
)
console.log(
  `${serviceName} answers at ${address}; join at ${registry.nodes()[0]?.addresses.join(' or ') ?? ''}`,
)

async function answer(response: ServerResponse): Promise<void> {
  try {
    response.end(
      dependency === undefined
        ? `${serviceName} says hello`
        : `${serviceName}, and ${await call(dependency, '1.0.0')}`,
    )
  } catch (error) {
    response.writeHead(503).end(String(error))
  }
}

/** Calls a service with the timeout and retries of its registration. Each attempt may use another instance. */
async function call(name: string, requirement: string): Promise<string> {
  for (let retries = 0; ; retries++) {
    const found = registry.lookup(name, requirement)
    if (!found.ok) throw new Error(`${name} ${requirement}: ${found.error}`)
    const { timeoutMs, retry } = registry.callOptions(found.service, 'hello/0')
    try {
      const response = await fetch(found.service.address ?? '', { signal: AbortSignal.timeout(timeoutMs) })
      if (response.ok) return await response.text()
      throw new Error(`${name} answered ${response.status}`)
    } catch (error) {
      if (retries >= retry.limit) throw error
      console.warn(`retrying ${name} after ${String(error)}`)
      await setTimeout(retry.afterMs)
    }
  }
}

/** Stops without failed calls: hides the service, finishes the running calls, then leaves the cluster. */
async function stop(): Promise<void> {
  registration.update({ state: 'draining' })
  await setTimeout(100) // Other nodes see this within a few ms. Calls that have already started still reach the server.
  await once(server.close(), 'close')
  await registry.close()
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => void stop())
