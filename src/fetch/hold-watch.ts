import { AsyncResource, createHook } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import * as timers from 'node:timers'

/** The real ones, because a test may move its fake clock to let a mock answer. */
const { clearInterval, setInterval } = timers

/** A wrapper may be idle for 2 s. That is counted in steps, so that a stall of the process uses up only one. */
const STEP_MS = 200
const MAX_IDLE_STEPS = 10
/** The `fetch` of Node reports here that it sends a request. On an open connection, it starts no timer or I/O of its own. */
const SENDS = 'undici:request:create'

/**
 * Prevents one deadlock. A new global `fetch` may be a queue in front of the client. If it is full of calls that wait for
 * the client, it never takes the client's call. Such a queue does nothing with the call, while a wrapper that is only slow
 * has a timer or I/O running. So until a wrapper has let a call through, calls go past it if it is idle for too long.
 */
export class HoldWatch {
  readonly #isInWrapper: () => boolean
  /** For each call in the wrapper, what sends it another way. */
  readonly #held = new Set<() => void>()
  #stop: (() => void) | undefined
  #state: 'unknown' | 'holding' | 'flowing'

  /** @param isInWrapper - whether the running code works on a call that was passed to the wrapper */
  constructor(isInWrapper: () => boolean) {
    this.#isInWrapper = isInWrapper
    // These do not report timers and I/O, so each slow wrapper would look idle.
    this.#state = 'bun' in process.versions || 'deno' in process.versions ? 'flowing' : 'unknown'
  }

  get state(): 'unknown' | 'holding' | 'flowing' {
    return this.#state
  }

  /** The wrapper has let a call through. */
  trust(): void {
    this.#state = 'flowing'
    this.#end()
  }

  /** Watches a call that is about to enter the wrapper. Returns the function to call when it has left. */
  watch(goPast: () => void): () => void {
    this.#held.add(goPast)
    this.#stop ??= this.#start()
    return () => {
      this.#held.delete(goPast)
      if (this.#held.size > 0) return
      this.#end()
      if (this.#state === 'holding') this.#state = 'unknown'
    }
  }

  #start(): () => void {
    const running = new Set<number>()
    let idleSteps = 0
    const hook = createHook({
      init: (id, type, _, resource) => {
        const isWork = type !== 'PROMISE' && type !== 'TickObject' && !(resource instanceof AsyncResource)
        if (isWork && this.#isInWrapper()) running.add(id)
      },
      destroy: (id) => {
        if (running.delete(id)) idleSteps = 0
      },
    })
    const onSend = (): void => {
      if (this.#isInWrapper()) this.trust()
    }
    const timer = setInterval(() => {
      if (running.size > 0 || ++idleSteps < MAX_IDLE_STEPS) return
      this.#state = 'holding'
      this.#end()
      for (const goPast of this.#held) goPast()
    }, STEP_MS)
    hook.enable()
    subscribe(SENDS, onSend)
    return () => {
      clearInterval(timer)
      hook.disable()
      unsubscribe(SENDS, onSend)
    }
  }

  #end(): void {
    this.#stop?.()
    this.#stop = undefined
  }
}
