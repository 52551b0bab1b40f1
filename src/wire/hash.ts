import { hash } from 'node:crypto'
import type { Put } from '../core/frame.ts'

/** Length of a leaf, bytes. */
export const LEAF_BYTES = 32

const NO_BYTES = Buffer.alloc(0)

/** Returns zeros for so many leaves. Few of them come from Node's buffer pool, which is faster than `Buffer.alloc`. */
export const allocateLeaves = (count: number): Buffer =>
  count === 0 ? NO_BYTES : Buffer.allocUnsafe(count * LEAF_BYTES).fill(0)

/** SHA-256 of bytes, or of text as UTF-8. `binary` gives one character per byte. */
export const sha256 = (data: string | Uint8Array, encoding: 'binary' | 'hex'): string =>
  hash('sha256', data, encoding)

/**
 * Hash of a live entry. PROTOCOL.md, section 4, specifies its text. Names have no line breaks, so no two entries have
 * the same text.
 *
 * @param meta - the JSON text of the meta
 * @returns 32 bytes, one character each
 */
export const leafOf = ({ ref, version, topic, key }: Omit<Put<unknown>, 'meta'>, meta: string): string =>
  sha256(`${ref}\n${version}\n${topic}\n${key}\n${meta}`, 'binary')
