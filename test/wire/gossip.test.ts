import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Beat, Frame, SignedHead, Write } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'
import { Gossip } from '../../src/wire/generated/rollcall.ts'
import type {
  Head as WireHead,
  Put as WirePut,
  Write as WireWrite,
} from '../../src/wire/generated/rollcall.ts'
import { decodeGossip, encodeBeat, encodeHint } from '../../src/wire/gossip.ts'
import type { GossipMessage, ReceivedBeat } from '../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { encodeHead } from '../../src/wire/signed-head.ts'
import { hashWrites } from '../../src/wire/writes.ts'
import { decodeBeat } from './decode-beat.ts'
import { beat as anyBeat, headOf, mutated, name, put } from './arbitraries.ts'
import { codeOf } from './codes.ts'
import { effort } from '../support/effort.ts'

const MAX = WIRE_LIMITS.maxFrameBytes

type Over = Partial<Omit<Frame<Json>, 'writes' | 'entries'> & SignedHead>

function beatOf(writes: readonly Write<Json>[], over: Over = {}): Beat<Json> {
  const { incarnation = 1, from = 0, to = writes.at(-1)?.version ?? 0, ...head } = over
  return { incarnation, from, to, writes, head: headOf({ incarnation, to }, head) }
}

const encoded = (beat: Beat<Json>): Uint8Array => encodeBeat(beat, Infinity)!
const decode = (bytes: Uint8Array): Beat<Json> => decodeBeat(bytes, WIRE_LIMITS)
const code = (beat: Beat<Json>): string => codeOf(() => decode(encoded(beat)))

/** A beat with any writes on the wire, valid or not. */
function raw(writes: readonly WireWrite[], over: Over = {}): Uint8Array {
  const { from, head } = beatOf([], { to: 100, ...over })
  return Gossip.encode({
    kind: { $case: 'beat', value: { head: encodeHead(head), from, writes, wantedExcerpts: [], answers: [] } },
  }).finish()
}

const rawPut = (version: number, over: Partial<WirePut> = {}, ref = 0): WireWrite => ({
  version,
  ref,
  change: {
    $case: 'put',
    value: { topic: 't', key: `k${version}`, meta: '{}', like: 0, start: 0, end: 0, ...over },
  },
})

const rawRemove = (version: number, ref: number, reason = ''): WireWrite => ({
  version,
  ref,
  change: { $case: 'remove', value: { reason } },
})

const rawCode = (...args: Parameters<typeof raw>): string => codeOf(() => decode(raw(...args)))

describe('round trip', () => {
  test('every beat is decoded as it was encoded', async () => {
    await fc.assert(
      fc.property(anyBeat, (beat) => {
        expect(decode(encoded(beat))).toStrictEqual(beat)
      }),
    )
  })

  test('a receiver hashes the writes as their owner does', async () => {
    await fc.assert(
      fc.property(anyBeat, (beat) => {
        expect(decodeGossip(encoded(beat), WIRE_LIMITS)).toMatchObject(hashWrites(beat.writes))
      }),
    )
  })

  test('a usual heartbeat has less than 140 bytes, and the longest one 149 bytes', () => {
    const usual = { incarnation: Date.now() * 1_024, beat: 1_000_000, from: 70_000, to: 70_000 }
    const max = Number.MAX_SAFE_INTEGER
    const longest = { incarnation: max, beat: max, from: max, to: max, promiseMs: 86_400_000, left: true }
    expect(encoded(beatOf([], usual)).length).toBeLessThan(140)
    expect(encoded(beatOf([], longest))).toHaveLength(149)
    for (const over of [usual, longest]) {
      const heartbeat = beatOf([], over)
      expect(decode(encoded(heartbeat))).toStrictEqual(heartbeat)
    }
  })

  test('a repeated topic is sent once', () => {
    const topic = 'x'.repeat(100)
    const writes = [1, 2, 3, 4].map((version) => put(version, { topic }))
    expect(encoded(beatOf(writes)).length).toBeLessThan(300)
    expect(decode(encoded(beatOf(writes))).writes).toStrictEqual(writes)
  })

  test('__proto__ is an ordinary topic, key and metadata key', () => {
    const meta = JSON.parse('{"__proto__":{"polluted":true},"constructor":1}') as Json
    const [write] = decode(encoded(beatOf([put(1, { topic: '__proto__', key: 'constructor', meta })]))).writes
    expect(write).toMatchObject({ topic: '__proto__', key: 'constructor' })
    const decoded = (write as { meta: object }).meta
    expect(Object.keys(decoded)).toEqual(['__proto__', 'constructor'])
    expect(JSON.stringify(decoded)).toBe(JSON.stringify(meta))
    expect(Object.getPrototypeOf(decoded)).toBe(Object.prototype)
    expect('polluted' in {}).toBe(false)
  })

  test('a decoded meta is deep-frozen', () => {
    const meta = JSON.parse('{"list":[{"deep":{}}],"__proto__":{"own":[]}}') as Json
    const [write] = decode(encoded(beatOf([put(1, { meta })]))).writes
    const unfrozen: unknown[] = []
    const visit = (value: unknown): void => {
      if (typeof value !== 'object' || value === null) return
      if (!Object.isFrozen(value)) unfrozen.push(value)
      Object.values(value).forEach(visit)
    }
    visit((write as { meta: unknown }).meta)
    expect(unfrozen).toEqual([])
  })
})

