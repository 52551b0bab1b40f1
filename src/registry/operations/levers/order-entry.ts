import type { Entry } from '../../../core/frame.ts'
import type { Json } from '../../../core/json.ts'
import { isRecord, printValue } from '../../../base/validation.ts'
import { numberFault } from '../../definition/validation.ts'
import type { Order } from './order-book.ts'
import { readSpec, type CheckedSpec } from './spec.ts'

/** Topic of the orders in the tracker. The key of an entry is the id of its lever. */
export const LEVER_TOPIC = '$lever'
/** A node asks an administrator to confirm its orders. The key is a nonce, and the meta the id of the administrator. */
export const CHALLENGE_TOPIC = '$lever-challenge'
/** An administrator confirms its orders. The meta is a list of nonces. */
export const ANSWER_TOPIC = '$lever-answer'

/** An answer counts only so long after its challenge, ms. That is enough to repair a lost beat in each direction. */
export const CHALLENGE_MS = 10_000

/**
 * The author writes the remaining time of an order this often, ms. A node that joins late has only this number, so
 * the lever may end that much later there.
 */
export const REFRESH_MS = 5_000

export const LEVER_ID = /^[\da-f]{8}$/
export const NONCE = /^[\da-f]{16}$/

/** Not from the port `random`: a member that can guess a nonce can record its answer in advance. */
export const newNonce = (): string => Buffer.from(crypto.getRandomValues(new Uint8Array(8))).toString('hex')

/** What an entry of the topic says. */
export type OrderEntry =
  | { readonly kind: 'order'; readonly spec: CheckedSpec; readonly at: number; readonly leftMs: number }
  /** The lever must end, whoever has pulled it. */
  | { readonly kind: 'release' }

/** The meta of an order with `leftMs` to go. */
export const orderMeta = ({ spec, at }: Order, leftMs: number): Json => ({
  spec: spec as unknown as Json,
  at,
  leftMs,
})

export const RELEASE_META = { released: true } as const

export const isRelease = ({ meta }: Pick<Entry<Json>, 'meta'>): boolean =>
  isRecord(meta) && meta['released'] === true

/** Checks an entry of a peer. Returns what it says, or the rule that it breaks as text. */
export function readOrderEntry({ key, meta }: Entry<Json>): OrderEntry | string {
  if (!LEVER_ID.test(key)) return 'its id must be 8 hexadecimal digits'
  if (!isRecord(meta)) return `its meta is ${printValue(meta)}: must be an object`
  if (isRelease({ meta })) return { kind: 'release' }
  const { at, leftMs } = meta
  const spec = readSpec(meta['spec'])
  if (typeof spec === 'string') return spec
  if (spec.scope !== 'cluster') return 'scope must be cluster'
  const atFault = numberFault(at, 0, Number.MAX_SAFE_INTEGER)
  if (atFault !== undefined) return `at is ${printValue(at)}: ${atFault}`
  const leftFault = numberFault(leftMs, 0, spec.forMs)
  if (leftFault !== undefined) return `leftMs is ${printValue(leftMs)}: ${leftFault}`
  return { kind: 'order', spec, at: Number(at), leftMs: Number(leftMs) }
}
