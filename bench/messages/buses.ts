import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Redis } from 'ioredis'
import type { ServerOptions } from 'socket.io'
import type { WebSocket } from 'ws'
import type * as Rollcall from '../../src/index.ts'
import type * as PubSub from '../../src/pubsub/index.ts'
import type * as SocketIo from '../../src/pubsub/socket-io/index.ts'
import type { Message } from './message.ts'
import { connectClient, serveSocketIo, serveWebSockets, type Door } from './sockets.ts'

// Each system behind one interface. A process loads only the packages of its own.

export interface Settings {
  /** Of the broker. */
  readonly port?: number
  /** The certificate of a broker with TLS. */
  readonly ca?: string
  /** The folder in which rollcall is installed. */
  readonly project?: string
  readonly secret?: string | undefined
  readonly subscribedOnly?: boolean
  readonly join?: readonly string[]
  /** Those to which this server subscribes. */
  readonly topics: readonly string[]
  /** Its messages go on to the sockets of another process. */
  readonly hasSockets: boolean
}

export interface Bus {
  /** What the other servers join. */
  readonly addresses?: readonly string[]
  readonly door?: Door | undefined
  publish(topic: string, message: Message, isBurst: boolean): void
}

type Take = (message: Message) => void

const importBuilt = ({ project = '' }: Settings, entry: string): Promise<unknown> =>
  import(pathToFileURL(join(project, `node_modules/rollcall/dist/${entry}.js`)).href)

async function startTracker(settings: Settings): Promise<Rollcall.Tracker> {
  const { createTracker } = (await importBuilt(settings, 'index')) as typeof Rollcall
  const { secret, join: seeds = [] } = settings
  return createTracker({ join: seeds, ...(secret !== undefined && { secret }) })
}

async function connectRedis({ port = 0, ca }: Settings, enableAutoPipelining = false): Promise<Redis> {
  const { Redis } = await import('ioredis')
  return new Redis({
    host: '127.0.0.1',
    port,
    enableAutoPipelining,
    ...(ca !== undefined && { tls: { ca } }),
  })
}

/** Unless it has sockets of another process, it has one client, which runs in the same process. */
async function socketIo(adapter: ServerOptions['adapter'], settings: Settings, take: Take): Promise<Bus> {
  const { server, door } = await serveSocketIo(adapter, settings.topics)
  if (!settings.hasSockets) await connectClient(door, take)
  return { door, publish: (topic, message) => void server.to(topic).emit('message', message) }
}

/** What a program with a broker does with a message: it parses it, or passes it to all its sockets. */
async function readerOf(
  settings: Settings,
  take: Take,
): Promise<{ readonly door?: Door; readonly read: (text: string) => void }> {
  if (!settings.hasSockets) return { read: (text) => take(JSON.parse(text) as Message) }
  const sockets = new Set<WebSocket>()
  return {
    door: await serveWebSockets((socket) => sockets.add(socket)),
    read(text) {
      const json = `{"payload":${text}}`
      for (const socket of sockets) socket.send(json)
    },
  }
}

export const BUSES = {
  async pubsub(settings: Settings, take: Take): Promise<Bus> {
    const { createPubSub } = (await importBuilt(settings, 'pubsub/index')) as typeof PubSub
    const { topics, hasSockets, subscribedOnly } = settings
    const tracker = await startTracker(settings)
    const pubsub = createPubSub<Record<string, Message>>(tracker, { subscribedOnly })
    const follow = (socket: WebSocket): void => {
      for (const topic of topics) pubsub.subscribe(topic, ({ json }) => socket.send(json), { until: socket })
    }
    if (!hasSockets) for (const topic of topics) pubsub.subscribe(topic, ({ payload }) => take(payload))
    return {
      addresses: tracker.addresses,
      door: hasSockets ? await serveWebSockets(follow) : undefined,
      publish: (topic, message) => void pubsub.publish(topic, message),
    }
  },

  async adapter(settings: Settings, take: Take): Promise<Bus> {
    const { createAdapter } = (await importBuilt(settings, 'socket.io/index')) as typeof SocketIo
    const tracker = await startTracker(settings)
    return {
      ...(await socketIo(createAdapter(tracker, { name: 'bench' }), settings, take)),
      addresses: tracker.addresses,
    }
  },

  /** Pipelining makes Redis faster in a burst, and slower for a single message. So it gets the better one for each. */
  async redis(settings: Settings, take: Take): Promise<Bus> {
    const [direct, pipelined] = [await connectRedis(settings), await connectRedis(settings, true)]
    const { door, read } = await readerOf(settings, take)
    const subscriber = direct.duplicate().on('message', (_, text) => read(text))
    await subscriber.subscribe(...settings.topics)
    return {
      door,
      publish: (topic, message, isBurst) =>
        void (isBurst ? pipelined : direct).publish(topic, JSON.stringify(message)),
    }
  },

  async redisAdapter(settings: Settings, take: Take): Promise<Bus> {
    const { createAdapter } = await import('@socket.io/redis-adapter')
    const adapter = createAdapter(await connectRedis(settings, true), await connectRedis(settings))
    return socketIo(adapter, settings, take)
  },

  async nats(settings: Settings, take: Take): Promise<Bus> {
    const { connect } = await import('@nats-io/transport-node')
    const connection = await connect({ servers: `127.0.0.1:${settings.port ?? 0}` })
    const { door, read } = await readerOf(settings, take)
    for (const topic of settings.topics)
      connection.subscribe(topic, { callback: (_, message) => read(message.string()) })
    await connection.flush()
    return { door, publish: (topic, message) => connection.publish(topic, JSON.stringify(message)) }
  },
}

export type BusName = keyof typeof BUSES
