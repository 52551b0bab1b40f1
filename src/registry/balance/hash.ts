/**
 * Steps of the golden ratio cover the range from 0 to 1 evenly, after any number of steps. They have no period, so they cannot
 * fall in step with a pattern of calls.
 */
export const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2

/** Rotates 32 bits to the left. */
const rotate = (x: number, by: number): number => (x << by) | (x >>> (32 - by))

/** Final step of MurmurHash3: each input bit changes each output bit with a probability of one half. */
export function mix(hash: number): number {
  let h = hash
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return (h ^ (h >>> 16)) >>> 0
}

const scramble = (block: number): number => Math.imul(rotate(Math.imul(block, 0xcc9e2d51), 15), 0x1b873593)

/**
 * Hashes a text to 32 bits, the same in every process. MurmurHash3_x86_32 by Austin Appleby, public domain
 * (https://github.com/aappleby/smhasher/blob/master/src/MurmurHash3.cpp), over the text in UTF-16LE. Not for secrets.
 */
export function hashText(text: string, seed: number): number {
  const { length } = text
  let h = seed
  let at = 0
  for (; at + 1 < length; at += 2) {
    const block = text.charCodeAt(at) | (text.charCodeAt(at + 1) << 16)
    h = Math.imul(rotate(h ^ scramble(block), 13), 5) + 0xe6546b64
  }
  if (at < length) h ^= scramble(text.charCodeAt(at))
  return mix(h ^ (length * 2))
}
