import type { NodeId, SignedHead } from '../core/frame.ts'
import { checkCount, checkPromise, invalid } from './check.ts'
import type { Head as WireHead } from './generated/rollcall.ts'
import type { WireLimits } from './limits.ts'

const DIGEST_BYTES = 32
const SIGNATURE_BYTES = 64

/** A head and the owner that signed it. */
export interface OwnedHead {
  readonly owner: NodeId
  readonly head: SignedHead
}

/** The text that an owner signs. PROTOCOL.md, section 4, specifies it. */
export const headText = (head: Omit<SignedHead, 'signature'>): string =>
  [head.incarnation, head.version, head.beat, head.promiseMs, head.left ? 'left' : 'here', head.digest].join(
    '\n',
  )

export const encodeHead = (head: SignedHead): WireHead => ({
  incarnation: head.incarnation,
  version: head.version,
  beat: head.beat,
  promiseMs: head.promiseMs,
  left: head.left,
  digest: Buffer.from(head.digest, 'hex'),
  signature: Buffer.from(head.signature, 'base64'),
})

/** Checks the form of a head, not its signature. Throws `ROLLCALL_FRAME_INVALID` or `ROLLCALL_FRAME_LIMIT`. */
export function decodeHead(wire: WireHead | undefined, limits: WireLimits): SignedHead {
  if (wire === undefined) throw invalid('the head is missing')
  const { incarnation, version, beat, promiseMs, left, digest, signature } = wire
  checkCount('incarnation', incarnation, 1)
  checkCount('version', version, 0)
  checkCount('beat', beat, 0)
  checkPromise(promiseMs, limits.maxPromiseMs)
  checkLength('digest', digest, DIGEST_BYTES)
  checkLength('signature', signature, SIGNATURE_BYTES)
  return {
    incarnation,
    version,
    beat,
    promiseMs,
    left,
    // Strings, because the arrays are parts of the whole message and would keep it in memory.
    digest: textOf(digest, 'hex'),
    signature: textOf(signature, 'base64'),
  }
}

function checkLength(what: string, bytes: Uint8Array, length: number): void {
  if (bytes.length !== length) throw invalid(`${what} has ${bytes.length} bytes, but must have ${length}`)
}

/** Encodes bytes of a message as text. */
export const textOf = (bytes: Uint8Array, encoding: 'hex' | 'base64'): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString(encoding)
