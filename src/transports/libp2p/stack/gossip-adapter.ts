// Gossipsub 14 is written for libp2p 2. This file gives it the connections and streams of libp2p 3 in the shape that it knows.
import type { GossipSubComponents } from '@chainsafe/libp2p-gossipsub'
import type { Connection, NewStreamOptions, Stream, StreamHandler, Topology } from '@libp2p/interface'
import { byteStreamOf } from './byte-stream.ts'

/** The methods of the registrar of libp2p 3 that gossipsub needs. */
interface Registrar {
  handle(protocol: string, handler: StreamHandler, options: object): Promise<void>
  unhandle(protocol: string): Promise<void>
  register(protocol: string, topology: Topology): Promise<string>
  unregister(id: string): void
}

export interface Components extends Record<'peerId' | 'privateKey' | 'peerStore' | 'logger', unknown> {
  readonly registrar: Registrar
}

function oldStream(stream: Stream): object {
  const bytes = byteStreamOf(stream)
  return {
    stream,
    protocol: stream.protocol,
    source: { [Symbol.asyncIterator]: () => bytes.chunks },
    async sink(source: AsyncIterable<{ subarray(): Uint8Array }>) {
      for await (const chunk of source) await bytes.write(chunk.subarray())
    },
    close: () => Promise.all([stream.closeRead(), stream.close()]),
    abort: (reason: Error) => stream.abort(reason),
  }
}

const oldConnection = (connection: Connection): object => ({
  remotePeer: connection.remotePeer,
  direction: connection.direction,
  status: connection.status,
  // Gossipsub reads the IP address only for a score that is turned off.
  remoteAddr: { tuples: () => [] },
  newStream: async (protocols: string[], options: NewStreamOptions) =>
    oldStream(await connection.newStream(protocols, options)),
})

/** Without the connection manager: gossipsub dials only direct peers and those of the peer exchange, and it has neither. */
export function oldComponents(components: Components): GossipSubComponents {
  const { peerId, privateKey, peerStore, logger, registrar } = components
  const oldRegistrar = {
    handle: (protocol: string, handler: (incoming: object) => void, options: object) =>
      registrar.handle(
        protocol,
        (stream, connection) => handler({ stream: oldStream(stream), connection: oldConnection(connection) }),
        options,
      ),
    register: (protocol: string, topology: Topology) =>
      registrar.register(protocol, {
        ...topology,
        onConnect: (peer, connection) => topology.onConnect?.(peer, oldConnection(connection) as Connection),
      }),
    unhandle: (protocol: string) => registrar.unhandle(protocol),
    unregister: (id: string) => registrar.unregister(id),
  }
  return { peerId, privateKey, peerStore, logger, registrar: oldRegistrar } as unknown as GossipSubComponents
}
