import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { EventParser } from '../../../src/http/page/client/data/event-parser.ts'

const parse = (...pieces: string[]) => {
  const parser = new EventParser()
  return pieces.flatMap((piece) => parser.push(piece))
}

describe('EventParser', () => {
  test('reads name, data and id', () => {
    expect(parse('id: e:7\nevent: service_up\ndata: {"a":1}\n\n')).toEqual([
      { name: 'service_up', data: '{"a":1}', id: 'e:7' },
    ])
  })

  test('uses the name message when the event has none', () => {
    expect(parse('event: a\ndata: 1\n\ndata: 2\n\n').map(({ name }) => name)).toEqual(['a', 'message'])
  })

  test('an event without an id keeps the previous id', () => {
    expect(parse('data: 1\n\nid: x\ndata: 2\n\ndata: 3\n\n').map(({ id }) => id)).toEqual(['', 'x', 'x'])
  })

  test('joins several data lines', () => {
    expect(parse('data: 1\ndata:  2\ndata\n\n')).toEqual([{ name: 'message', data: '1\n 2\n', id: '' }])
  })

  test('accepts Unicode line separators in the data', () => {
    expect(parse('data: a\u2028b\u2029c\n\n')).toEqual([{ name: 'message', data: 'a\u2028b\u2029c', id: '' }])
  })

  test('ignores an event without data', () => {
    expect(parse('event: a\n\n')).toEqual([])
  })

  test('returns an event only when it is complete', () => {
    const parser = new EventParser()
    expect(parser.push('data: 1\n')).toEqual([])
    expect(parser.push('\n')).toHaveLength(1)
  })
})

test('comments and unknown fields are ignored', () => {
  expect(parse(': heartbeat\nretry: 1000\nid: a\0b\ndata: 1\n: more\n\n')).toEqual([
    { name: 'message', data: '1', id: '' },
  ])
})

test('any line ending and any split into pieces gives the same events', () => {
  const line = fc.constantFrom('id: 1', 'event: up', 'data: {"a: b"}', 'data:', ': beat', '', '')
  const lines = fc.array(line, { maxLength: 30 })
  const ends = fc.constantFrom('\n', '\r\n', '\r')
  const cuts = fc.array(fc.nat(200))
  fc.assert(
    fc.property(lines, ends, cuts, (written, end, at) => {
      // A CR at the end could be half of a CRLF, so the parser waits for the next character. The x is that character.
      const text = `${written.join(end)}${end}x`
      const places = [0, ...at.sort((a, b) => a - b), text.length]
      const pieces = places.slice(1).map((place, i) => text.slice(places[i], place))
      expect(parse(...pieces)).toEqual(parse(written.join('\n'), '\n'))
    }),
  )
})
