import type { Since, Snapshot } from '../../registry/api/watches.ts'
import type { TurnLimiter } from '../../base/time/turn-limiter.ts'
import type { EventStream } from './event-stream.ts'
import { encodeEvent, type EventId } from './sse.ts'

/** Each snapshot is encoded once: all watches of the same query share one object. */
const encodedSnapshots = new WeakMap<Snapshot, Buffer>()

/** Sends snapshots to a client, and then ends the stream. A slow client skips snapshots, but always gets the newest. */
export function sendSnapshots(
  snapshots: AsyncIterator<Snapshot, undefined>,
  stream: EventStream,
  turns: TurnLimiter,
): void {
  const next = (): void => void snapshots.next().then(send)
  const send = ({ value }: IteratorResult<Snapshot, undefined>): void => {
    if (value === undefined) stream.end()
    else stream.send(encodedSnapshots.getOrInsertComputed(value, encode), next, turns)
  }
  next()
}

const encode = (snapshot: Snapshot): Buffer =>
  encodeEvent(snapshot.reset ? 'reset' : 'snapshot', idOf(snapshot), snapshot)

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
