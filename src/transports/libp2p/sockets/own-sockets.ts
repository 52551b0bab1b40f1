import type { Socket } from 'node:net'
import { setDeadline } from '../../../base/time/deadline.ts'
import { backgroundClock } from '../../../base/time/system.ts'
import { toError } from '../../../base/errors.ts'
import type { Channel } from '../../../tracker/ports.ts'
import { endpointOf, type Endpoint } from '../addresses.ts'
import type { ConnectionLike } from '../stack/libp2p-node.ts'
import { dialWithKey, KEY_BYTES, KeyedListener } from './keyed-tls.ts'

/** A key expires after this time. It covers a wait at the inbound gate, ms. */
const KEY_MS = 10_000
/** Keeps an idle socket in the tables of firewalls and load balancers, ms. */
const KEEP_ALIVE_MS = 30_000
const NOTHING = new Uint8Array(0)

/**
 * Makes the TLS sockets that carry messages. Both nodes agree on one over a channel of libp2p, which then stays open and idle. Each
 * ends with the other, so no socket outlives the connection that has authenticated its peer.
 */
export class OwnSockets {
  readonly #listener = new KeyedListener()
  readonly #onAuthenticated: (from: Endpoint) => void

  /** @param onAuthenticated - an inbound socket has proved that it has its key */
  constructor(onAuthenticated: (from: Endpoint) => void) {
    this.#onAuthenticated = onAuthenticated
  }

  /** A connection to the port of this node has begun with the marker. */
  take(socket: Socket): void {
    this.#listener.take(socket)
  }

  /** Both ends of the channel call it. The node that has dialled the connection dials the socket too. Aborts the channel if it fails. */
  async agree(channel: Channel, connection: ConnectionLike): Promise<Socket> {
    const ended = new AbortController()
    const { signal } = ended
    const end = (error: unknown): void => ended.abort(toError(error))
    const reader = channel.messages[Symbol.asyncIterator]()
    const read = async (): Promise<Buffer> => {
      const step = await reader.next()
      if (step.done === true) throw new Error('the peer has closed the channel')
      return Buffer.from(step.value)
    }
    const endWithChannel = (): void => void read().then(() => end(new Error('unexpected message')), end)
    const keep = (socket: Socket): Socket => {
      socket.once('close', () => end(new Error('the socket has closed')))
      if (signal.aborted) socket.destroy()
      signal.addEventListener('abort', () => socket.destroy())
      return socket.setKeepAlive(true, KEEP_ALIVE_MS)
    }
    const timer = setDeadline(backgroundClock, () => end(new Error('no socket came in time')), KEY_MS)
    signal.addEventListener('abort', () => channel.abort(signal.reason as Error))
    try {
      if (connection.direction === 'inbound') {
        const invitation = this.#listener.invite(signal)
        endWithChannel()
        channel.send(invitation.key).catch(end)
        const socket = keep(await invitation.socket)
        this.#onAuthenticated({ host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 })
        await channel.send(NOTHING)
        return socket
      }
      const [key, endpoint] = [await read(), endpointOf(connection.remoteAddr.toString())]
      if (key.length !== KEY_BYTES || endpoint === undefined) throw new Error('no key, or no TCP address')
      const accepted = read()
      accepted.catch(end)
      const socket = keep(await dialWithKey(endpoint, key, signal))
      await accepted
      endWithChannel()
      return socket
    } catch (error) {
      end(error)
      throw error
    } finally {
      timer.cancel()
    }
  }
}
