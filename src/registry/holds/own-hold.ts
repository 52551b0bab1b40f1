import { setMaxListeners } from 'node:events'
import type { RollcallError } from '../../base/errors.ts'
import type { Hold } from '../api/holds.ts'

/** Why a hold must end, and since when, by `clock.now()`. */
export interface Notice {
  readonly reason: RollcallError
  readonly at: number
}

/** What a hold needs from its `ServiceHolds`. */
export interface HoldHost {
  readonly release: (hold: OwnHold) => void
  /** Aborts the hold if this node has lost its keys, but the timer that would notice has not fired yet, as just after a pause. */
  readonly check: (hold: OwnHold) => void
}

/** A hold of this process. */
export class OwnHold implements Hold {
  readonly key: string
  readonly release: () => void
  /** The ref of its instance. */
  readonly ref: number
  readonly isMovable: boolean
  /** Whether its claim says that it was told to end. */
  isMarked = false
  readonly #host: HoldHost
  #notice: Notice | undefined
  /** Made on demand, because creating an `AbortController` takes longer than taking a key. */
  #controller: AbortController | undefined

  constructor(key: string, ref: number, isMovable: boolean, host: HoldHost) {
    this.key = key
    this.ref = ref
    this.isMovable = isMovable
    this.#host = host
    this.release = () => host.release(this)
  }

  get signal(): AbortSignal {
    if (this.#notice === undefined) this.#host.check(this)
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      // Many listeners are normal, for example one for each client of a held document.
      setMaxListeners(0, this.#controller.signal)
      if (this.#notice !== undefined) this.#controller.abort(this.#notice.reason)
    }
    return this.#controller.signal
  }

  get notice(): Notice | undefined {
    return this.#notice
  }

  /** Call it once. Listeners of the program run inside it. */
  abort(notice: Notice): void {
    this.#notice = notice
    this.#controller?.abort(notice.reason)
  }

  [Symbol.dispose](): void {
    this.release()
  }
}