describe('size', () => {
  test('a beat above maxBytes gives undefined', () => {
    const beat = beatOf([put(1, { meta: 'ä'.repeat(500) }), put(2)])
    const { length } = encoded(beat)
    expect(encodeBeat(beat, length)).toHaveLength(length)
    expect(encodeBeat(beat, length - 1)).toBeUndefined()
  })

  test('a beat with equal metas may have more text than maxBytes, up to maxMetaUnits', () => {
    const writes = Array.from({ length: 100 }, (_, index) => put(index + 1, { meta: 'x'.repeat(1_000) }))
    expect(encodeBeat(beatOf(writes), 10_000, 200_000)!.length).toBeLessThan(10_000)
    expect(encodeBeat(beatOf(writes), 10_000, 50_000)).toBeUndefined()
  })

  test('a beat far above maxBytes is encoded only up to the limit', () => {
    let reads = 0
    const writes = Array.from({ length: 20_000 }, (_, index) => {
      const write = { kind: 'put', version: index + 1, ref: index + 1, topic: 't', key: 'k' } as const
      return Object.defineProperty({ ...write, meta: null as Json }, 'meta', {
        get: () => {
          reads++
          return 'x'.repeat(150)
        },
      })
    })
    expect(encodeBeat(beatOf(writes), MAX)).toBeUndefined()
    expect(reads).toBeLessThan(MAX / 150 + 2)
  })

  test('a message above the limit is rejected before it is decoded', () => {
    expect(codeOf(() => decode(new Uint8Array(MAX + 1)))).toBe('ROLLCALL_FRAME_LIMIT')
    expect(codeOf(() => decode(new Uint8Array(MAX)))).not.toBe('ROLLCALL_FRAME_LIMIT')
  })

  test('a length of 4 GiB, half a frame and garbage are rejected', () => {
    expect(codeOf(() => decode(Uint8Array.of(0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f)))).toBe(
      'ROLLCALL_FRAME_INVALID',
    )
    // The same length inside a beat, for the head and for a write.
    for (const tag of [0x0a, 0x1a]) {
      expect(codeOf(() => decode(Uint8Array.of(0x0a, 6, tag, 0xff, 0xff, 0xff, 0xff, 0x0f)))).toBe(
        'ROLLCALL_FRAME_INVALID',
      )
    }
    const whole = encoded(beatOf([put(1)]))
    expect(codeOf(() => decode(whole.subarray(0, whole.length - 1)))).toBe('ROLLCALL_FRAME_INVALID')
    expect(codeOf(() => decode(new TextEncoder().encode('GET / HTTP/1.1\r\n\r\n')))).toBe(
      'ROLLCALL_FRAME_INVALID',
    )
  })

  test('deeply nested unknown groups are rejected', () => {
    expect(codeOf(() => decode(new Uint8Array(MAX).fill(0x7b)))).toBe('ROLLCALL_FRAME_INVALID')
  })
})

