import { ChurnMap } from '../../base/churn-map.ts'
import type { Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { follow } from '../../tracker/monitors/follow.ts'
import type { Hold } from '../api/holds.ts'
import type { RegistryNode } from '../api/node.ts'

/** A caller may hear of a drain or a death before this node does. So a request is refused only after this time, ms. */
const NEWS_MS = 500

/** One call of `registry.hold`. */
export interface Request {
  readonly key: string
  readonly wait: boolean
  readonly signal: AbortSignal | undefined
  readonly resolve: (hold: Hold | undefined) => void
  readonly reject: (error: unknown) => void
}

/** What becomes of a request for a key in this moment. */
export type Verdict =
  | { readonly is: 'granted'; readonly hold: Hold }
  /** The key belongs here, or this node cannot know yet. */
  | { readonly is: 'pending' }
  /** `ended`: no instance of this process can get a key any more. `failed`: a limit is reached. */
  | { readonly is: 'elsewhere' | 'ended' | 'failed'; readonly error: () => unknown }

interface Waiter extends Request {
  readonly unfollow: (() => void) | undefined
  refusal: Timer | undefined
}

/** The requests for the keys of one service that have no answer yet. Those for one key are answered in order. */
export class Requests {
  readonly #node: Pick<RegistryNode, 'clock' | 'afterEvents'>
  readonly #decide: (key: string) => Verdict
  readonly #byKey = new ChurnMap<string, Set<Waiter>>()

  /** @param decide - takes the key if it can */
  constructor(node: Pick<RegistryNode, 'clock' | 'afterEvents'>, decide: (key: string) => Verdict) {
    this.#node = node
    this.#decide = decide
  }

  add(request: Request): void {
    const { key, signal, reject } = request
    const verdict = this.#decide(key)
    if (answer(request, verdict)) return
    const giveUp = (reason: unknown): void => {
      this.#remove(waiter)
      reject(reason)
    }
    const waiter: Waiter = { ...request, unfollow: signal && follow(signal, giveUp), refusal: undefined }
    this.#byKey.set(key, (this.#byKey.get(key) ?? new Set<Waiter>()).add(waiter))
    this.#time(waiter, verdict)
  }

  /** The verdict on this key may have changed. */
  review(key: string): void {
    let verdict: Verdict | undefined
    for (const waiter of this.#byKey.get(key) ?? []) {
      verdict ??= this.#decide(key)
      if (answer(waiter, verdict)) this.#remove(waiter)
      else this.#time(waiter, verdict)
      // The others wait for the release of this hold.
      if (verdict.is === 'granted') return
    }
  }

  reviewAll(): void {
    for (const key of this.#byKey.keys()) this.review(key)
  }

  #time(waiter: Waiter, { is }: Verdict): void {
    if (is !== 'elsewhere' || waiter.wait) return
    const { clock, afterEvents } = this.#node
    const refuse = (): void => {
      waiter.refusal = undefined
      const verdict = this.#decide(waiter.key)
      if (verdict.is === 'elsewhere') waiter.reject(verdict.error())
      else if (!answer(waiter, verdict)) return
      this.#remove(waiter)
    }
    waiter.refusal ??= setDeadline(clock, () => afterEvents(refuse), NEWS_MS)
  }

  #remove(waiter: Waiter): void {
    const waiters = this.#byKey.get(waiter.key)
    waiters?.delete(waiter)
    if (waiters?.size === 0) this.#byKey.delete(waiter.key)
    waiter.unfollow?.()
    waiter.refusal?.cancel()
  }
}

/** Returns false if the request must wait. */
export function answer({ wait, resolve, reject }: Request, verdict: Verdict): boolean {
  if (verdict.is === 'pending' || verdict.is === 'elsewhere') return false
  if (verdict.is === 'granted') resolve(verdict.hold)
  else if (verdict.is === 'ended' && wait) resolve(undefined)
  else reject(verdict.error())
  return true
}
