import {
  Adapter,
  ClusterAdapter,
  MessageType,
  type BroadcastFlags,
  type BroadcastOptions,
  type ClusterMessage,
  type ClusterResponse,
  type Room,
} from 'socket.io-adapter'
import { RollcallError, toError } from '../../base/errors.ts'
import { argumentError } from '../../base/validation.ts'
import { Answers, type ClientRequest } from './answers.ts'
import { Parser, type Chunks } from './parser.ts'
import { readServerOptions } from './server-options.ts'
import type { Message, Receiver, Servers } from './servers.ts'

/** What the adapter reads of a namespace of Socket.IO. */
export interface Namespace {
  readonly name: string
  readonly server: unknown
}

interface LocalBroadcasts {
  readonly local: { timeout(ms: number | undefined): { emit(...eventAndCallback: unknown[]): unknown } }
}

interface Packet {
  data: unknown[]
  /** The id of its acknowledgement. */
  readonly id?: number
}

type Broadcast = Extract<ClusterMessage, { type: MessageType.BROADCAST }>

/** A broadcast whose packet is the chunks of a custom parser. It has a type of its own, which an adapter of 0.13.0 ignores. */
const ENCODED_BROADCAST: number = 100

if (typeof ClusterAdapter !== 'function' || typeof MessageType !== 'object') {
  const cure = 'Version 2.5.4 or later is needed: npm update socket.io socket.io-adapter'
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    `The installed socket.io-adapter has no cluster adapter. ${cure}`,
  )
}

/**
 * The methods of the plain `Adapter` serve only the sockets of this server, and throw at once. Those of `ClusterAdapter` return a
 * rejected promise instead, which the caller of `emit` never sees.
 */
const here = Adapter.prototype
const DONE = Promise.resolve()

const optionsOf = (sent: { rooms: Room[]; except: Room[]; flags: BroadcastFlags }): BroadcastOptions => ({
  rooms: new Set(sent.rooms),
  except: new Set(sent.except),
  flags: sent.flags,
})

/**
 * The adapter of one namespace. `ClusterAdapter` carries out what other servers send. Its methods for sending are replaced, because they
 * hide errors, wait for dead servers, and serve the local sockets a moment late, so that a later `socket.emit` would overtake.
 * Its handling of received broadcasts is replaced too: it adds an argument for recovery, and never frees the callback of a silent client.
 */
export class NamespaceAdapter extends ClusterAdapter implements Receiver {
  readonly server: unknown
  readonly #name: string
  readonly #servers: Servers
  readonly #answers: Answers
  readonly #asksForRecovery: boolean
  /** Undefined with the default parser. */
  readonly #parser: Parser | undefined
  /** Takes the place of the next `broadcastWithAck`. See `#askClients`. */
  #relayNext: ((packet: Packet, reportCount: (clients: number) => void) => void) | undefined

