import { ChurnMap } from '../../base/churn-map.ts'
import type { Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { follow } from '../../tracker/monitors/follow.ts'
import type { Hold } from '../api/holds.ts'
import type { RegistryNode } from '../api/node.ts'
import type { LongWaits } from './long-waits.ts'

/**
 * A request without `wait` for a key that belongs elsewhere is refused only after this time, ms. The caller may have heard of a drain or a
 * death before this node, and the key may be about to belong here.
 */
const NEWS_MS = 500

const IN_LINE = 'this process holds it already. Let all users of a key share one hold, and release it'

/** One call of `registry.hold`. */
export interface Request {
  readonly key: string
  readonly wait: boolean
  readonly movable: boolean
  readonly signal: AbortSignal | undefined
  readonly resolve: (hold: Hold | undefined) => void
  readonly reject: (error: unknown) => void
}

/** What becomes of a request for a key in this moment. `cause` is for the log of a long wait. A wait without one is normal. */
export type Verdict =
  | { readonly is: 'granted'; readonly hold: Hold }
  /** The hash gives the key to this node, but it may not take it yet. Or this node is behind, and cannot know where the key belongs. */
  | { readonly is: 'pending'; readonly cause: string }
  /** This process holds the key. */
  | { readonly is: 'in line' }
  | { readonly is: 'elsewhere'; readonly error: () => unknown; readonly cause?: string | undefined }
  /** `ended`: no instance of this process can get a key any more. `failed`: a limit is reached. */
  | { readonly is: 'ended' | 'failed'; readonly error: () => unknown }

interface Waiter extends Request {
  readonly unfollow: (() => void) | undefined
  refusal: Timer | undefined
}

/** The requests for the keys of one service that have no answer yet. Those for one key are answered in order. */
export class Requests {
  readonly #node: Pick<RegistryNode, 'clock' | 'afterEvents'>
  readonly #decide: (request: Request) => Verdict
  readonly #longWaits: LongWaits
  readonly #byKey = new ChurnMap<string, Set<Waiter>>()

  /** @param decide - takes the key if it can */
  constructor(
    node: Pick<RegistryNode, 'clock' | 'afterEvents'>,
    longWaits: LongWaits,
    decide: (request: Request) => Verdict,
  ) {
    this.#node = node
    this.#longWaits = longWaits
    this.#decide = decide
  }

  add(request: Request): void {
    const { key, signal, reject } = request
    const verdict = this.#decide(request)
    if (answer(request, verdict)) return
    const giveUp = (reason: unknown): void => {
      this.#remove(waiter)
      reject(reason)
    }
    const waiter: Waiter = { ...request, unfollow: signal && follow(signal, giveUp), refusal: undefined }
    this.#byKey.set(key, (this.#byKey.get(key) ?? new Set<Waiter>()).add(waiter))
    this.#time(waiter, verdict)
    this.#note(key, verdict)
  }

  /** The verdict on this key may have changed. */
  review(key: string): void {
    let verdict: Verdict | undefined
    for (const waiter of this.#byKey.get(key) ?? []) {
      verdict ??= this.#decide(waiter)
      if (answer(waiter, verdict)) this.#remove(waiter)
      else this.#time(waiter, verdict)
      // The others wait for the release of this hold.
      if (verdict.is === 'granted') break
    }
    if (verdict !== undefined) this.#note(key, verdict)
  }

  reviewAll(): void {
    for (const key of this.#byKey.keys()) this.review(key)
  }

  #time(waiter: Waiter, verdict: Verdict): void {
    if (verdict.is !== 'elsewhere' || waiter.wait) return
    const { clock, afterEvents } = this.#node
    const refuse = (): void => {
      waiter.refusal = undefined
      const last = this.#decide(waiter)
      if (last.is === 'elsewhere') waiter.reject(last.error())
      else if (!answer(waiter, last)) return
      this.#remove(waiter)
      this.#note(waiter.key, last)
    }
    waiter.refusal ??= setDeadline(clock, () => afterEvents(refuse), NEWS_MS)
  }

  #note(key: string, verdict: Verdict): void {
    const [first] = this.#byKey.get(key) ?? []
    // Each grant restarts the time of the wait, so that a queue for a key is not logged while it advances.
    if (verdict.is === 'granted' || first === undefined) this.#longWaits.note(key, undefined)
    if (first === undefined) return
    const inLine = first.wait ? undefined : IN_LINE
    const isHeldHere = verdict.is === 'granted' || verdict.is === 'in line'
    this.#longWaits.note(key, isHeldHere ? inLine : 'cause' in verdict ? verdict.cause : undefined)
  }

  #remove(waiter: Waiter): void {
    const waiters = this.#byKey.get(waiter.key)
    waiters?.delete(waiter)
    if (waiters?.size === 0) {
      this.#byKey.delete(waiter.key)
      this.#longWaits.note(waiter.key, undefined)
    }
    waiter.unfollow?.()
    waiter.refusal?.cancel()
  }
}

/** Returns false if the request must wait. */
export function answer({ wait, resolve, reject }: Request, verdict: Verdict): boolean {
  if (verdict.is === 'pending' || verdict.is === 'in line' || verdict.is === 'elsewhere') return false
  if (verdict.is === 'granted') resolve(verdict.hold)
  else if (verdict.is === 'ended' && wait) resolve(undefined)
  else reject(verdict.error())
  return true
}
