import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Frame, Write } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'
import { ChunkAssembler } from '../../src/wire/chunk-assembler.ts'
import type { AssembledFrame } from '../../src/wire/chunk-assembler.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import type { WireLimits } from '../../src/wire/limits.ts'
import { RecentMetas } from '../../src/wire/recent-metas.ts'
import { encodeChunks, encodeHeads, encodeWants, type SignedFrame } from '../../src/wire/split.ts'
import { decodeSyncMessage } from '../../src/wire/sync-message.ts'
import type { ChunkMessage, OfferedHead, SyncMessage } from '../../src/wire/sync-message.ts'
import { hashWrites } from '../../src/wire/writes.ts'
import { frame as anyFrame, head as anyHead, headOf, name, put } from './arbitraries.ts'
import { codeOf } from './codes.ts'

const decode = (bytes: Uint8Array): SyncMessage => decodeSyncMessage(bytes, WIRE_LIMITS)

/** A text of this length. The texts of two different numbers have nothing in common. */
const textOf = (number: number, length: number): string =>
  createHash('sha256')
    .update(String(number))
    .digest('hex')
    .repeat(length / 64 + 1)
    .slice(0, length)

const frameOf = (count: number, metaOf = (index: number): Json => textOf(index, 100)): Frame<Json> => ({
  incarnation: 7,
  from: 0,
  to: count,
  writes: Array.from({ length: count }, (_, index) => put(index + 1, { meta: metaOf(index) })),
})

/** The frame of an owner, ready to be sent. */
const signed = (frame: Frame<Json>, owner = 'a'): SignedFrame => ({ owner, frame, head: headOf(frame) })

/** The frame as a receiver assembles it. */
const received = ({ frame, ...rest }: SignedFrame): AssembledFrame => ({
  ...rest,
  frame: { ...frame, ...hashWrites(frame.writes) },
})

function assembleAll(messages: Iterable<Uint8Array>, recent?: RecentMetas): AssembledFrame[] {
  const assembler = new ChunkAssembler(WIRE_LIMITS)
  const frames: AssembledFrame[] = []
  for (const bytes of messages) {
    const frame = assembler.add(decodeSyncMessage(bytes, WIRE_LIMITS, recent) as ChunkMessage, bytes.length)
    expect(assembler.isPending).toBe(frame === undefined)
    if (frame !== undefined) frames.push(frame)
  }
  return frames
}

const FRAME = { incarnation: 1, from: 0, to: 10 }
const HEAD = headOf(FRAME)

const chunk = (
  writes: readonly Write<Json>[] = [put(1)],
  over: Partial<ChunkMessage> = {},
): ChunkMessage => ({
  kind: 'chunk',
  owner: 'a',
  ...FRAME,
  ...hashWrites(writes),
  head: undefined,
  ...over,
})

test('every frame is the same after splitting and joining', async () => {
  await fc.assert(
    fc.property(name, anyFrame, anyHead, fc.integer({ min: 1, max: 900 }), (owner, frame, head, maxBytes) => {
      const original = { owner, frame, head: headOf(frame, head) }
      expect(assembleAll(encodeChunks(original, maxBytes))).toStrictEqual([received(original)])
    }),
  )
})

test('one stream carries the frames of several owners, one after the other', () => {
  const frames = ['a', 'b'].map((owner) => signed(frameOf(20), owner))
  const messages = frames.flatMap((frame) => [...encodeChunks(frame, 700)])
  expect(messages.length).toBeGreaterThan(6)
  expect(assembleAll(messages)).toEqual(frames.map(received))
})

test('the common part of similar definitions is sent once per stream, also if their owners differ', () => {
  const about = textOf(0, 500)
  const frames = Array.from({ length: 100 }, (_, index) =>
    signed(
      frameOf(1, () => ({ host: `10.0.0.${index}`, about })),
      `owner-${index}`,
    ),
  )
  const bytesOf = (recent?: RecentMetas): number => {
    const messages = frames.flatMap((frame) => [...encodeChunks(frame, 100_000, recent)])
    expect(assembleAll(messages, recent && new RecentMetas())).toEqual(frames.map(received))
    return messages.reduce((sum, { length }) => sum + length, 0)
  }
  const saved = bytesOf() - bytesOf(new RecentMetas())
  expect(saved).toBeGreaterThan(99 * 500)
})

test('a short message is rejected if its metas are too long in their complete form', () => {
  const messages = [...encodeChunks(signed(frameOf(100, () => textOf(0, 15_000))), 10_000_000)]
  expect(messages.map(({ length }) => length < 20_000)).toEqual([true])
  expect(codeOf(() => decode(messages[0]!))).toBe('ROLLCALL_FRAME_LIMIT')
})

test('chunks are almost maxBytes long, and longer only for a single long write', () => {
  const sizesOf = (frame: Frame<Json>, maxBytes: number): number[] =>
    Array.from(encodeChunks(signed(frame), maxBytes), ({ length }) => length)
  const sizes = sizesOf(
    frameOf(1_000, (index) => textOf(index, 100).replaceAll(/[0-9]/g, 'ä')),
    10_000,
  )
  expect(Math.max(...sizes)).toBeLessThanOrEqual(10_000)
  expect(Math.min(...sizes.slice(0, -1))).toBeGreaterThan(7_000)

  const large = sizesOf(
    frameOf(3, (index) => textOf(index, 600)),
    1_000,
  )
  expect(Math.max(...large)).toBeLessThanOrEqual(1_000)

  expect(
    sizesOf(
      frameOf(3, (index) => textOf(index, 5_000)),
      1_000,
    ),
  ).toHaveLength(3)
})

