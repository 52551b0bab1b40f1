import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ProbeMessage as Wire } from '../../src/wire/generated/rollcall.ts'
import {
  decodeProbeMessage,
  encodeProbeMessage,
  tagOf,
  type ProbeMessage,
} from '../../src/wire/probe-message.ts'
import { mutated, name } from './arbitraries.ts'
import { codeOf } from './codes.ts'
import { effort } from '../support/effort.ts'

const number = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER })
const message: fc.Arbitrary<ProbeMessage> = fc.oneof(
  fc.record({ kind: fc.constantFrom('ping' as const, 'pong' as const), number }, { noNullPrototype: true }),
  fc.record(
    {
      kind: fc.constantFrom('ping' as const, 'pong' as const),
      number,
      neighbours: fc.record(
        { tags: fc.array(fc.integer({ min: 0, max: 2 ** 32 - 1 }), { maxLength: 24 }), more: fc.boolean() },
        { noNullPrototype: true },
      ),
    },
    { noNullPrototype: true },
  ),
  fc.record({ kind: fc.constant('release' as const), number }, { noNullPrototype: true }),
  fc.record(
    { kind: fc.constant('releaseResult' as const), number, agreed: fc.boolean() },
    { noNullPrototype: true },
  ),
  fc.record({ kind: fc.constant('pingRequest' as const), number, node: name }, { noNullPrototype: true }),
  fc.record(
    { kind: fc.constant('pingResult' as const), number, alive: fc.boolean() },
    { noNullPrototype: true },
  ),
  fc.record(
    {
      kind: fc.constant('proofRequest' as const),
      number,
      node: name,
      nonce: fc.string({ unit: 'grapheme-ascii', minLength: 1, maxLength: 64 }),
    },
    { noNullPrototype: true },
  ),
  fc.record(
    {
      kind: fc.constant('proof' as const),
      number,
      signature: fc.uint8Array({ maxLength: 64 }).map((bytes) => Buffer.from(bytes).toString('base64')),
    },
    { noNullPrototype: true },
  ),
)

test('every message is decoded as it was encoded', async () => {
  await fc.assert(
    fc.property(message, (original) => {
      expect(decodeProbeMessage(encodeProbeMessage(original))).toStrictEqual(original)
    }),
  )
})

test('the tag of a node is the start of the SHA-256 of its id', () => {
  expect(tagOf('abc')).toBe(0xba7816bf)
})

test('invalid fields, unknown kinds and long messages have different codes', () => {
  const zero = Wire.encode({ kind: { $case: 'ping', value: 0 }, watchMs: 0 }).finish()
  expect(codeOf(() => decodeProbeMessage(zero))).toBe('ROLLCALL_FRAME_INVALID')
  const noNode = Wire.encode({
    kind: { $case: 'pingRequest', value: { number: 1, node: '' } },
    watchMs: 0,
  }).finish()
  expect(codeOf(() => decodeProbeMessage(noNode))).toBe('ROLLCALL_FRAME_INVALID')
  const proofCode = (node: string, nonce: string): string =>
    codeOf(() => decodeProbeMessage(encodeProbeMessage({ kind: 'proofRequest', number: 1, node, nonce })))
  expect(proofCode('a', 'x'.repeat(64))).toBe('nothing')
  expect(proofCode('', 'x')).toBe('ROLLCALL_FRAME_INVALID')
  expect(proofCode('a', '')).toBe('ROLLCALL_FRAME_INVALID')
  expect(proofCode('a', 'x'.repeat(65))).toBe('ROLLCALL_FRAME_LIMIT')
  expect(codeOf(() => decodeProbeMessage(Uint8Array.of(0x7a, 0)))).toBe('ROLLCALL_MESSAGE_UNKNOWN')
  expect(codeOf(() => decodeProbeMessage(new Uint8Array(128 * 1_024 + 1)))).toBe('ROLLCALL_FRAME_LIMIT')
})

test('damaged messages decode to a valid message or throw one of three codes', async () => {
  const codes = ['nothing', 'ROLLCALL_FRAME_INVALID', 'ROLLCALL_FRAME_LIMIT', 'ROLLCALL_MESSAGE_UNKNOWN']
  await fc.assert(
    fc.property(mutated(message.map(encodeProbeMessage)), (bytes) => {
      expect(codes).toContain(codeOf(() => decodeProbeMessage(bytes)))
    }),
    { numRuns: effort(1_000, 200) },
  )
})
