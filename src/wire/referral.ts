import { aboveLimit } from './check.ts'
import type { Referral } from './generated/rollcall.ts'

/** A sync holds the referrals of all owners at once. */
export const MAX_REFERRAL_BYTES = 1_024
const MAX_ADDRESSES = 32

/** Leaves out the addresses that do not fit. */
export function encodeReferral(all: readonly string[]): Referral {
  let addresses = ''
  for (const address of all) {
    const longer = `${addresses}${address}\n`
    if (Buffer.byteLength(longer) <= MAX_REFERRAL_BYTES) addresses = longer
  }
  return { addresses }
}

/** Throws `ROLLCALL_FRAME_LIMIT`. */
export function decodeReferral({ addresses }: Referral): string[] {
  const bytes = Buffer.byteLength(addresses)
  if (bytes > MAX_REFERRAL_BYTES)
    throw aboveLimit(`a referral has ${bytes} bytes, the limit is ${MAX_REFERRAL_BYTES}`)
  return addresses.split('\n', MAX_ADDRESSES).filter((address) => address !== '')
}
