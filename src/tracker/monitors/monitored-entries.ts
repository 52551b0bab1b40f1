import { ChurnMap } from '../../base/churn-map.ts'
import { monitorState, type Monitor } from './monitor.ts'
import type { Dependent, MonitorState } from './monitor-state.ts'

interface OnlyEntry {
  readonly topic: string
  readonly key: string
  readonly ref: number
}

/** Refs by topic and key. */
type Refs = ChurnMap<string, ChurnMap<string, number>>

/** Which entries of this node belong to which monitor. */
export class MonitoredEntries implements Dependent {
  /** Most monitors have one entry. Two maps for it would take 400 bytes. */
  readonly #monitors = new ChurnMap<MonitorState, OnlyEntry | Refs>()
  readonly #onMonitorClosed: (refs: readonly number[], reason: unknown) => void

  /** @param onMonitorClosed - receives the entries of a monitor that closed, and the reason */
  constructor(onMonitorClosed: (refs: readonly number[], reason: unknown) => void) {
    this.#onMonitorClosed = onMonitorClosed
  }

  get(monitor: Monitor, topic: string, key: string): number | undefined {
    const held = this.#monitors.get(monitorState(monitor))
    if (held instanceof ChurnMap) return held.get(topic)?.get(key)
    return held?.topic === topic && held.key === key ? held.ref : undefined
  }

  topicsOf(monitor: Monitor): string[] {
    const held = this.#monitors.get(monitorState(monitor))
    if (held === undefined) return []
    return held instanceof ChurnMap ? held.keys() : [held.topic]
  }

  add(monitor: Monitor, topic: string, key: string, ref: number): void {
    const state = monitorState(monitor)
    const held = this.#monitors.get(state)
    if (held === undefined) {
      this.#monitors.set(state, { topic, key, ref })
      state.tie(this)
      return
    }
    const refs: Refs = held instanceof ChurnMap ? held : withRef(new ChurnMap(), held)
    this.#monitors.set(state, withRef(refs, { topic, key, ref }))
  }

  /**
   * Removes the entry under a topic and key, all under a topic, or all of the monitor. Returns their refs, oldest
   * first.
   */
  take(monitor: Monitor, topic?: string, key?: string): number[] {
    return this.#take(monitorState(monitor), topic, key)
  }

  /** Forgets all monitors. They stay open. */
  clear(): void {
    for (const state of this.#monitors.keys()) state.untie(this)
    this.#monitors.clear()
  }

  closed(state: MonitorState): void {
    this.#onMonitorClosed(this.#take(state), state.reason)
  }

  #take(state: MonitorState, topic?: string, key?: string): number[] {
    const held = this.#monitors.get(state)
    if (held === undefined) return []
    if (held instanceof ChurnMap) {
      const taken = takeFrom(held, topic, key)
      if (held.size === 0) this.#forget(state)
      return taken
    }
    if ((topic ?? held.topic) !== held.topic || (key ?? held.key) !== held.key) return []
    this.#forget(state)
    return [held.ref]
  }

  #forget(state: MonitorState): void {
    state.untie(this)
    this.#monitors.delete(state)
  }
}

const withRef = (refs: Refs, { topic, key, ref }: OnlyEntry): Refs =>
  refs.set(topic, (refs.get(topic) ?? new ChurnMap<string, number>()).set(key, ref))

function takeFrom(refs: Refs, topic: string | undefined, key: string | undefined): number[] {
  const taken: number[] = []
  for (const eachTopic of topic === undefined ? refs.keys() : [topic]) {
    const keys = refs.get(eachTopic) ?? new ChurnMap<string, number>()
    for (const eachKey of key === undefined ? keys.keys() : [key]) {
      const ref = keys.get(eachKey)
      if (ref === undefined) continue
      taken.push(ref)
      keys.delete(eachKey)
    }
    if (keys.size === 0) refs.delete(eachTopic)
  }
  return taken.sort((a, b) => a - b)
}
