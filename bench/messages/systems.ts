import { randomBytes } from 'node:crypto'
import { projectWithPackage } from '../../test/support/bundled.ts'
import { Fleet, type Child } from '../../test/processes/fleet.ts'
import { NATS, REDIS, type Broker } from '../broker.ts'
import type { BusName, Settings } from './buses.ts'
import type { ServerCommands } from './server.ts'

export interface Cluster {
  readonly servers: readonly Child<ServerCommands>[]
  /** The servers and the broker. The CPU of all counts. */
  readonly processes: readonly { readonly pid: number }[]
  end(): Promise<void>
}

export interface System {
  readonly name: string
  /** Why it cannot run here. */
  readonly missing?: string | undefined
  open(servers: number): Promise<Cluster>
}

/** The first server is the seed of the others. Resolves when each has heard from all. */
async function startServers(bus: BusName, count: number, settings: Settings): Promise<Cluster> {
  const fleet = new Fleet<ServerCommands>(new URL('./server.ts', import.meta.url))
  const servers = Array.from({ length: count }, () => fleet.spawn())
  const join = (await servers[0]?.ask('open', bus, 0, count, settings)) ?? []
  await Promise.all(
    servers.slice(1).map((server, at) => server.ask('open', bus, at + 1, count, { ...settings, join })),
  )
  await Promise.all(servers.map((server) => server.ask('greet')))
  await Promise.all(servers.map((server) => server.ask('whenGreeted')))
  return { servers, processes: servers, end: () => fleet.end() }
}

const withBroker = (broker: Broker, bus: BusName): System => ({
  name: broker.name,
  missing: broker.missing,
  async open(count) {
    const running = await broker.start()
    const cluster = await startServers(bus, count, { port: running.port })
    return {
      servers: cluster.servers,
      processes: [...cluster.servers, running],
      async end() {
        await cluster.end()
        await running.end()
      },
    }
  },
})

export const redis = (bus: 'redis' | 'redisAdapter'): System => withBroker(REDIS, bus)
export const nats = withBroker(NATS, 'nats')

/** The built package, without and with a secret. */
export const rollcall = (bus: 'pubsub' | 'adapter'): System[] =>
  [undefined, randomBytes(32).toString('hex')].map((secret) => ({
    name: secret === undefined ? 'rollcall' : 'with a secret',
    open: async (count) => startServers(bus, count, { project: await projectWithPackage(), secret }),
  }))
