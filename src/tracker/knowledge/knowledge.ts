import { outsideRequests } from '../../base/context.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { Ticker } from '../../base/time/ticker.ts'
import { queueMicrotask } from '../../base/timers.ts'
import { awaitsFirstSync, outcomeFor, type FirstNodeRule, type Need } from '../../core/knowledge/needs.ts'
import { MIN_PAUSE_MS } from '../../core/knowledge/pause.ts'
import type { Effect, Event, Knowledge, Outcome, Surroundings } from '../../core/knowledge/state.ts'
import { deadlinesOf, firstKnowledge, hasStarted, step } from '../../core/knowledge/step.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

export interface KnowledgePorts {
  readonly around: Surroundings
  readonly ticker: Ticker
  readonly run: (effect: Effect) => void
}

/** The driver of `step`. All parts of a node ask it whether the node knows enough of its cluster. */
export class NodeKnowledge {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: KnowledgePorts
  readonly #listeners = new Set<() => void>()
  /** By service. */
  readonly #rules = new Map<string, FirstNodeRule>()
  /** The times from which these rules let the node count as the first. */
  readonly #aloneAt = new Set<number>()
  #state: Knowledge
  #preview: Knowledge | undefined
  #isOutdated = false
  #next: { readonly at: number; readonly timer: Timer } | undefined

  constructor(options: ResolvedTrackerOptions, ports: KnowledgePorts) {
    this.#options = options
    this.#ports = ports
    this.#state = firstKnowledge(options.clock.now())
  }

  /** After a pause, the program may read this before any timer has noticed the pause. So it previews the state after the pending step. */
  get state(): Knowledge {
    const { lateMs } = this.#ports.ticker
    if (!this.#mayBePause(lateMs) && !this.#isOutdated) return this.#state
    const now = this.#options.clock.now()
    // The preview is reused for 1 ms, because a program that blocks the event loop may read the state a million times.
    if (this.#preview === undefined || now >= this.#preview.now + 1)
      this.#preview = step(this.#state, { is: 'late', lateMs }, now, this.#ports.around).next
    return this.#preview
  }

  /** @param rule - `serve` decides when this node counts as the first. A service stands for the rule of its last `serve` */
  has(need: Need, rule?: FirstNodeRule | string): boolean {
    return outcomeFor(need, this.state, typeof rule === 'string' ? this.#rules.get(rule) : rule) !== undefined
  }

  /**
   * For how long the node has been neither cut off, nor full, nor waiting for its first sync, ms. Its own pauses do not count. Negative while
   * it is one of these, or is behind after a pause.
   */
  get wholeMs(): number {
    const [{ state }, { runTime }] = [this, this.#ports.ticker]
    const { wholeSince, pause } = state
    return wholeSince === undefined || pause || awaitsFirstSync(state)
      ? -1
      : runTime(this.#options.clock.now()) - runTime(wholeSince)
  }

  /** Calls back after each change, within the step. Returns a function that ends this. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Calls back once, in a microtask, when the need is met, or with undefined when the node closes. Returns a function that cancels. */
  when(need: Need, listener: (outcome: Outcome | undefined) => void): () => void {
    const check = (): void => {
      const { state } = this
      const outcome = outcomeFor(need, state)
      if (outcome !== undefined || state.life !== 'open')
        queueMicrotask(() => this.#listeners.delete(check) && listener(outcome))
    }
    const cancel = this.watch(check)
    check()
    return cancel
  }

  wait(need: Need): Promise<Outcome | undefined> {
    return new Promise((resolve) => void this.when(need, resolve))
  }

  setFirstNodeRule(service: string, rule: FirstNodeRule): void {
    if (hasStarted(this.#state)) return
    this.#rules.set(service, rule)
    this.#aloneAt.add(this.#state.startedAt + (rule.aloneMs ?? 0))
    this.changed()
  }

  /** The surroundings may have changed. It is called for each message, so it costs little in normal operation. */
  readonly changed = (): void => {
    this.#preview = undefined
    if (this.#isOutdated) return
    const state = this.#state
    const { isCutOff, isFull } = this.#ports.around
    const isCalm = hasStarted(state) && state.pause === undefined && state.isCutOff === isCutOff()
    if (isCalm && (state.wholeSince === undefined) === (state.isCutOff || isFull())) return
    this.#isOutdated = true
    queueMicrotask(() => this.#isOutdated && this.take({ is: 'changed' }))
  }

  tick(): void {
    const { lastMs: lateMs } = this.#ports.ticker.lateness
    if (this.#mayBePause(lateMs)) this.take({ is: 'late', lateMs })
  }

  take(event: Event): void {
    // The late tick follows. Until then, the time of the pause would count as a wait that has run out.
    if (event.is === 'changed' && this.#mayBePause(this.#ports.ticker.lateMs)) return
    outsideRequests(() => {
      const [was, now] = [this.#state, this.#options.clock.now()]
      const { next, effects } = step(was, event, now, this.#ports.around)
      const isDue = now >= (this.#next?.at ?? Infinity)
      const keys = Object.keys(next) as (keyof Knowledge)[]
      this.#state = next
      this.#preview = undefined
      this.#isOutdated = false
      this.#awaitDeadline(now)
      for (const effect of effects) this.#ports.run(effect)
      if (isDue || keys.some((key) => key !== 'now' && next[key] !== was[key]))
        for (const listener of [...this.#listeners]) listener()
    })
  }

  #mayBePause(lateMs: number): boolean {
    return lateMs >= Math.min(MIN_PAUSE_MS, this.#options.downPeriodMs / 2)
  }

  #awaitDeadline(now: number): void {
    if (this.#state.life !== 'open' || hasStarted(this.#state)) {
      this.#rules.clear()
      this.#aloneAt.clear()
    }
    const times = [...deadlinesOf(this.#state, this.#ports.around), ...this.#aloneAt]
    const at = Math.min(...times.filter((time) => time > now))
    if (at === this.#next?.at) return
    this.#next?.timer.cancel()
    this.#next = at === Infinity ? undefined : { at, timer: this.#timerFor(at) }
  }

  /** A timer may fire early. */
  #timerFor(at: number): Timer {
    const { clock } = this.#options
    return clock.setTimer(
      () => {
        if (clock.now() >= at) this.take({ is: 'changed' })
        else this.#next = { at, timer: this.#timerFor(at) }
      },
      Math.ceil(at - clock.now()),
    )
  }
}
