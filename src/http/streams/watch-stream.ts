import type { ServiceWatch, Since, Snapshot } from '../../registry/watch/types.ts'
import type { Turns } from '../turns.ts'
import type { EventStream } from './event-stream.ts'
import { encodeEvent, type EventId } from './sse.ts'

/** Each snapshot is encoded once: all watches of the same query share one object. */
const encodedSnapshots = new WeakMap<Snapshot, Buffer>()

/**
 * Sends the snapshots of a watch to a client. A slow client skips snapshots, but always gets the newest. The stream ends with
 * the watch.
 *
 * @returns a function that ends the stream earlier, after the snapshot being sent.
 */
export function streamWatch(watch: ServiceWatch, stream: EventStream, turns: Turns): () => void {
  const snapshots = watch[Symbol.asyncIterator]()
  const stop = (): void => void snapshots.return?.()
  stream.onClose(stop)
  void sendAll(snapshots, stream, turns)
  return stop
}

async function sendAll(
  snapshots: AsyncIterator<Snapshot, undefined>,
  stream: EventStream,
  turns: Turns,
): Promise<void> {
  for (;;) {
    const { value } = await snapshots.next()
    if (value === undefined) break
    // A change wakes all watches of its service at once.
    await new Promise<void>((resolve) => turns.run(() => resolve(stream.send(encode(value)))))
  }
  stream.end()
}

function encode(snapshot: Snapshot): Buffer {
  let bytes = encodedSnapshots.get(snapshot)
  if (bytes === undefined) {
    bytes = encodeEvent(snapshot.reset ? 'reset' : 'snapshot', idOf(snapshot), snapshot)
    encodedSnapshots.set(snapshot, bytes)
  }
  return bytes
}

/** `degraded` changes without a new revision. So it is a part of the id. */
const DEGRADED = '!'

const idOf = ({ epoch, revision, degraded }: Snapshot): EventId => ({
  epoch: degraded ? epoch + DEGRADED : epoch,
  number: revision,
})

/** The snapshot that a reconnecting client received last. */
export function sinceOf({ epoch, number }: EventId): Since {
  const degraded = epoch.endsWith(DEGRADED)
  return { epoch: degraded ? epoch.slice(0, -DEGRADED.length) : epoch, revision: number, degraded }
}
