import * as fc from 'fast-check'
import type { Beat, Frame, SignedHead, Write } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'

/** Valid names. Some of them are special to JavaScript or to a decoder. */
export const name: fc.Arbitrary<string> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc
      .string({ unit: 'grapheme', minLength: 1, maxLength: 20 })
      .filter((text) => !/\p{Cc}/u.test(text)),
  },
  { weight: 1, arbitrary: fc.constantFrom('__proto__', 'constructor', 'toString', '\u{feff}bom', 'ä', '😀') },
)

/** A meta as `copyJson` returns it: no -0, no lone surrogates. */
const meta: fc.Arbitrary<Json> = fc
  .jsonValue({ maxDepth: 4, stringUnit: 'grapheme' })
  .map((value) => JSON.parse(JSON.stringify(value)) as Json)

interface Step {
  readonly gap: number
  readonly topic: string
  readonly key: string
  readonly meta: Json
  readonly remove: boolean
  readonly reason: string | undefined
}

const step: fc.Arbitrary<Step> = fc.record({
  gap: fc.integer({ min: 1, max: 5 }),
  topic: fc.oneof(fc.constantFrom('a', 'b'), name),
  key: name,
  meta,
  remove: fc.boolean(),
  reason: fc.option(name, { nil: undefined }),
})

/** A frame as an owner creates it: rising versions, one write per ref, removals only in a delta. */
export const frame: fc.Arbitrary<Frame<Json>> = fc
  .record({
    incarnation: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    from: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 2 ** 40 })),
    steps: fc.array(step, { maxLength: 12 }),
    tail: fc.nat(3),
  })
  .map(({ incarnation, from, steps, tail }) => {
    let version = from
    const writes = steps.map((step) => toWrite(step, from, (version += step.gap)))
    return { incarnation, from, to: version + (writes.length > 0 ? tail : 0), writes }
  })

/** With a gap, the ref is the version that the gap leaves out. So no two writes have the same ref. */
function toWrite(
  { gap, topic, key, meta, remove, reason }: Step,
  from: number,
  version: number,
): Write<Json> {
  const ref = gap > 1 ? version - 1 : version
  if (remove && from > 0 && gap > 1) {
    return { kind: 'remove', version, ref, ...(reason === undefined ? {} : { reason }) }
  }
  return { kind: 'put', version, ref, topic, key, meta }
}

const bytes = (length: number, encoding: 'hex' | 'base64'): fc.Arbitrary<string> =>
  fc
    .uint8Array({ minLength: length, maxLength: length })
    .map((array) => Buffer.from(array).toString(encoding))

/** A head with valid fields, but with random bytes as its signature. */
export const head: fc.Arbitrary<SignedHead> = fc.record(
  {
    incarnation: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    version: fc.nat(Number.MAX_SAFE_INTEGER),
    beat: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    promiseMs: fc.nat(86_400_000),
    left: fc.boolean(),
    digest: bytes(32, 'hex'),
    signature: bytes(64, 'base64'),
  },
  { noNullPrototype: true },
)

export const beat: fc.Arbitrary<Beat<Json>> = fc
  .record({ frame, head })
  .map(({ frame, head }) => ({ ...frame, head: headOf(frame, head) }))

/** The head at the end of a frame, for messages written by hand. */
export const headOf = (
  { incarnation, to }: Pick<Frame<Json>, 'incarnation' | 'to'>,
  over: Partial<SignedHead> = {},
): SignedHead => ({
  beat: 1,
  promiseMs: 15_000,
  left: false,
  digest: '0f'.repeat(32),
  signature: Buffer.alloc(64, 7).toString('base64'),
  ...over,
  incarnation,
  version: to,
})

/** A put for frames written by hand. */
export const put = (version: number, over: Partial<Write<Json>> = {}): Write<Json> => ({
  kind: 'put',
  version,
  ref: version,
  topic: 'topic',
  key: `key${version}`,
  meta: {},
  ...over,
})

/** Valid messages with some bytes changed or cut off. */
export const mutated = (valid: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> =>
  fc
    .record({
      bytes: valid,
      edits: fc.array(fc.record({ at: fc.nat(), to: fc.nat(255), cut: fc.boolean() }), {
        minLength: 1,
        maxLength: 4,
      }),
    })
    .map(({ bytes, edits }) => {
      let result = Uint8Array.from(bytes)
      for (const { at, to, cut } of edits) {
        if (result.length === 0) break
        if (cut) result = result.subarray(0, at % result.length)
        else result[at % result.length] = to
      }
      return result
    })
