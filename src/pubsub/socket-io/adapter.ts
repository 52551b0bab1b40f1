import {
  ClusterAdapter,
  MessageType,
  type BroadcastOptions,
  type ClusterMessage,
  type ClusterResponse,
  type Room,
} from 'socket.io-adapter'
import { RollcallError } from '../../base/errors.ts'
import { argumentError } from '../../base/validation.ts'
import type { Message, Receiver, Servers } from './servers.ts'

/** What the adapter reads of a namespace of Socket.IO. */
export interface Namespace {
  readonly name: string
  readonly server: unknown
}

/** A long list of sockets waits for the network after so many bytes, so that it does not fill the queue. */
const FLUSH_BYTES = 1024 * 1024

if (typeof ClusterAdapter !== 'function' || typeof MessageType !== 'object') {
  const cure = 'Version 2.5.4 or later is needed: npm update socket.io socket.io-adapter'
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    `The installed socket.io-adapter has no cluster adapter. ${cure}`,
  )
}

const onlyHere = (options: BroadcastOptions): BroadcastOptions => ({
  ...options,
  flags: { ...options.flags, local: true },
})

/**
 * The adapter of one namespace. The base class carries out what other servers send. Its own way of sending is replaced: it hides
 * errors, waits for dead servers, and serves the local sockets a moment late, so that a later `socket.emit` would overtake.
 */
export class NamespaceAdapter extends ClusterAdapter implements Receiver {
  readonly server: unknown
  readonly #name: string
  readonly #servers: Servers

  constructor(namespace: Namespace, servers: Servers) {
    super(namespace)
    this.server = namespace.server
    this.#name = namespace.name
    this.#servers = servers
    if ((servers.namespaces.get(this.#name) ?? this).server !== this.server) {
      const rule =
        'another Socket.IO server of this node has it. Close that one, or give this adapter another name'
      throw argumentError('The namespace', this.#name, rule)
    }
    servers.namespaces.set(this.#name, this)
  }

  override close(): void {
    if (this.#servers.namespaces.get(this.#name) === this) this.#servers.namespaces.delete(this.#name)
  }

  receive(message: ClusterMessage): void {
    this.onMessage(message)
  }

  override serverCount(): Promise<number> {
    return Promise.resolve(this.#servers.others.length + 1)
  }

  override broadcast(packet: unknown, options: BroadcastOptions): Promise<void> {
    this.#tell(MessageType.BROADCAST, options, { packet })
    return super.broadcast(packet, onlyHere(options))
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): Promise<void> {
    this.#tell(MessageType.SOCKETS_JOIN, options, { rooms })
    return super.addSockets(onlyHere(options), rooms)
  }

  override delSockets(options: BroadcastOptions, rooms: Room[]): Promise<void> {
    this.#tell(MessageType.SOCKETS_LEAVE, options, { rooms })
    return super.delSockets(onlyHere(options), rooms)
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): Promise<void> {
    this.#tell(MessageType.DISCONNECT_SOCKETS, options, { close })
    return super.disconnectSockets(onlyHere(options), close)
  }

  /**
   * Socket.IO waits for one count from each of `serverCount` servers, and for as many acknowledgements as their sum. A count
   * cannot be taken back when its server dies. So they are reported last, and include only what has come.
   */
  override broadcastWithAck(
    packet: unknown,
    options: BroadcastOptions,
    reportCount: (clients: number) => void,
    ack: (value: unknown) => void,
  ): void {
    const others = this.#servers.others.length
    let clients = 0
    const answered = this.#ask(MessageType.BROADCAST, options, { packet }, (value) => {
      clients++
      ack(value)
    })
    super.broadcastWithAck(packet, onlyHere(options), (count) => (clients += count), ack)
    const report = (): void => {
      reportCount(clients)
      for (let server = 0; server < others; server++) reportCount(0)
    }
    // Socket.IO has a timer of its own, which reports the failure.
    answered.then(report, () => undefined)
  }

  override async fetchSockets(options: BroadcastOptions): Promise<unknown[]> {
    const remote: unknown[] = []
    const [local] = await Promise.all([
      super.fetchSockets(onlyHere(options)) as Promise<unknown[]>,
      this.#ask(MessageType.FETCH_SOCKETS, options, {}, (socket) => remote.push(socket)),
    ])
    return [...local, ...remote]
  }

  override serverSideEmit(packet: unknown[]): Promise<void> {
    const message = { nsp: this.#name, type: MessageType.SERVER_SIDE_EMIT, data: { packet } }
    if (typeof packet.at(-1) !== 'function') {
      this.#servers.tell(message)
      return Promise.resolve()
    }
    const ack = packet.pop() as (error: unknown, values: unknown[]) => void
    const values: unknown[] = []
    return this.#servers
      .ask(message, (value) => values.push(value))
      .then(
        () => ack(null, values),
        (error: unknown) => ack(error, values),
      )
  }

  protected doPublish(message: ClusterMessage): Promise<string> {
    this.#servers.tell(message)
    return Promise.resolve('')
  }

  protected async doPublishResponse(node: string, { type, data }: ClusterResponse): Promise<void> {
    const servers = this.#servers
    if (type === MessageType.BROADCAST_CLIENT_COUNT) {
      servers.answer(node, data.requestId, { count: data.clientCount })
      return
    }
    const values = type === MessageType.FETCH_SOCKETS_RESPONSE ? data.sockets : [data.packet]
    if (type !== MessageType.BROADCAST_ACK) servers.answer(node, data.requestId, { count: values.length })
    let bytes = 0
    for (const value of values) {
      if (bytes > FLUSH_BYTES) {
        bytes = 0
        await servers.pubsub.flush()
      }
      bytes += servers.answer(node, data.requestId, { value })
    }
  }

  #messageOf(
    type: MessageType,
    { rooms, except = new Set(), flags }: BroadcastOptions,
    data: object,
  ): Message {
    return {
      nsp: this.#name,
      type,
      data: { ...data, opts: { rooms: [...rooms], except: [...except], flags } },
    }
  }

  #tell(type: MessageType, options: BroadcastOptions, data: object): void {
    if (!options.flags?.local) this.#servers.tell(this.#messageOf(type, options, data))
  }

  #ask(
    type: MessageType,
    options: BroadcastOptions,
    data: object,
    take: (value: unknown) => void,
  ): Promise<void> {
    if (options.flags?.local) return Promise.resolve()
    return this.#servers.ask(this.#messageOf(type, options, data), take, options.flags?.timeout)
  }
}
