import { expect, test } from 'vitest'
import { decodeView, encodeView } from '../../src/wire/view.ts'
import { SAMPLE_VIEW } from '../fuzz/views.ts'

const changed = (from: string, to: string): Uint8Array => {
  const text = Buffer.from(SAMPLE_VIEW).toString()
  expect(text).toContain(from)
  return Buffer.from(text.replace(from, to))
}

test.each([
  ['an escape sequence', '"name":"b"', '"name":"\\u001b[2J"'],
  ['a negative time', '"silentMs":9', '"silentMs":-9'],
  ['an infinite number', '"revision":4', '"revision":1e999'],
  ['a text for a flag', '"frozen":false', '"frozen":"no"'],
  ['a control character in the name of a pubsub', '"name":"chat"', '"name":"\\u001b[2J"'],
  ['a missing field', '"isolated":false,', ''],
  ['too many secrets', '["12ab"]', JSON.stringify(Array<string>(9).fill('12ab'))],
])('a view with %s is invalid', (_, from, to) => {
  expect(() => decodeView(changed(from, to))).toThrow(
    expect.objectContaining({ code: 'ROLLCALL_FRAME_INVALID' }),
  )
})

test('calls that do not fit are counted', () => {
  const sample = decodeView(SAMPLE_VIEW)
  const calls = Array(100).fill({
    service: 'Web',
    version: '1.0.0',
    calls: 9,
    failures: 1,
    abandoned: 0,
    failing: false,
  })
  const bytes = encodeView({ ...sample, view: { ...sample.view, calls, omittedCalls: 3 } }, 4_096)
  const { view } = decodeView(bytes)
  expect(bytes.length).toBeLessThanOrEqual(4_096)
  expect([view.calls[0], view.calls.length + view.omittedCalls]).toEqual([calls[0], 103])
})

test('fields of later versions are dropped', () => {
  const later = changed('"zone":"east"', '"zone":"east","id":"a","__proto__":{"later":1}')
  expect(decodeView(later)).toStrictEqual(decodeView(SAMPLE_VIEW))
})

test('a view never exceeds its size, and counts the rows that it leaves out', () => {
  const sample = decodeView(SAMPLE_VIEW)
  const nodes = Array.from({ length: 100 }, () => ({ ...sample.view.nodes[0]!, name: 'größe'.repeat(9) }))
  const services = Array.from({ length: 100 }, () => sample.view.services[0]!)
  const levers = Array.from({ length: 64 }, () => sample.view.levers[0]!)
  const neighbours = Array.from({ length: 1_000 }, (_, at) => `node-${at}`)
  for (let maxBytes = 4_096; maxBytes < 8_000; maxBytes += 37) {
    const bytes = encodeView(
      { ...sample, view: { ...sample.view, nodes, services, levers, neighbours } },
      maxBytes,
    )
    const { view } = decodeView(bytes)
    expect(bytes.length).toBeLessThanOrEqual(maxBytes)
    expect(
      Math.min(view.nodes.length, view.services.length, view.levers.length, view.neighbours.length),
    ).toBeGreaterThan(0)
    expect(view.omitted).toEqual({
      nodes: 100 - view.nodes.length,
      services: 100 - view.services.length,
      levers: 64 - view.levers.length,
    })
  }
})

test('a view keeps as many services with overdue holds as fit', () => {
  const sample = decodeView(SAMPLE_VIEW)
  const overdueHolds = Array.from({ length: 500 }, (_, at) => ({ service: `S${at}`, count: 1, oldest: [] }))
  const bytes = encodeView({ ...sample, view: { ...sample.view, overdueHolds } }, 4_096)
  expect(bytes.length).toBeLessThanOrEqual(4_096)
  expect(decodeView(bytes).view.overdueHolds?.slice(0, 10)).toEqual(overdueHolds.slice(0, 10))
})
