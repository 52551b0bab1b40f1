import type { Channel, Transport, TransportEvents } from '../../src/tracker/ports.ts'

/** Callbacks for events of a transport. */
export interface TapEvents {
  readonly connected: () => void
  readonly disconnected: () => void
  /** Called when a sync channel sends or receives a part of a frame. */
  readonly chunk: () => void
}

/**
 * The first byte of a sync message that is a chunk: the protobuf tag of field 3 of `SyncMessage`. Decoding the whole
 * message would distort the measurement.
 */
const CHUNK_TAG = (3 << 3) | 2

/** Wraps a transport, so that the callbacks see its events. */
export function tap(inner: Transport, { connected, disconnected, chunk }: TapEvents): Transport {
  const countChunk = (message: Uint8Array): void => {
    if (message[0] === CHUNK_TAG) chunk()
  }
  const tapChannel = (channel: Channel): Channel => ({
    send: (message) => {
      countChunk(message)
      return channel.send(message)
    },
    messages: (async function* () {
      for await (const message of channel.messages) {
        countChunk(message)
        yield message
      }
    })(),
    close: () => channel.close(),
    abort: (reason) => channel.abort(reason),
  })
  return {
    id: inner.id,
    start: (events: TransportEvents) =>
      inner.start({
        gossip: (author, via, message) => events.gossip(author, via, message),
        channelOpened: (peer, purpose, channel) =>
          events.channelOpened(peer, purpose, purpose === 'sync' ? tapChannel(channel) : channel),
        connected: (peer) => {
          connected()
          events.connected(peer)
        },
        disconnected: (peer) => {
          disconnected()
          events.disconnected(peer)
        },
        dead: (peer, reason) => events.dead(peer, reason),
        unreachable: (peer) => events.unreachable(peer),
        notSubscribed: (peer) => events.notSubscribed(peer),
        problem: (where, error) => events.problem(where, error),
      }),
    publish: (message) => inner.publish(message),
    flush: () => inner.flush(),
    open: async (peer, purpose, signal) => {
      const channel = await inner.open(peer, purpose, signal)
      return purpose === 'sync' ? tapChannel(channel) : channel
    },
    neighbours: () => inner.neighbours(),
    addresses: () => inner.addresses(),
    learn: (...args) => inner.learn(...args),
    forget: (peer) => inner.forget(peer),
    allows: (node) => inner.allows(node),
    get accessVersion() {
      return inner.accessVersion
    },
    sign: (text) => inner.sign(text),
    verify: (node, text, signature) => inner.verify(node, text, signature),
    checkAlive: (peer, isCheap) => inner.checkAlive(peer, isCheap),
    hangUp: (peer, why) => inner.hangUp(peer, why),
    stop: () => inner.stop(),
  }
}
