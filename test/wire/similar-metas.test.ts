import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Json, JsonObject } from '../../src/core/json.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { decodeMeta } from '../../src/wire/meta.ts'
import { SimilarMetas } from '../../src/wire/similar-metas.ts'
import { effort } from '../effort.ts'

/** A decoder that has this text as its model. */
function after(model: string) {
  const metas = new SimilarMetas()
  const decode = (text: string): Json => metas.decode(text, WIRE_LIMITS)
  for (let count = 0; count < 4; count++) decode(model)
  return { decode }
}

function outcomeOf(decode: () => Json) {
  try {
    const meta = decode()
    return { text: JSON.stringify(meta), isFrozen: Object.isFrozen(meta) }
  } catch (error) {
    return { error: String(error) }
  }
}

function expectSameAsParsed(model: string, text: string): void {
  const metas = after(model)
  // Each text may change the model.
  for (const each of [text, model, text])
    expect(outcomeOf(() => metas.decode(each))).toEqual(outcomeOf(() => decodeMeta(each, WIRE_LIMITS)))
}

test('values that are as in the model are not parsed again', () => {
  // Too long for `shareValue`.
  const metadata = { text: 'x'.repeat(1_000) }
  const textOf = (port: number): string => JSON.stringify({ address: `a:${port}`, metadata, port })
  const metas = after(textOf(1))
  const [a, b] = [12, 0].map((port) => metas.decode(textOf(port)) as JsonObject)
  expect(a).toEqual({ address: 'a:12', metadata, port: 12 })
  expect(b?.['metadata']).toBe(a?.['metadata'])
})

test.each([
  ['a leading zero', '{"a":01}'],
  ['a fraction', '{"a":1.0}'],
  ['an integer that is not exact', '{"a":9007199254740993}'],
  ['a needless escape', String.raw`{"a":"\u0041"}`],
  ['a line break', '{"a":"\n"}'],
  ['a lone surrogate', '{"a":"\ud800"}'],
  ['a key twice', '{"a":1,"a":1}'],
  ['text after its end', '{"a":1} '],
  ['too many bytes', `{"a":"${'x'.repeat(WIRE_LIMITS.maxMetaBytes)}"}`],
])('a similar meta with %s is refused', (_, text) => {
  expect(() => after('{"a":1}').decode(text)).toThrow('the meta is')
})

test.each([
  ['{"__proto__":{"a":1}}', '{"__proto__":{"a":1}}'],
  ['{}', '}'],
  ['[1]', '{"0":1}'],
  ['{"a":1.5}', '{"a":1.55}'],
])('after the model %s, the result for %s is that of the parser', expectSameAsParsed)

test('every change of a model has the same result as with the parser', () => {
  const value = fc.oneof(fc.string(), fc.nat(), fc.jsonValue({ maxDepth: 2 }))
  const models = fc.dictionary(fc.string({ maxLength: 2 }), value, { maxKeys: 4 })
  const inserts = fc.string({
    unit: fc.constantFrom(...String.raw`019ae.-,:"\{}[] é`.split('')),
    maxLength: 2,
  })
  fc.assert(
    fc.property(models, fc.nat(), fc.nat(2), inserts, (meta, position, removed, insert) => {
      const model = JSON.stringify(meta)
      const at = position % model.length
      expectSameAsParsed(model, model.slice(0, at) + insert + model.slice(at + removed))
    }),
    { numRuns: effort(3_000, 300) },
  )
})
