import { toError } from '../../base/errors.ts'
import { clearTimeout, setTimeout } from '../../base/timers.ts'
import type { Parser } from './parser.ts'
import { TIMEOUT_MS, type Servers } from './servers.ts'

/** An answer to `fetchSockets` waits after this many bytes until the asking server has them, so that it does not overflow the queue. */
const FLUSH_BYTES = 1024 * 1024

/** A request of another server to the clients of this one. */
export interface ClientRequest {
  readonly node: string
  readonly id: string
  /** The custom parser, if the request was encoded with it. The acknowledgements are then encoded with it too. */
  readonly parser: Parser | undefined
}

/** The answer to one request to the clients of this server, while it is sent. */
export interface Relay {
  readonly count: (clients: number) => void
  readonly ack: (value: unknown) => void
}

/** What one namespace answers to other servers, and what it still owes them. */
export class Answers {
  readonly #servers: Servers
  /** By `keyOf`. Each request is here until it is answered, or its sender has stopped waiting. */
  readonly #open = new Map<
    string,
    { readonly node: string; readonly id: string; readonly free: () => void }
  >()

  constructor(servers: Servers) {
    this.#servers = servers
  }

  /** Notes a `serverSideEmit` that expects an acknowledgement. The program may never give one, so the request is forgotten after 5 s. */
  expectValue(node: string, id: string): void {
    const timer = setTimeout(() => this.forget(node, id), TIMEOUT_MS).unref()
    this.#open.set(keyOf(node, id), { node, id, free: () => clearTimeout(timer) })
  }

  value(node: string, id: string, value: unknown): void {
    this.forget(node, id)
    this.#servers.answer(node, id, { count: 1 })
    this.#send(node, id, value, 'its answer')
  }

  /** @param free - is called after the last acknowledgement, or when the request is forgotten */
  relay({ node, id, parser }: ClientRequest, free: () => void): Relay {
    const servers = this.#servers
    let left = 0
    this.#open.set(keyOf(node, id), { node, id, free })
    return {
      count: (count) => {
        servers.answer(node, id, { count })
        if ((left = count) === 0) this.forget(node, id)
      },
      ack: (value) => {
        try {
          servers.answer(node, id, { value: parser?.encodeAck(value) ?? value })
        } catch (error) {
          // Socket.IO gives an adapter no way to fail this request. It times out, with the other acknowledgements.
          servers.warn(
            'ack',
            `the acknowledgement of a client cannot be sent to ${node}: ${toError(error).message}`,
          )
        }
        if (--left === 0) this.forget(node, id)
      },
    }
  }

  async sockets(node: string, id: string, sockets: readonly { readonly id: string }[]): Promise<void> {
    this.#servers.answer(node, id, { count: sockets.length })
    let bytes = 0
    for (const socket of sockets) {
      if (bytes > FLUSH_BYTES) {
        bytes = 0
        await this.#servers.pubsub.flushTo(node)
      }
      const sent = this.#send(node, id, socket, `the socket ${socket.id}`)
      if (sent === undefined) return
      bytes += sent
    }
  }

  forget(node: string, id: string): void {
    const key = keyOf(node, id)
    const request = this.#open.get(key)
    this.#open.delete(key)
    request?.free()
  }

  /** Tells the servers that wait that no more values will come. */
  close(): void {
    for (const { node, id } of this.#open.values()) {
      this.#servers.answer(node, id, { count: 0 })
      this.forget(node, id)
    }
  }

  /** Returns the bytes that were sent. If the value cannot be sent, the request fails with the reason. */
  #send(node: string, id: string, value: unknown, subject: string): number | undefined {
    try {
      return this.#servers.answer(node, id, { value })
    } catch (error) {
      this.#servers.answer(node, id, { failure: toError(error).message.slice(0, 1_000), subject })
      return undefined
    }
  }
}

const keyOf = (node: string, id: string): string => `${node}\n${id}`
