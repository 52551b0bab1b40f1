import { createParser } from 'eventsource-parser'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { EventLog } from '../../../src/http/streams/event-log.ts'

const MIB = 1_048_576

/** Numbers of the events that a reader receives after `from`, or undefined if the reader cannot continue there. */
function readFrom(log: EventLog, from: number): number[] | undefined {
  if (!log.hasAllAfter(from)) return undefined
  const ids: number[] = []
  const parser = createParser({
    onEvent: ({ event, id, data }) => {
      const number = Number(id?.split(':')[1])
      expect({ event, id, data }).toEqual({ event: 'e', id: `epoch:${number}`, data: `{"n":${number}}` })
      ids.push(number)
    },
  })
  let position = from
  for (let batch = log.readAfter(position); batch !== undefined; batch = log.readAfter(position)) {
    parser.feed(batch.bytes.toString())
    expect(ids.at(-1)).toBe(batch.last)
    position = batch.last
  }
  return ids
}

const range = (after: number, to: number): number[] =>
  Array.from({ length: Math.max(0, to - after) }, (_, index) => after + 1 + index)

/** Appends events that contain their own numbers. */
function append(log: EventLog, count: number): void {
  for (let n = 0; n < count; n++) log.append('e', { n: log.newest + 1 })
}

test('a reader gets all later events once and in order, or learns that it cannot continue', async () => {
  const step = fc.oneof(
    fc.record({ append: fc.integer({ min: 1, max: 700 }) }),
    fc.record({ read: fc.integer({ min: 0, max: 2_500 }) }),
    fc.constant('flush' as const),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const log = new EventLog('epoch', MIB)
      let newest = 0
      let flushed = 0
      for (const step of steps) {
        if (step === 'flush') {
          log.flush()
          flushed = newest
        } else if ('append' in step) {
          append(log, step.append)
          newest += step.append
        } else {
          const oldest = Math.max(0, newest - 1_000)
          const isKept = step.read >= oldest && step.read <= newest
          expect(log.canContinueAfter({ epoch: 'epoch', number: step.read })).toBe(isKept)
          expect(log.canContinueAfter({ epoch: 'former', number: step.read })).toBe(false)
          expect(readFrom(log, step.read)).toEqual(isKept ? range(step.read, flushed) : undefined)
        }
      }
      expect(log.newest).toBe(newest)
    }),
  )
})

describe('limits', () => {
  const big = { text: 'x'.repeat(1_000) }

  /** Number of events still in the log. */
  const sizeOf = (log: EventLog): number => {
    let size = 0
    while (log.hasAllAfter(log.newest - size - 1) && size < log.newest) size++
    return size
  }

  test('the log keeps at most maxBytes', () => {
    const log = new EventLog('epoch', 50_000)
    for (let n = 0; n < 200; n++) {
      log.append('e', big)
      log.flush()
    }
    let bytes = 0
    for (let position = log.newest - sizeOf(log); ;) {
      const batch = log.readAfter(position)
      if (batch === undefined) break
      bytes += batch.bytes.length
      position = batch.last
    }
    expect(bytes).toBeLessThanOrEqual(50_000)
    expect(bytes).toBeGreaterThan(48_000)
  })

  test('the log always keeps the newest event, even when it exceeds maxBytes', () => {
    const log = new EventLog('epoch', 10)
    for (let n = 0; n < 3; n++) log.append('e', big)
    log.flush()
    expect(sizeOf(log)).toBe(1)
    expect(log.readAfter(log.newest - 1)?.bytes.length).toBeGreaterThan(1_000)
  })

  test('events dropped by a burst are never encoded', () => {
    let encoded = 0
    const log = new EventLog('epoch', MIB)
    for (let n = 0; n < 10_000; n++) log.append('e', { toJSON: () => encoded++ })
    log.flush()
    expect(encoded).toBe(1_000)
    expect(sizeOf(log)).toBe(1_000)
  })

  test('a burst of big events is encoded only up to maxBytes', () => {
    let encoded = 0
    const log = new EventLog('epoch', 50_000)
    append(log, 10)
    log.flush()
    for (let n = 0; n < 900; n++) log.append('e', { toJSON: () => `${encoded++}${'x'.repeat(1_000)}` })
    log.flush()
    expect(sizeOf(log)).toBe(48)
    // The last one exceeded the limit.
    expect(encoded).toBe(49)
  })

  test('an event is encoded once, and readers at the same position share the bytes', () => {
    let encoded = 0
    const log = new EventLog('epoch', MIB)
    for (let n = 0; n < 10; n++) log.append('e', { toJSON: () => encoded++ })
    log.flush()
    const [one, other] = [log.readAfter(0), log.readAfter(0)]
    expect(one?.bytes).toBe(other?.bytes)
    log.readAfter(3)
    log.flush()
    expect(encoded).toBe(10)
  })

  test('a batch has about 16 KiB', () => {
    const log = new EventLog('epoch', MIB)
    for (let n = 0; n < 100; n++) log.append('e', big)
    log.flush()
    const batch = log.readAfter(0)
    expect(batch?.bytes.length).toBeGreaterThan(15_000)
    expect(batch?.bytes.length).toBeLessThan(18_000)
  })
})
