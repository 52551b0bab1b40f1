import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { SignedHead } from '../../src/core/frame.ts'
import { SyncMessage as Wire } from '../../src/wire/generated/rollcall.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { decodeSyncMessage, encodeSyncMessage } from '../../src/wire/sync-message.ts'
import type { OfferedHead, OutgoingSyncMessage, SyncMessage, Want } from '../../src/wire/sync-message.ts'
import { hashWrites } from '../../src/wire/writes.ts'
import { frame, head, headOf, mutated, name, put } from './arbitraries.ts'
import { codeOf } from './codes.ts'
import { effort } from '../support/effort.ts'
import { startCpuStopwatch } from '../support/stopwatch.ts'

const decode = (bytes: Uint8Array): SyncMessage => decodeSyncMessage(bytes, WIRE_LIMITS)
const code = (message: OutgoingSyncMessage): string => codeOf(() => decode(encodeSyncMessage(message)))

/** Plain objects, because `toStrictEqual` also compares prototypes. */
const record = <T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> =>
  fc.record<T>(model, { noNullPrototype: true })

const count = (min: number): fc.Arbitrary<number> => fc.integer({ min, max: Number.MAX_SAFE_INTEGER })
const want = fc.oneof(
  record({ owner: name, incarnation: count(1), version: count(0) }),
  record({ owner: name, incarnation: fc.constant(0), version: fc.constant(0) }),
)
const message: fc.Arbitrary<OutgoingSyncMessage> = fc.oneof(
  record({
    kind: fc.constant('heads' as const),
    heads: fc.array(
      fc.oneof(
        record({ owner: name, head, silentMs: count(0) }),
        record({ owner: name, head, silentMs: count(0), referral: fc.array(name, { maxLength: 3 }) }),
      ),
    ),
    more: fc.boolean(),
  }),
  record({
    kind: fc.constant('wants' as const),
    wants: fc.array(want),
    later: fc.array(record({ owner: name, head })),
    more: fc.boolean(),
  }),
  record({ owner: name, frame, head, isLast: fc.boolean() }).map(({ owner, frame, head, isLast }) => ({
    kind: 'chunk' as const,
    owner,
    ...frame,
    head: isLast ? headOf(frame, head) : undefined,
  })),
  fc.constant({ kind: 'done' as const }),
)

const HEAD = headOf({ incarnation: 1, to: 0 })
const heads = (over: Partial<OfferedHead>): OutgoingSyncMessage => ({
  kind: 'heads',
  heads: [{ owner: 'a', head: HEAD, silentMs: 0, ...over }],
  more: false,
})
const wants = (over: Partial<Want>): OutgoingSyncMessage => ({
  kind: 'wants',
  wants: [{ owner: 'a', incarnation: 1, version: 1, ...over }],
  later: [],
  more: false,
})

test('every message is decoded as it was encoded', async () => {
  await fc.assert(
    fc.property(message, (message) => {
      expect(decode(encodeSyncMessage(message))).toStrictEqual(
        message.kind === 'chunk' ? { ...message, ...hashWrites(message.writes) } : message,
      )
    }),
  )
})

test('times are rounded up, so that no node seems to have been heard more recently than it was', () => {
  expect(decode(encodeSyncMessage(heads({ silentMs: 1_000.01 })))).toEqual(heads({ silentMs: 1_001 }))
})

test('a message above the limit is rejected before it is decoded', () => {
  expect(codeOf(() => decode(new Uint8Array(WIRE_LIMITS.maxChunkBytes + 1)))).toBe('ROLLCALL_FRAME_LIMIT')
  expect(codeOf(() => decode(new Uint8Array(WIRE_LIMITS.maxChunkBytes)))).toBe('ROLLCALL_FRAME_INVALID')
})

test('an unknown kind has its own code', () => {
  expect(codeOf(() => decode(new Uint8Array()))).toBe('ROLLCALL_MESSAGE_UNKNOWN')
  expect(codeOf(() => decode(Uint8Array.of(0x7a, 0)))).toBe('ROLLCALL_MESSAGE_UNKNOWN')
})

test('a length of 4 GiB is rejected', () => {
  for (const tag of [0x0a, 0x12, 0x1a, 0x22]) {
    expect(codeOf(() => decode(Uint8Array.of(tag, 0xff, 0xff, 0xff, 0xff, 0x0f)))).toBe(
      'ROLLCALL_FRAME_INVALID',
    )
  }
})

