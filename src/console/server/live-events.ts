import { Readable } from 'node:stream'
import { RollcallError } from '../../base/errors.ts'
import { FORWARDED_EVENTS, onForwardedEvents } from '../../registry/forwarded-events.ts'
import { systemClock } from '../../base/time/system.ts'
import type { LiveEvent } from '../output/event-line.ts'
import { nounOf, trackerOf, type Subject } from '../../questions/subject.ts'

/**
 * Events that may wait for the reader. 100,000 instances can appear in one turn, in which no reader can take any. A reader
 * that is further behind has stopped reading, and memory is finite.
 */
const MAX_QUEUED_EVENTS = 200_000

/**
 * Yields every event from now on, until the signal aborts. Throws `ROLLCALL_LIMIT_EXCEEDED` if the reader is too
 * slow, and `ROLLCALL_CLOSED` when the node closes.
 */
export async function* liveEvents(
  subject: Subject,
  signal: AbortSignal,
): AsyncGenerator<LiveEvent, undefined> {
  const queue = new Readable({ objectMode: true, signal, read: () => undefined })
  const tracker = trackerOf(subject)
  const unsubscribe = onForwardedEvents(subject, FORWARDED_EVENTS, (event, data) => {
    if (queue.readableLength < MAX_QUEUED_EVENTS) {
      queue.push({ event, at: systemClock.wallNow(), data })
    } else {
      const message = `More than ${MAX_QUEUED_EVENTS} events are waiting: the client reads too slowly`
      queue.destroy(new RollcallError('ROLLCALL_LIMIT_EXCEEDED', message))
    }
  })
  const onClosed = (): void => void queue.push(null)
  tracker.once('close', onClosed)
  try {
    yield* queue as AsyncIterable<LiveEvent>
    throw new RollcallError('ROLLCALL_CLOSED', `The ${nounOf(subject)} has closed`)
  } finally {
    tracker.off('close', onClosed)
    unsubscribe()
  }
}
