import { setImmediate } from 'node:timers/promises'
import type { Since, Snapshot } from '../../registry/api/watches.ts'
import type { Turns } from '../turns.ts'
import type { EventStream } from './event-stream.ts'
import { encodeEvent, eventHead, type EventId } from './sse.ts'

/** Each snapshot is encoded once: all watches of the same query share one object. */
const encodedSnapshots = new WeakMap<Snapshot, Promise<Buffer>>()

/** Encoding an instance takes up to 10 µs. */
const INSTANCES_PER_TURN = 250

/** Sends snapshots to a client, and then ends the stream. A slow client skips snapshots, but always gets the newest. */
export function sendSnapshots(
  snapshots: AsyncIterator<Snapshot, undefined>,
  stream: EventStream,
  turns: Turns,
): void {
  const next = (): void => void snapshots.next().then(send)
  const send = ({ value }: IteratorResult<Snapshot, undefined>): void => {
    if (value === undefined) stream.end()
    else void encodeOnce(value).then((bytes) => stream.send(bytes, next, turns))
  }
  next()
}

function encodeOnce(snapshot: Snapshot): Promise<Buffer> {
  let encoded = encodedSnapshots.get(snapshot)
  if (encoded === undefined) encodedSnapshots.set(snapshot, (encoded = encode(snapshot)))
  return encoded
}

/** A large snapshot takes several turns of the event loop. */
async function encode(snapshot: Snapshot): Promise<Buffer> {
  const { instances, ...facts } = snapshot
  const [event, id] = [snapshot.reset ? 'reset' : 'snapshot', idOf(snapshot)]
  if (instances.length <= INSTANCES_PER_TURN) return encodeEvent(event, id, snapshot)
  const parts = [Buffer.from(`${eventHead(event, id)}${JSON.stringify(facts).slice(0, -1)},"instances":`)]
  for (let at = 0; at < instances.length; at += INSTANCES_PER_TURN) {
    await setImmediate()
    const items = JSON.stringify(instances.slice(at, at + INSTANCES_PER_TURN)).slice(1, -1)
    parts.push(Buffer.from(`${at === 0 ? '[' : ','}${items}`))
  }
  return Buffer.concat([...parts, Buffer.from(']}\n\n')])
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
