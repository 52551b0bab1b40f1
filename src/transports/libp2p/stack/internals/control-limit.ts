import { BinaryReader, WireType } from '@bufbuild/protobuf/wire'
import { RateLimiter } from '../../../../base/rate-limiter.ts'
import { systemClock } from '../../../../base/time/system.ts'
import type { PeerIdLike } from '../libp2p-node.ts'

/**
 * Control data that a peer may send per second: which messages it has, wants or does not want. A message id takes 46
 * bytes, so this is enough for 2,800 of them. A burst of two seconds fits the 5,000 that gossipsub sends at once.
 */
const CONTROL_BYTES_PER_SECOND = 128 * 1024
/** The most parts of an RPC that are looked at. Gossipsub itself refuses an RPC with more. */
const MAX_PARTS = 10_000
/** The number of the field `control` in an RPC of gossipsub. */
const CONTROL_FIELD = 3

interface RpcBytes {
  subarray(): Uint8Array
}

/** The method with which gossipsub 14 reads the RPCs of a peer. It exists in the class, but not in its type. */
interface RpcReader {
  pipePeerReadStream(peer: PeerIdLike, rpcs: AsyncIterable<RpcBytes>): Promise<void>
}

/**
 * Drops RPCs with too much control data before gossipsub 14 decodes them. Its own `decodeRpcLimits` do not apply to
 * control data (fixed in @libp2p/gossipsub 16.0.0). One RPC of 14 MB with empty message ids used up a heap of 1 GB.
 */
export function limitControl(service: unknown, onDropped: (peer: string) => void): void {
  const reader = service as RpcReader
  const read = reader.pipePeerReadStream.bind(reader)
  const limiter = new RateLimiter(CONTROL_BYTES_PER_SECOND, systemClock)
  reader.pipePeerReadStream = (peer, rpcs) => {
    const id = peer.toString()
    const isAllowed = (rpc: RpcBytes): boolean => {
      const bytes = controlBytes(rpc.subarray())
      if (bytes === 0 || limiter.take(id, bytes) === 0) return true
      onDropped(id)
      return false
    }
    return read(peer, filter(rpcs, isAllowed))
  }
}

async function* filter<T>(source: AsyncIterable<T>, isKept: (item: T) => boolean): AsyncGenerator<T> {
  for await (const item of source) if (isKept(item)) yield item
}

/** The bytes of control data in an encoded RPC. Infinity if it is invalid or has too many parts. */
function controlBytes(rpc: Uint8Array): number {
  const reader = new BinaryReader(rpc)
  let bytes = 0
  try {
    for (let part = 0; reader.pos < reader.len; part++) {
      if (part === MAX_PARTS) return Infinity
      const [field, type] = reader.tag()
      const start = reader.pos
      reader.skip(type, field)
      if (field === CONTROL_FIELD && type === WireType.LengthDelimited) bytes += reader.pos - start
    }
  } catch {
    return Infinity
  }
  return bytes
}