describe('rules', () => {
  test('invalid heads are rejected', () => {
    expect(code(heads({}))).toBe('nothing')
    expect(code(heads({ owner: '' }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(heads({ owner: 'a\n' }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(heads({ owner: 'a'.repeat(128) }))).toBe('nothing')
    expect(code(heads({ owner: 'a'.repeat(129) }))).toBe('ROLLCALL_FRAME_LIMIT')
    const headCode = (over: Partial<SignedHead>): string => code(heads({ head: { ...HEAD, ...over } }))
    expect(headCode({ beat: 0 })).toBe('nothing')
    expect(headCode({ incarnation: 0 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(headCode({ promiseMs: WIRE_LIMITS.maxPromiseMs + 1 })).toBe('ROLLCALL_FRAME_LIMIT')
    expect(headCode({ digest: '00' })).toBe('ROLLCALL_FRAME_INVALID')
    expect(headCode({ signature: '' })).toBe('ROLLCALL_FRAME_INVALID')
  })

  test('invalid wants and later heads are rejected', () => {
    expect(code(wants({ incarnation: 0, version: 0 }))).toBe('nothing')
    expect(code(wants({ incarnation: 0, version: 1 }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(wants({ owner: '' }))).toBe('ROLLCALL_FRAME_INVALID')
    const laterCode = (owner: string, over: Partial<SignedHead> = {}): string =>
      code({ kind: 'wants', wants: [], later: [{ owner, head: { ...HEAD, ...over } }], more: false })
    expect(laterCode('a')).toBe('nothing')
    expect(laterCode('')).toBe('ROLLCALL_FRAME_INVALID')
    expect(laterCode('a', { incarnation: 0 })).toBe('ROLLCALL_FRAME_INVALID')
    expect(laterCode('a', { signature: '' })).toBe('ROLLCALL_FRAME_INVALID')
  })

  test('invalid chunks are rejected', () => {
    const chunk = (over: object): OutgoingSyncMessage => {
      const frame = { incarnation: 1, from: 0, to: 2, writes: [put(1), put(2)], ...over }
      return { kind: 'chunk', owner: 'a', head: headOf(frame), ...frame }
    }
    expect(code(chunk({}))).toBe('nothing')
    expect(code(chunk({ owner: '' }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(chunk({ incarnation: 0 }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(chunk({ from: 2, writes: [] }))).toBe('nothing')
    expect(code(chunk({ from: 3, writes: [] }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(chunk({ to: 1 }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(chunk({ from: 1 }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(chunk({ writes: [{ kind: 'remove', version: 2, ref: 1 }] }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(chunk({ writes: [put(1, { key: '' })] }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(chunk({ head: undefined }))).toBe('nothing')
    expect(code(chunk({ head: headOf({ incarnation: 1, to: 3 }) }))).toBe('ROLLCALL_FRAME_INVALID')
    expect(code(chunk({ head: headOf({ incarnation: 2, to: 2 }) }))).toBe('ROLLCALL_FRAME_INVALID')
  })
})

describe('any bytes', () => {
  const codes = ['nothing', 'ROLLCALL_FRAME_INVALID', 'ROLLCALL_FRAME_LIMIT', 'ROLLCALL_MESSAGE_UNKNOWN']

  test('random bytes decode to a message or throw one of three codes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        expect(codes).toContain(codeOf(() => decode(bytes)))
      }),
      { numRuns: effort(500, 100) },
    )
  })

  test('damaged messages decode to a valid message or throw one of three codes', async () => {
    await fc.assert(
      fc.property(mutated(message.map(encodeSyncMessage)), (bytes) => {
        expect(codes).toContain(codeOf(() => expect(code(decode(bytes))).toBe('nothing')))
      }),
      { numRuns: effort(1_000, 200) },
    )
  })

  test('1 MB of empty writes is rejected quickly', () => {
    const bytes = Wire.encode({
      kind: {
        $case: 'chunk',
        value: {
          owner: 'a',
          incarnation: 1,
          from: 0,
          to: 1,
          writes: Array.from({ length: 500_000 }, () => ({ version: 0, ref: 0, change: undefined })),
          head: undefined,
        },
      },
    }).finish()
    const cpuMs = startCpuStopwatch()
    expect(codeOf(() => decode(bytes))).toBe('ROLLCALL_FRAME_INVALID')
    expect(cpuMs()).toBeLessThan(2_000)
  })
})
