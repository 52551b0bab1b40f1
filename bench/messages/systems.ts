import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { projectWithPackage } from '../../test/support/bundled.ts'
import { Fleet, type Child } from '../../test/processes/fleet.ts'
import { certificateFolder, NATS, REDIS, REDIS_WITH_TLS, type Broker } from '../broker.ts'
import type { BusName, Settings } from './buses.ts'
import type { ServerCommands } from './server.ts'

export interface Layout {
  readonly servers: number
  /** Each topic has a subscriber on one server, and not on all. */
  readonly sharesTopics?: boolean
  /** A further process has so many sockets to the first server, all in one room. */
  readonly sockets?: number
}

export interface Cluster {
  readonly senders: readonly Child<ServerCommands>[]
  /** The senders, and the process with the sockets. */
  readonly servers: readonly Child<ServerCommands>[]
  /** The senders and the broker. The CPU of all counts. */
  readonly processes: readonly { readonly pid: number }[]
  end(): Promise<void>
}

export interface System {
  readonly name: string
  /** Why it cannot run here. */
  readonly missing?: string | undefined
  open(layout: Layout): Promise<Cluster>
}

/** The first server is the seed of the others. Resolves when each has heard from all. */
async function startServers(
  bus: BusName,
  layout: Layout,
  settings: Omit<Settings, 'topics' | 'hasSockets'>,
): Promise<Cluster> {
  const fleet = new Fleet<ServerCommands>(new URL('./server.ts', import.meta.url))
  const senders = Array.from({ length: layout.servers }, () => fleet.spawn())
  const servers = [...senders]
  const { addresses: join = [], door } = (await senders[0]?.ask('open', bus, 0, layout, settings)) ?? {}
  await Promise.all(
    senders.slice(1).map((server, at) => server.ask('open', bus, at + 1, layout, { ...settings, join })),
  )
  if (layout.sockets !== undefined && door !== undefined) {
    const visitors = fleet.spawn()
    servers.push(visitors)
    await visitors.ask('visit', door, layout.sockets)
  }
  await Promise.all(senders.map((server) => server.ask('greet')))
  await Promise.all(servers.map((server) => server.ask('whenGreeted')))
  // That ends the greetings, which would slow down the start of the next system.
  await Promise.all(senders.map((server) => server.ask('prepare', 200, false)))
  return { senders, servers, processes: senders, end: () => fleet.end() }
}

const withBroker = (broker: Broker, bus: BusName, hasTls = false): System => ({
  name: broker.name,
  missing: broker.missing,
  async open(layout) {
    const running = await broker.start()
    const tls = hasTls && { ca: await readFile(`${await certificateFolder()}/cert.pem`, 'utf8') }
    const cluster = await startServers(bus, layout, { port: running.port, ...tls })
    return {
      ...cluster,
      processes: [...cluster.senders, running],
      async end() {
        await cluster.end()
        await running.end()
      },
    }
  },
})

export const redis = (bus: 'redis' | 'redisAdapter'): System => withBroker(REDIS, bus)
export const redisWithTls = withBroker(REDIS_WITH_TLS, 'redis', true)
export const nats = withBroker(NATS, 'nats')

/**
 * The built package, with a secret.
 *
 * @param mayRoute - it has the option `subscribedOnly` if each topic has one subscriber
 */
export const rollcall = (bus: 'pubsub' | 'adapter', mayRoute = true): System => ({
  name: mayRoute ? 'rollcall' : 'without `subscribedOnly`',
  open: async (layout) =>
    startServers(bus, layout, {
      project: await projectWithPackage(),
      secret: randomBytes(32).toString('hex'),
      subscribedOnly: mayRoute && layout.sharesTopics === true,
    }),
})
