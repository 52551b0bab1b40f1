import { setTimeout as pause } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import { serveHttp, type HttpServer } from '../../../src/http/index.ts'
import { cluster, SimulatedNetwork, type SimNode } from '../../../src/testing/index.ts'
import { freePort } from '../../support/free-port.ts'

export const PHONE = { width: 360, height: 740 }
export const HOUR_MS = 3_600_000

type Nodes = readonly [SimNode, SimNode, SimNode, SimNode]

/**
 * The simulated nodes a to d. `a` serves the page, and is the administrator. After `prepare`, their time passes by itself.
 */
export async function startCluster(prepare?: (nodes: Nodes) => Promise<void>): Promise<{
  readonly nodes: Nodes
  readonly url: string
  /** Stops the server of the page, as the end of its process does. */
  readonly stopServer: () => Promise<void>
  /** Serves the page again at the same address, from the present process of `a`. */
  readonly serve: () => Promise<void>
}> {
  const net = new SimulatedNetwork({ seed: 1 })
  // A node that hangs stays suspected, however slow the test is.
  const nodes = await cluster(4, { net, downPeriodMs: HOUR_MS, permdownPeriodMs: 2 * HOUR_MS })
  const [a, b, c, d] = nodes as [SimNode, SimNode, SimNode, SimNode]
  for (const { registry } of nodes) registry.reload({ administrators: [a.id] })
  await prepare?.([a, b, c, d])
  // This port must stay free while no server listens.
  const port = await freePort()
  const listen = (): Promise<HttpServer> =>
    serveHttp(a.registry, { port, clock: a.clock, adminToken: 'right' })
  let server = await listen()
  const end = new AbortController()
  const time = (async () => {
    while (!end.signal.aborted) await Promise.all([net.run(100), pause(25)])
  })()
  onTestFinished(async () => {
    await server.close()
    end.abort()
    await time
    net.end()
  })
  return {
    nodes: [a, b, c, d],
    url: server.url,
    stopServer: () => server.close(),
    serve: async () => void (server = await listen()),
  }
}

/** Returns the id of the instance. */
export const offerMail = ({ registry, name }: SimNode): string =>
  registry.register({ name: 'Mail', version: '1.2.0', address: `${name}.test:25` }).instance.id