describe('a hint', () => {
  const hintCode = (node: string, incarnation: number): string =>
    codeOf(() => decodeGossip(encodeHint({ node, incarnation }), WIRE_LIMITS))

  test('is decoded as it was encoded', async () => {
    await fc.assert(
      fc.property(
        name,
        fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
        fc.boolean(),
        (node, incarnation, lost) => {
          const hint = decodeGossip(encodeHint({ node, incarnation, lost }), WIRE_LIMITS)
          expect(hint).toStrictEqual({ kind: 'hint', node, incarnation, ...(lost && { lost }) })
        },
      ),
    )
  })

  test.each(['silentMs', 'challenge'])('keeps its %s, which must be a safe integer', (field) => {
    const hint = { node: 'a', incarnation: 1, lost: true, [field]: 7 }
    expect(decodeGossip(encodeHint(hint), WIRE_LIMITS)).toStrictEqual({ kind: 'hint', ...hint })
    const huge = encodeHint({ ...hint, [field]: 2 ** 60 })
    expect(codeOf(() => decodeGossip(huge, WIRE_LIMITS))).toBe('ROLLCALL_FRAME_INVALID')
  })

  test('without a valid node or incarnation is rejected', () => {
    expect(hintCode('a', 1)).toBe('nothing')
    expect(hintCode('', 1)).toBe('ROLLCALL_FRAME_INVALID')
    expect(hintCode('a', 0)).toBe('ROLLCALL_FRAME_INVALID')
    expect(hintCode('a'.repeat(WIRE_LIMITS.maxOwnerBytes + 1), 1)).toBe('ROLLCALL_FRAME_LIMIT')
  })
})

describe('messages of later versions', () => {
  test('an unknown kind of message or write has its own code', () => {
    expect(codeOf(() => decode(new Uint8Array()))).toBe('ROLLCALL_MESSAGE_UNKNOWN')
    expect(codeOf(() => decode(Uint8Array.of(0x7a, 1, 7)))).toBe('ROLLCALL_MESSAGE_UNKNOWN')
    expect(rawCode([{ version: 1, ref: 0, change: undefined }])).toBe('ROLLCALL_MESSAGE_UNKNOWN')
  })

  test('unknown fields are ignored at every level', () => {
    const heartbeat = beatOf([])
    const extra = [0x72, 2, 1, 2, 0x80, 0x01, 5]
    /** The first field of a message, then unknown ones. */
    const withExtra = (field: Iterable<number>): number[] => [0x0a, [...field].length, ...field, ...extra]
    // A message has a beat, and a heartbeat has only a head.
    const head = encoded(heartbeat).subarray(4)
    expect(decode(Uint8Array.from(withExtra(withExtra([...head, ...extra]))))).toStrictEqual(heartbeat)
  })
})