  constructor(namespace: Namespace, servers: Servers) {
    super(namespace)
    this.server = namespace.server
    this.#name = namespace.name
    this.#servers = servers
    this.#answers = new Answers(servers)
    const { asksForRecovery, parser } = readServerOptions(this.server)
    this.#asksForRecovery = asksForRecovery
    this.#parser = parser && new Parser(parser, this.#name)
    if ((servers.namespaces.get(this.#name) ?? this).server !== this.server) {
      const rule =
        'another Socket.IO server of this node has it. Close that one, or give this adapter another name'
      throw argumentError('The namespace', this.#name, rule)
    }
    servers.add(this.#name, this)
    if (this.#asksForRecovery) servers.warnOfRecovery()
  }

  override close(): void {
    if (this.#servers.namespaces.get(this.#name) === this) this.#servers.remove(this.#name)
    this.endAnswers()
  }

  endAnswers(): void {
    this.#answers.close()
  }

  hasSocketsIn(rooms: Iterable<Room>): boolean {
    let isForAll = true
    for (const room of rooms) {
      if (this.rooms.has(room)) return true
      isForAll = false
    }
    return isForAll && this.sids.size > 0
  }

  receive(message: ClusterMessage): void {
    if (message.type === MessageType.BROADCAST || (message as Message).type === ENCODED_BROADCAST) {
      this.#receiveBroadcast(message as Broadcast)
      return
    }
    if (message.type === MessageType.SERVER_SIDE_EMIT && message.data.requestId !== undefined)
      this.#answers.expectValue(message.uid, message.data.requestId)
    this.onMessage(message)
  }

  override serverCount(): Promise<number> {
    return Promise.resolve(this.#servers.count)
  }

  override broadcast(packet: Packet, options: BroadcastOptions): Promise<void> {
    // With `connectionStateRecovery`, `socket.emit` comes here too. Only such a packet can have the id of an acknowledgement. That id
    // means nothing on other servers, so the packet stays local.
    const isLocal = options.flags?.local === true || packet.id !== undefined
    try {
      if (!isLocal) this.#servers.tell(this.#broadcastOf(packet, options), options.rooms)
    } catch (error) {
      // `socket.emit` has no size limit in Socket.IO. So a packet that is too large for the pubsub still goes to its local socket.
      const isTooLarge = (error as RollcallError).code === 'ROLLCALL_LIMIT_EXCEEDED'
      if (!isTooLarge || !this.#mayBeSocketEmit(options)) throw error
    }
    // A local packet has not been encoded yet. It is broadcast even to empty rooms, so that a value that the parser refuses always throws.
    if (isLocal || this.hasSocketsIn(options.rooms)) here.broadcast.call(this, packet, options)
    return DONE
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): Promise<void> {
    this.#tell(MessageType.SOCKETS_JOIN, options, { rooms })
    here.addSockets.call(this, options, rooms)
    return DONE
  }

  override delSockets(options: BroadcastOptions, rooms: Room[]): Promise<void> {
    this.#tell(MessageType.SOCKETS_LEAVE, options, { rooms })
    here.delSockets.call(this, options, rooms)
    return DONE
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): Promise<void> {
    this.#tell(MessageType.DISCONNECT_SOCKETS, options, { close })
    here.disconnectSockets.call(this, options, close)
    return DONE
  }

  /**
   * Socket.IO waits for a count of clients from each of `serverCount` servers, and for as many acknowledgements as their sum. If a server
   * died after its count, the call would time out. So the counts are reported last, and of remote clients include only those that answered.
   */
  override broadcastWithAck(
    packet: Packet,
    options: BroadcastOptions,
    reportCount: (clients: number) => void,
    ack: (value: unknown) => void,
  ): void {
    const relay = this.#relayNext
    this.#relayNext = undefined
    if (relay !== undefined) {
      relay(packet, reportCount)
      return
    }
    const servers = this.#servers.count
    let clients = 0
    const answered = this.#ask(
      options,
      () => this.#broadcastOf(packet, options),
      (value) => {
        const values = this.#parser === undefined ? [value] : this.#decode(value as Chunks)?.data
        if (values === undefined) return
        clients++
        ack(values[0])
      },
    )
    const report = (): void => {
      reportCount(clients)
      for (let server = 1; server < servers; server++) reportCount(0)
    }
    // Socket.IO has a timer of its own, which reports the failure.
    answered.then(report, () => undefined)
    here.broadcastWithAck.call(this, packet, options, (count) => (clients += count), ack)
  }

  override async fetchSockets(options: BroadcastOptions): Promise<unknown[]> {
    const remote: unknown[] = []
    const [local] = await Promise.all([
      here.fetchSockets.call(this, options) as Promise<unknown[]>,
      this.#ask(
        options,
        () => this.#messageOf(MessageType.FETCH_SOCKETS, options, {}),
        (socket) => remote.push(socket),
      ),
    ])
    return [...local, ...remote]
  }

  override serverSideEmit(packet: unknown[]): Promise<void> {
    const message = { nsp: this.#name, type: MessageType.SERVER_SIDE_EMIT, data: { packet } }
    if (typeof packet.at(-1) !== 'function') {
      this.#servers.tell(message)
      return DONE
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
    if (type === MessageType.SERVER_SIDE_EMIT_RESPONSE) this.#answers.value(node, data.requestId, data.packet)
    if (type === MessageType.FETCH_SOCKETS_RESPONSE)
      await this.#answers.sockets(node, data.requestId, data.sockets as { id: string }[])
  }

  #receiveBroadcast(message: Broadcast): void {
    const { uid: node, data } = message
    const options = optionsOf(data.opts)
    const isEncoded = (message as Message).type === ENCODED_BROADCAST
    const read = (): Packet | undefined =>
      isEncoded ? this.#decode(data.packet as Chunks) : (data.packet as Packet)
    const packet = this.hasSocketsIn(options.rooms) ? read() : undefined
    const { requestId: id } = data
    const parser = isEncoded ? this.#parser : undefined
    if (packet !== undefined) {
      try {
        if (id === undefined) here.broadcast.call(this, packet, options)
        else this.#askClients({ node, id, parser }, packet, options)
        return
      } catch (error) {
        // A custom parser may fail here although it passed on the sender, for example if its recursion overflows this server's stack.
        // That is logged. Any other error comes from a listener of the program, and is thrown.
        if (parser === undefined || (toError(error).name !== 'RangeError' && parser.canEncode(packet.data)))
          throw error
        const text = `the option parser of Socket.IO cannot encode a packet of another server, which is dropped: ${toError(error).message}`
        this.#servers.warn('encoder', text)
      }
    }
    if (id === undefined) return
    this.#answers.forget(node, id)
    this.#servers.answer(node, id, { count: 0 })
  }

  /** Returns undefined, and logs a warning, if this server cannot decode the chunks. */
  #decode(chunks: Chunks): Packet | undefined {
    let why = 'this server has none'
    try {
      if (this.#parser !== undefined) return this.#parser.decode(chunks)
    } catch (error) {
      why = toError(error).message
    }
    const cure = `Give all servers of one name the same option parser of Socket.IO (${why})`
    this.#servers.warn('parser', `a packet of another server cannot be read, and is dropped. ${cure}`)
    return undefined
  }

  /**
   * Asks the local clients for acknowledgements on behalf of another server. It goes through a local `emit`, because only the timer of an
   * `emit` frees the callbacks of clients that never answer. That `emit` calls `broadcastWithAck` at once, which runs `#relayNext`. The
   * acknowledgements go to the other server, so the `emit` is ended by reporting a count of 0 for each server.
   */
  #askClients(request: ClientRequest, { data }: Packet, options: BroadcastOptions): void {
    this.#relayNext = (packet, reportCount) => {
      const servers = this.#servers.count
      const { count, ack } = this.#answers.relay(request, () => {
        for (let server = 0; server < servers; server++) reportCount(0)
      })
      here.broadcastWithAck.call(this, packet, options, count, ack)
    }
    try {
      const operator = (this.nsp as LocalBroadcasts).local.timeout(options.flags?.timeout)
      operator.emit(...data, () => this.#answers.forget(request.node, request.id))
    } finally {
      this.#relayNext = undefined
    }
  }

  /** With recovery, Socket.IO turns `socket.emit` into a broadcast to the room of that socket. */
  #mayBeSocketEmit({ rooms }: BroadcastOptions): boolean {
    return this.#asksForRecovery && rooms.size === 1 && rooms.isSubsetOf(this.sids)
  }

  #broadcastOf(packet: Packet, options: BroadcastOptions): Message {
    if (this.#parser === undefined) return this.#messageOf(MessageType.BROADCAST, options, { packet })
    const { chunks, data } = this.#parser.encodeEvent(packet.data)
    // Encoding and decoding may change a value. So the local clients get the decoded data too, as those of the other servers do.
    packet.data = data
    return this.#messageOf(ENCODED_BROADCAST, options, { packet: chunks })
  }

  #messageOf(type: number, { rooms, except = new Set(), flags }: BroadcastOptions, data: object): Message {
    return {
      nsp: this.#name,
      type,
      data: { ...data, opts: { rooms: [...rooms], except: [...except], flags } },
    }
  }

  #tell(type: MessageType, options: BroadcastOptions, data: object): void {
    if (!options.flags?.local) this.#servers.tell(this.#messageOf(type, options, data))
  }

  #ask({ flags }: BroadcastOptions, messageOf: () => Message, take: (value: unknown) => void): Promise<void> {
    return flags?.local ? DONE : this.#servers.ask(messageOf(), take, flags?.timeout)
  }
}
