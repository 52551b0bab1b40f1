import { Agent, request } from 'node:http'
import { connect, type Socket } from 'node:net'
import { serve } from '../../processes/child-protocol.ts'

// Many clients of the HTTP API of one node.

/** Reads a watch from a plain socket, because so many real HTTP clients would need more CPU than the node. */
class Watcher {
  lastId = ''
  resets = 0
  /** Bytes since the last connection. */
  bytes = 0
  socket: Socket | undefined
  /** The id of the event that is arriving. */
  #id = ''

  /** Connects, and connects again at once whenever the connection ends. Resolves at the first response. */
  open(url: URL): Promise<void> {
    const socket = (this.socket = connect(Number(url.port), url.hostname))
    const resume = this.lastId === '' ? '' : `Last-Event-ID: ${this.lastId}\r\n`
    // HTTP/1.0 has no chunks.
    socket.write(`GET ${url.pathname} HTTP/1.0\r\nHost: ${url.host}\r\n${resume}\r\n`)
    this.bytes = 0
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
    socket.on('error', () => undefined)
    return new Promise((resolve) => {
      socket.once('data', () => resolve())
      socket.once('close', () => {
        reconnections++
        resolve(this.open(url))
      })
    })
  }

  #read(chunk: Buffer): void {
    this.bytes += chunk.length
    // The node writes the start of an event in one piece.
    for (const [, event, id = ''] of chunk.toString('latin1').matchAll(/event: (\w+)\nid: (.+)\n/g)) {
      if (event === 'reset') this.resets++
      this.#id = id
    }
    if (chunk.at(-1) === 10) this.lastId = this.#id
  }
}

/** Watches that connect together while a storm is prepared. All at once would overflow the queue of the server. */
const BATCH = 250

const watchers: Watcher[] = []
const agent = new Agent({ keepAlive: true, maxFreeSockets: Infinity })
let reconnections = 0

function send(url: string, method: string, token: string, body?: object): Promise<number | undefined> {
  const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' }
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, headers, agent }, (response) => resolve(response.resume().statusCode))
    // A server may close an idle connection just when the client uses it again.
    sent.on('error', (error) => (sent.reusedSocket ? resolve(send(url, method, token, body)) : reject(error)))
    sent.end(JSON.stringify(body ?? {}))
  })
}

const commands = {
  async watch(url: string, count: number): Promise<void> {
    while (watchers.length < count) {
      const batch = Array.from({ length: Math.min(BATCH, count - watchers.length) }, () => new Watcher())
      watchers.push(...batch)
      await Promise.all(batch.map((watcher) => watcher.open(new URL(url))))
    }
  },

  /** Breaks all connections at once, as the restart of a proxy does. */
  disconnect(): void {
    for (const { socket } of watchers) socket?.resetAndDestroy()
  },

  /** `ids` are the different ids of the last complete events. `fewestBytes` is 0 while a watch is not connected. */
  watched: () => ({
    ids: [...new Set(watchers.map(({ lastId }) => lastId))],
    resets: watchers.reduce((sum, { resets }) => sum + resets, 0),
    fewestBytes: Math.min(...watchers.map(({ bytes }) => bytes)),
    reconnections,
  }),

  /** Sends one request for each registration, all at once. Returns the different statuses. */
  async leases(url: string, token: string, count: number, spec?: object): Promise<(number | undefined)[]> {
    const statuses = Array.from({ length: count }, (_, at) =>
      spec === undefined
        ? send(`${url}/v1/registrations/r${at}/renew`, 'POST', token)
        : send(`${url}/v1/registrations/r${at}`, 'PUT', token, spec),
    )
    return [...new Set(await Promise.all(statuses))]
  },
}

export type CrowdCommands = typeof commands

serve(commands)
