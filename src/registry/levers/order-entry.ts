import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { printValue } from '../../tracker/validation.ts'
import { isRecord } from '../check.ts'
import { numberFault } from '../definition/validation.ts'
import type { Order } from './order-book.ts'
import { readSpec, type CheckedSpec } from './spec.ts'

/** Topic of the orders in the tracker. The key of an entry is the id of its lever. */
export const LEVER_TOPIC = '$lever'

/**
 * The author writes the remaining time of an order this often, ms. A node that joins late has only this number, so
 * the lever may end that much later there.
 */
export const REFRESH_MS = 5_000

const LEVER_ID = /^[\da-f]{8}$/

/** What an entry of the topic says. */
export type OrderEntry =
  | {
      readonly kind: 'order'
      readonly spec: CheckedSpec
      readonly at: number
      readonly writtenAt: number
      readonly leftMs: number
    }
  /** The lever of another administrator must end. */
  | { readonly kind: 'release' }

/** The meta of an order with `leftMs` to go. `writtenAt` is the wall clock of its author. */
export const orderMeta = ({ spec, at }: Order, writtenAt: number, leftMs: number): Json => ({
  spec: spec as unknown as Json,
  at,
  writtenAt,
  leftMs,
})

/** The meta that ends the lever of another administrator. */
export const RELEASE_META = { released: true } as const

/** Checks an entry of a peer. Returns what it says, or the rule that it breaks as text. */
export function readOrderEntry({ key, meta }: Entry<Json>): OrderEntry | string {
  if (!LEVER_ID.test(key)) return 'its id must be 8 hexadecimal digits'
  if (!isRecord(meta)) return `its meta is ${printValue(meta)}: must be an object`
  if (meta['released'] === true) return { kind: 'release' }
  const { at, writtenAt, leftMs } = meta
  const spec = readSpec(meta['spec'])
  if (typeof spec === 'string') return spec
  if (spec.scope !== 'cluster') return 'scope must be cluster'
  for (const [field, time] of Object.entries({ at, writtenAt })) {
    const fault = numberFault(time, 0, Number.MAX_SAFE_INTEGER)
    if (fault !== undefined) return `${field} is ${printValue(time)}: ${fault}`
  }
  const leftFault = numberFault(leftMs, 0, spec.forMs)
  if (leftFault !== undefined) return `leftMs is ${printValue(leftMs)}: ${leftFault}`
  return { kind: 'order', spec, at: Number(at), writtenAt: Number(writtenAt), leftMs: Number(leftMs) }
}
