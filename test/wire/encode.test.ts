import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { expect, test } from 'vitest'
import { decodeBytes } from '../../src/wire/check.ts'
import { encodeBytes } from '../../src/wire/encode.ts'

test.each([0, 1, 127, 128, 0xfff_ffff, 0x1000_0000, 0xffff_ffff, 0x1_0000_0000, Number.MAX_SAFE_INTEGER])(
  'the number %d has the same bytes as with the standard writer, and is read back',
  (value) => {
    const bytes = encodeBytes((writer) => writer.uint64(value))
    expect(bytes).toEqual(new BinaryWriter().uint64(value).finish())
    expect(decodeBytes(bytes, bytes.length, (reader) => Number(reader.uint64()))).toBe(value)
  },
)

test('a message is not affected by the next one, or by an earlier one that failed', () => {
  const first = encodeBytes((writer) => writer.string('first'))
  const fail = (): Uint8Array => encodeBytes((writer) => writer.string('failed').fork().uint32(-1))
  expect(fail).toThrow('invalid uint32')
  expect(encodeBytes((writer) => writer.string('next'))).toEqual(new BinaryWriter().string('next').finish())
  expect(first).toEqual(new BinaryWriter().string('first').finish())
})
