import { isIPv6 } from 'node:net'
import { BoundedMap } from './bounded-map.ts'
import { TokenBucket } from './token-bucket.ts'
import type { Clock } from './time/clock.ts'

/** Addresses remembered. The least recently used one is forgotten first. */
const MAX_ADDRESSES = 10_000

/** Size of a full bucket, in seconds of the rate. */
const BURST_SECONDS = 2

/** Limits the request rate of each remote address with a token bucket. */
export class RateLimiter {
  readonly #perSecond: number
  readonly #clock: Clock
  readonly #buckets = new BoundedMap<string, TokenBucket>(MAX_ADDRESSES)

  constructor(perSecond: number, clock: Clock) {
    this.#perSecond = perSecond
    this.#clock = clock
  }

  /** Number of addresses remembered. */
  get size(): number {
    return this.#buckets.size
  }

  /**
   * Counts one request. Returns 0 when it is allowed, otherwise the time in ms until it would be.
   *
   * @param cost - what the request uses up of the rate: 1 by default, or for example its bytes
   */
  take(address: string | undefined, cost = 1): number {
    if (this.#perSecond === Infinity) return 0
    const key = networkOf(address ?? '')
    const now = this.#clock.now()
    const bucket = this.#buckets.get(key) ?? new TokenBucket(this.#perSecond, BURST_SECONDS)
    this.#buckets.set(key, bucket)
    const waitMs = bucket.waitMs(cost, now)
    if (waitMs === 0) bucket.take(cost, now)
    return waitMs
  }
}

/** The IPv4 address, or the first 64 bits of an IPv6 address: one client can use all addresses of its /64 network. */
export function networkOf(address: string): string {
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(address)?.[1]
  if (mapped !== undefined) return mapped
  if (!isIPv6(address)) return address
  const [head = '', tail] = address.split('%')[0]?.split('::') ?? []
  const first = head === '' ? [] : head.split(':')
  const last = tail === undefined || tail === '' ? [] : tail.split(':')
  const zeros = Array.from({ length: Math.max(0, 8 - first.length - last.length) }, () => '0')
  return [...first, ...zeros, ...last].slice(0, 4).join(':')
}
