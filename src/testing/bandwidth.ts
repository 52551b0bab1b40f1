import { ENVELOPE_BYTES } from './memory/reliable-stream.ts'
import type { LinkMessage } from './memory/settings.ts'

/** One direction of a link that carries one message after the other. */
export class Bandwidth {
  #freeAt = 0

  /** Time until the link has carried the earlier messages and this one, ms. */
  delayMs({ payload }: LinkMessage, bytesPerSecond: number, now: number): number {
    const bytes = ENVELOPE_BYTES + (payload?.length ?? 0)
    this.#freeAt = Math.max(this.#freeAt, now) + (1_000 * bytes) / bytesPerSecond
    return this.#freeAt - now
  }
}