test('only the last chunk of a frame has the head', () => {
  const flags = (frame: Frame<Json>): boolean[] =>
    Array.from(
      encodeChunks(signed(frame), 500),
      (bytes) => (decode(bytes) as ChunkMessage).head !== undefined,
    )
  expect(flags(frameOf(0))).toEqual([true])
  const many = flags(frameOf(20))
  expect(many.indexOf(true)).toBe(many.length - 1)
})

test('chunks are encoded on demand', () => {
  let reads = 0
  const writes = frameOf(1_000).writes.map((write) =>
    Object.defineProperty({ ...write }, 'meta', {
      get: () => {
        reads++
        return 'x'.repeat(100)
      },
    }),
  )
  const chunks = encodeChunks(signed({ ...frameOf(1_000), writes }), 2_000)[Symbol.iterator]()
  chunks.next()
  expect(reads).toBeLessThan(30)
})

test('long lists of heads and wants are split into messages below maxBytes', () => {
  const owners = Array.from({ length: 500 }, (_, index) => `12D3KooW${index}`)
  const head = headOf(
    { incarnation: Number.MAX_SAFE_INTEGER, to: Number.MAX_SAFE_INTEGER },
    { beat: Number.MAX_SAFE_INTEGER, promiseMs: WIRE_LIMITS.maxPromiseMs, left: true },
  )
  const heads = owners.map((owner): OfferedHead => ({ owner, head, silentMs: Number.MAX_SAFE_INTEGER }))
  const wants = owners.map((owner) => ({ owner, incarnation: 1, version: 2 }))
  const later = owners.map((owner) => ({ owner, head }))

  const headBytes = [...encodeHeads(heads, 4_000)]
  const wantBytes = [...encodeWants(wants, later, 4_000)]
  for (const messages of [headBytes, wantBytes]) {
    expect(messages.length).toBeGreaterThan(4)
    expect(messages.length).toBeLessThan(80)
    expect(Math.max(...messages.map(({ length }) => length))).toBeLessThanOrEqual(4_000)
    const more = messages.map((bytes) => (decode(bytes) as { more: boolean }).more)
    expect(more.indexOf(false)).toBe(more.length - 1)
  }
  const all = [...headBytes, ...wantBytes].map(decode)
  expect(all.flatMap((message) => (message.kind === 'heads' ? message.heads : []))).toEqual(heads)
  expect(all.flatMap((message) => (message.kind === 'wants' ? message.wants : []))).toEqual(wants)
  expect(all.flatMap((message) => (message.kind === 'wants' ? message.later : []))).toEqual(later)
})

test('an empty list gives one message', () => {
  expect(Array.from(encodeHeads([], 1_000), decode)).toEqual([{ kind: 'heads', heads: [], more: false }])
  expect(Array.from(encodeWants([], [], 1_000), decode)).toEqual([
    { kind: 'wants', wants: [], later: [], more: false },
  ])
})

test('chunks of different frames are rejected', () => {
  for (const over of [{ owner: 'b' }, { incarnation: 2 }, { from: 1 }, { to: 11 }]) {
    const assembler = new ChunkAssembler(WIRE_LIMITS)
    assembler.add(chunk(), 1)
    const next = chunk([put(2)], over)
    expect(codeOf(() => assembler.add(next, 1))).toBe('ROLLCALL_FRAME_INVALID')
    // The rejected frame leaves nothing behind.
    expect(assembler.add(chunk([put(1)], { head: HEAD }), 1)?.frame).toMatchObject(hashWrites([put(1)]))
  }
})

test('versions must rise and refs must differ across all chunks of a frame', () => {
  const second = (write: Parameters<typeof put>): string => {
    const assembler = new ChunkAssembler(WIRE_LIMITS)
    assembler.add(chunk([put(2), put(4)]), 1)
    return codeOf(() => assembler.add(chunk([put(...write)]), 1))
  }
  expect(second([5, {}])).toBe('nothing')
  expect(second([4, { ref: 1 }])).toBe('ROLLCALL_FRAME_INVALID')
  expect(second([3, {}])).toBe('ROLLCALL_FRAME_INVALID')
  expect(second([5, { ref: 2 }])).toBe('ROLLCALL_FRAME_INVALID')
})

test('only the last chunk may be empty', () => {
  const assembler = new ChunkAssembler(WIRE_LIMITS)
  expect(codeOf(() => assembler.add(chunk([]), 1))).toBe('ROLLCALL_FRAME_INVALID')
  assembler.add(chunk(), 1)
  expect(assembler.add(chunk([], { head: HEAD }), 1)?.frame).toMatchObject(hashWrites([put(1)]))
})

test('the limits of a frame apply to all its chunks together', () => {
  const limits: WireLimits = { ...WIRE_LIMITS, maxFrameWrites: 3, maxAssembledBytes: 100 }
  const writes = new ChunkAssembler(limits)
  writes.add(chunk([put(1), put(2)]), 1)
  expect(codeOf(() => writes.add(chunk([put(3), put(4)]), 1))).toBe('ROLLCALL_FRAME_LIMIT')
  const bytes = new ChunkAssembler(limits)
  bytes.add(chunk([put(1)]), 60)
  expect(codeOf(() => bytes.add(chunk([put(2)]), 60))).toBe('ROLLCALL_FRAME_LIMIT')
  // The next frame starts from zero.
  bytes.add(chunk([put(1)], { head: HEAD }), 60)
  expect(codeOf(() => bytes.add(chunk(), 60))).toBe('nothing')
})
