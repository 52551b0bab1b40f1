import { createParser } from 'eventsource-parser'
import type { EventSourceMessage } from 'eventsource-parser'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { nameFault } from '../../../src/core/name.ts'
import { encodeEvent, formatEventId, lastEventId, parseEventId } from '../../../src/http/streams/sse.ts'

function parse(bytes: Buffer): EventSourceMessage[] {
  const events: EventSourceMessage[] = []
  const parser = createParser({
    onEvent: (event) => events.push(event),
    onError: (error) => {
      throw error
    },
  })
  parser.feed(bytes.toString())
  return events
}

test('any data is encoded as exactly one event and arrives unchanged', async () => {
  const hostile = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.constantFrom(
      'a\nb',
      'a\r\nid: 9\n\n',
      '\u2028',
      '\u2029',
      '\u0085',
      '\0',
      '\ud800',
      '<script>',
      '__proto__',
    ),
  )
  await fc.assert(
    fc.property(hostile, fc.jsonValue(), (text, value) => {
      const data = { text, value }
      const events = parse(encodeEvent('snapshot', { epoch: 'e/1', number: 7 }, data))
      expect(events).toHaveLength(1)
      expect(events[0]).toMatchObject({ event: 'snapshot', id: 'e/1:7' })
      expect(events[0]!.data).toBe(JSON.stringify(data))
    }),
  )
})

describe('event ids', () => {
  /** An epoch contains node ids and numbers. */
  const epoch = fc
    .string({ unit: 'grapheme', minLength: 1 })
    .filter((text) => nameFault(text, 256) === undefined)

  test('any id fits on one line and can be parsed again', async () => {
    await fc.assert(
      fc.property(epoch, fc.maxSafeNat(), (epoch, number) => {
        const text = formatEventId({ epoch, number })
        expect(parseEventId(text)).toEqual({ epoch, number })
        expect(text).not.toMatch(/[\r\n\0]/u)
      }),
    )
  })

  test.each([
    'x',
    ':',
    ':1',
    'e:',
    'e:-1',
    'e:01',
    'e:1.5',
    'e:1e3',
    'e: 1',
    'e:9007199254740992',
    'e:1\n',
    '\0',
  ])('%j is parsed as an unknown position', (text) => {
    expect(parseEventId(text)).toEqual({ epoch: '', number: 0 })
  })
})

describe('the last event id of a request', () => {
  const lastIdOf = (url: string, header?: string): unknown =>
    lastEventId({ url, headers: header === undefined ? {} : { 'last-event-id': header } })

  test('comes from the header, or else from the query', () => {
    expect(lastIdOf('/x?lastEventId=e%2F1:7')).toEqual({ epoch: 'e/1', number: 7 })
    expect(lastIdOf('/x?a=?&lastEventId=e%3F:7')).toEqual({ epoch: 'e?', number: 7 })
    expect(lastIdOf('/x?lastEventId=e:7', 'e:8')).toEqual({ epoch: 'e', number: 8 })
    expect(lastIdOf('/x?lastEventId=e:7', '')).toEqual({ epoch: 'e', number: 7 })
    expect(lastIdOf('/x?lastEventId=nonsense')).toEqual({ epoch: '', number: 0 })
    for (const url of ['/x', '/x?', '/x?lastEventId=', '/&lastEventId=e:7', '//', '']) {
      expect(lastIdOf(url)).toBeUndefined()
    }
  })

  test('is decoded as UTF-8 in the header', () => {
    expect(lastIdOf('/x', Buffer.from('knöt/1:3').toString('latin1'))).toEqual({ epoch: 'knöt/1', number: 3 })
  })
})