describe('rules', () => {
  test('numbers outside their limits are rejected', () => {
    expect(code(beatOf([], { incarnation: 0 }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(beatOf([], { beat: 0 }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(beatOf([], { incarnation: Number.MAX_SAFE_INTEGER }))).toBe('nothing')
    expect(code(beatOf([], { promiseMs: WIRE_LIMITS.maxPromiseMs }))).toBe('nothing')
    expect(code(beatOf([], { promiseMs: WIRE_LIMITS.maxPromiseMs + 1 }))).toBe('ROLLCALL_FRAME_LIMIT')
    // 2^53 as the incarnation. It takes as many bytes as 2^53 - 1.
    const unsafe = Buffer.from(encoded(beatOf([], { incarnation: Number.MAX_SAFE_INTEGER })))
    unsafe.set([0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10], unsafe.indexOf('ffffffffffffff0f', 'hex'))
    expect(codeOf(() => decode(unsafe))).toBe('ROLLCALL_FRAME_INVALID')
  })

  test('a head has a digest of 32 bytes and a signature of 64 bytes', () => {
    const headCode = (over: Partial<WireHead>): string => {
      const head = { ...encodeHead(headOf({ incarnation: 1, to: 0 })), ...over }
      const value = { head, from: 0, writes: [], wantedExcerpts: [], answers: [] }
      return codeOf(() => decode(Gossip.encode({ kind: { $case: 'beat', value } }).finish()))
    }
    expect(headCode({})).toBe('nothing')
    for (const [field, length] of [
      ['digest', 32],
      ['signature', 64],
    ] as const) {
      expect(headCode({ [field]: new Uint8Array(length) })).toBe('nothing')
      expect(headCode({ [field]: new Uint8Array(length - 1) })).toBe('ROLLCALL_FRAME_INVALID')
      expect(headCode({ [field]: new Uint8Array(length + 1) })).toBe('ROLLCALL_FRAME_INVALID')
      expect(headCode({ [field]: new Uint8Array() })).toBe('ROLLCALL_FRAME_INVALID')
    }
    const withoutHead = Gossip.encode({
      kind: {
        $case: 'beat',
        value: { head: undefined, from: 0, writes: [], wantedExcerpts: [], answers: [] },
      },
    })
    expect(codeOf(() => decode(withoutHead.finish()))).toBe('ROLLCALL_FRAME_INVALID')
  })

  test('versions must rise within the range of the beat', () => {
    expect(rawCode([], { from: 2, to: 1 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(5)], { from: 5, to: 5 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(6)], { from: 5, to: 6 })).toBe('nothing')
    expect(rawCode([rawPut(5)], { from: 5, to: 6 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(7)], { from: 5, to: 6 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(0)])).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(2), rawPut(2, {}, 1)])).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(3), rawPut(2)])).toBe('ROLLCALL_FRAME_INVALID')
  })

  test('a ref must not be above its version, and must not repeat', () => {
    expect(rawCode([rawPut(3, {}, 3)])).toBe('nothing')
    expect(rawCode([rawPut(3, {}, 4)])).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(3), rawPut(4, {}, 3)])).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(3), rawPut(4, {}, 1), rawPut(5, {}, 2)])).toBe('nothing')
    for (const ref of [1, 3])
      expect(rawCode([rawPut(3), rawPut(4, {}, 1), rawPut(5, {}, ref)])).toBe('ROLLCALL_FRAME_INVALID')
  })

  test('a removal must name an earlier entry, and a snapshot has none', () => {
    expect(rawCode([rawRemove(5, 3)], { from: 1 })).toBe('nothing')
    expect(rawCode([rawRemove(5, 3, 'x'.repeat(64))], { from: 1 })).toBe('nothing')
    expect(rawCode([rawRemove(5, 3, 'x'.repeat(65))], { from: 1 })).toBe('ROLLCALL_FRAME_LIMIT')
    expect(rawCode([rawRemove(5, 3, '\n')], { from: 1 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawRemove(5, 3)], { from: 0 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawRemove(5, 5)], { from: 1 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawRemove(5, 0)], { from: 1 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(4, {}, 3), rawRemove(5, 3)], { from: 1 })).toBe('ROLLCALL_FRAME_INVALID')
  })

  test('topics and keys must be valid names of at most 256 bytes', () => {
    for (const field of ['topic', 'key'] as const) {
      expect(rawCode([rawPut(1, { [field]: '' })])).toBe('ROLLCALL_FRAME_INVALID')
      expect(rawCode([rawPut(1, { [field]: 'a\u0000' })])).toBe('ROLLCALL_FRAME_INVALID')
      expect(rawCode([rawPut(1, { [field]: 'ä'.repeat(128) })])).toBe('nothing')
      expect(rawCode([rawPut(1, { [field]: 'ä'.repeat(128) + 'a' })])).toBe('ROLLCALL_FRAME_LIMIT')
    }
    // An empty topic repeats the topic of the previous put.
    expect(rawCode([rawPut(1), rawPut(2, { topic: '' })])).toBe('nothing')
  })

  test('invalid UTF-8 is rejected, not replaced', () => {
    for (const text of ['key', 'a key that is too long for the fast path']) {
      const bytes = raw([rawPut(1, { key: text })])
      bytes[Buffer.from(bytes).indexOf(text) + 1] = 0xff
      expect(codeOf(() => decode(bytes))).toBe('ROLLCALL_FRAME_INVALID')
    }
  })

  test('a meta must be valid JSON within the limits of size and depth', () => {
    const metaCode = (meta: string): string => rawCode([rawPut(1, { meta })])
    const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth)
    expect(metaCode('')).toBe('ROLLCALL_FRAME_INVALID')
    expect(metaCode('{"a":}')).toBe('ROLLCALL_FRAME_INVALID')
    expect(metaCode('"\\ud800"')).toBe('ROLLCALL_FRAME_INVALID')
    expect(metaCode('1e999')).toBe('ROLLCALL_FRAME_INVALID')
    expect(metaCode('1'.padStart(WIRE_LIMITS.maxMetaBytes + 1))).toBe('ROLLCALL_FRAME_LIMIT')
    expect(metaCode('9'.repeat(309))).toBe('ROLLCALL_FRAME_INVALID')
    expect(metaCode(nested(WIRE_LIMITS.maxMetaDepth))).toBe('nothing')
    expect(metaCode(nested(WIRE_LIMITS.maxMetaDepth + 1))).toBe('ROLLCALL_FRAME_LIMIT')
    expect(metaCode(nested(8_000))).toBe('ROLLCALL_FRAME_LIMIT')
    expect(metaCode(JSON.stringify('x'.repeat(WIRE_LIMITS.maxMetaBytes - 2)))).toBe('nothing')
    expect(metaCode(JSON.stringify('x'.repeat(WIRE_LIMITS.maxMetaBytes - 1)))).toBe('ROLLCALL_FRAME_LIMIT')
    expect(metaCode(JSON.stringify('ä'.repeat(WIRE_LIMITS.maxMetaBytes / 2)))).toBe('ROLLCALL_FRAME_LIMIT')
  })

  test.each([
    ['a space', '[1, 2]'],
    ['a line break at the end', '1\n'],
    ['a negative zero', '[-0]'],
    ['a zero after the point', '1.0'],
    ['an exponent', '1e20'],
    ['more digits than a number has', '0.10000000000000000001'],
    ['an escaped letter', '"\\u0061"'],
    ['an escaped slash', '"\\/"'],
    ['an escaped emoji', '"\\ud83d\\ude00"'],
    ['a field that is there twice', '{"a":1,"a":2}'],
    ['fields in another order', '{"2":0,"1":0}'],
  ])('a meta with %s is rejected, because JSON.stringify writes it differently', (_, meta) => {
    expect(rawCode([rawPut(1, { meta })])).toBe('ROLLCALL_FRAME_INVALID')
    expect(rawCode([rawPut(1, { meta: JSON.stringify(JSON.parse(meta)) })])).toBe('nothing')
  })

  test('every accepted beat is forwarded with the hashes that its owner signed', async () => {
    const text = fc.string({
      unit: fc.constantFrom('1', 'e', '-', '0', '.', '"', '\\u', 'd800', '[', ']', ','),
    })
    await fc.assert(
      fc.property(fc.oneof(fc.json(), text), (meta) => {
        let beat: GossipMessage
        try {
          beat = decodeGossip(raw([rawPut(1, { meta })]), WIRE_LIMITS)
        } catch {
          return
        }
        expect(decodeGossip(encoded(beat as ReceivedBeat), WIRE_LIMITS)).toStrictEqual(beat)
      }),
    )
  })
})

describe('any bytes', () => {
  const codes = ['nothing', 'ROLLCALL_FRAME_INVALID', 'ROLLCALL_FRAME_LIMIT', 'ROLLCALL_MESSAGE_UNKNOWN']

  test('random bytes decode to a beat or throw one of three codes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        expect(codes).toContain(codeOf(() => decode(bytes)))
      }),
      { numRuns: effort(500, 100) },
    )
  })

  test('damaged beats decode to a valid beat or throw one of three codes', async () => {
    await fc.assert(
      fc.property(mutated(anyBeat.map(encoded)), (bytes) => {
        // One wrong byte can turn a beat into a valid beat request, which has no fields.
        fc.pre(
          codeOf(() => decodeGossip(bytes, WIRE_LIMITS)) !== 'nothing' ||
            decodeGossip(bytes, WIRE_LIMITS).kind !== 'beatRequest',
        )
        expect(codes).toContain(codeOf(() => expect(code(decode(bytes))).toBe('nothing')))
      }),
      { numRuns: effort(1_000, 200) },
    )
  })
})
