import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Redis } from 'ioredis'
import type { ServerOptions, Socket } from 'socket.io'
import type * as Rollcall from '../../src/index.ts'
import type * as PubSub from '../../src/pubsub/index.ts'
import type * as SocketIo from '../../src/pubsub/socket-io/index.ts'

// Each system behind one interface. A process loads only the packages of its own.

/** Every server subscribes to all of them. */
export const TOPICS = Array.from({ length: 100 }, (_, at) => `room:${at}`)

// A type, because an interface is not assignable to JSON.
export type Message = {
  readonly from: number
  /** Counts the messages of its sender, from 0. A greeting has -1. */
  readonly number: number
  readonly sentAt: number
  readonly text: string
}

export interface Settings {
  /** Of the broker. */
  readonly port?: number
  /** The folder in which rollcall is installed. */
  readonly project?: string
  readonly secret?: string | undefined
  readonly join?: readonly string[]
}

export interface Bus {
  /** What the other servers join. */
  readonly addresses?: readonly string[]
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

async function connectRedis({ port = 0 }: Settings, enableAutoPipelining = false): Promise<Redis> {
  const { Redis } = await import('ioredis')
  return new Redis({ host: '127.0.0.1', port, enableAutoPipelining })
}

/** A server of Socket.IO with one client, which is in all rooms and runs in the same process. */
async function socketIo(adapter: ServerOptions['adapter'], take: Take): Promise<Bus> {
  const [{ Server }, { io }] = await Promise.all([import('socket.io'), import('socket.io-client')])
  const http = createServer()
  const server = new Server(http, { adapter })
  await once(http.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`
  io(url, { transports: ['websocket'] }).on('message', take)
  const socket = await new Promise<Socket>((resolve) => server.once('connection', resolve))
  await socket.join(TOPICS)
  return { publish: (topic, message) => void server.to(topic).emit('message', message) }
}

export const BUSES = {
  async pubsub(settings: Settings, take: Take): Promise<Bus> {
    const { createPubSub } = (await importBuilt(settings, 'pubsub/index')) as typeof PubSub
    const tracker = await startTracker(settings)
    const pubsub = createPubSub<Record<string, Message>>(tracker)
    for (const topic of TOPICS) pubsub.subscribe(topic, ({ payload }) => take(payload))
    return { addresses: tracker.addresses, publish: (topic, message) => pubsub.publish(topic, message) }
  },

  async adapter(settings: Settings, take: Take): Promise<Bus> {
    const { createAdapter } = (await importBuilt(settings, 'socket.io/index')) as typeof SocketIo
    const tracker = await startTracker(settings)
    return {
      ...(await socketIo(createAdapter(tracker, { name: 'bench' }), take)),
      addresses: tracker.addresses,
    }
  },

  /** Pipelining makes Redis faster in a burst, and slower for a single message. So it gets the better one for each. */
  async redis(settings: Settings, take: Take): Promise<Bus> {
    const [direct, pipelined] = [await connectRedis(settings), await connectRedis(settings, true)]
    const subscriber = direct.duplicate().on('message', (_, text) => take(JSON.parse(text) as Message))
    await subscriber.subscribe(...TOPICS)
    return {
      publish: (topic, message, isBurst) =>
        void (isBurst ? pipelined : direct).publish(topic, JSON.stringify(message)),
    }
  },

  async redisAdapter(settings: Settings, take: Take): Promise<Bus> {
    const { createAdapter } = await import('@socket.io/redis-adapter')
    return socketIo(createAdapter(await connectRedis(settings, true), await connectRedis(settings)), take)
  },

  async nats({ port = 0 }: Settings, take: Take): Promise<Bus> {
    const { connect } = await import('@nats-io/transport-node')
    const connection = await connect({ servers: `127.0.0.1:${port}` })
    for (const topic of TOPICS)
      connection.subscribe(topic, { callback: (_, message) => take(message.json()) })
    await connection.flush()
    return { publish: (topic, message) => connection.publish(topic, JSON.stringify(message)) }
  },
}

export type BusName = keyof typeof BUSES
