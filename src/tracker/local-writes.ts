import { MAX_REASON_BYTES } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { nameFault } from '../core/name.ts'
import { RollcallError } from '../base/errors.ts'
import { checkEntryKey, checkMonitor, checkName, copyMeta, describeKey } from './arguments.ts'
import type { Engine } from './engine.ts'
import { MonitoredEntries } from './monitors/monitored-entries.ts'
import type { Monitor } from './monitors/monitor.ts'
import { URGENT_META_BYTES, type ResolvedTrackerOptions } from './options.ts'
import { CANDIDACY_TOPICS } from './trust/entry-kinds.ts'

/** Checks the writes of the program, and ties each entry to its monitor. `Tracker` documents the methods. */
export class LocalWrites {
  readonly monitored = new MonitoredEntries((refs, reason) => {
    // A monitor can close with any value. Only a short text is sent to other nodes.
    const text = nameFault(reason, MAX_REASON_BYTES) === undefined ? String(reason) : undefined
    this.#remove(refs, text)
  })
  readonly #options: ResolvedTrackerOptions
  readonly #engine: Engine
  readonly #isClosed: () => boolean

  constructor(options: ResolvedTrackerOptions, engine: Engine, isClosed: () => boolean) {
    this.#options = options
    this.#engine = engine
    this.#isClosed = isClosed
  }

  track(monitor: Monitor, topic: string, key: string, meta: unknown): number {
    this.#checkOpen()
    checkEntryKey(monitor, topic, key, this.#options.maxKeyBytes)
    // A candidacy of presence gets extra room. If a low `maxMetaBytes` refused it, this node could not report the statuses of users.
    const spareBytes = topic === CANDIDACY_TOPICS.status ? URGENT_META_BYTES : 0
    const copy = copyMeta(meta, this.#options.maxMetaBytes + spareBytes)
    // Copying the meta may have run getters of the caller, which may have closed the tracker or the monitor.
    this.#checkOpen()
    if (monitor.closed)
      throw new RollcallError(
        'ROLLCALL_MONITOR_CLOSED',
        `cannot track ${describeKey(topic, key)}: the monitor is closed`,
      )
    if (this.monitored.get(monitor, topic, key) !== undefined) {
      throw new RollcallError(
        'ROLLCALL_ALREADY_TRACKED',
        `the monitor already tracks ${describeKey(topic, key)}`,
      )
    }
    this.#engine.limits.admit({ topic, key, meta: copy })
    const [ref = 0] = this.#engine.write(
      [{ kind: 'put', ref: undefined, topic, key, meta: copy }],
      ([newRef = 0]) => this.monitored.add(monitor, topic, key, newRef),
    )
    return ref
  }

  update(
    monitor: Monitor,
    topic: string,
    key: string,
    meta: unknown,
    options: { readonly urgent?: boolean },
  ): number {
    this.#checkOpen()
    checkEntryKey(monitor, topic, key, this.#options.maxKeyBytes)
    const ref = this.monitored.get(monitor, topic, key)
    const entry = ref === undefined ? undefined : this.#engine.progress.ownEntry(ref)
    if (ref === undefined || entry === undefined) {
      throw new RollcallError('ROLLCALL_NOT_TRACKED', `the monitor does not track ${describeKey(topic, key)}`)
    }
    const next = typeof meta === 'function' ? (meta as (current: Json) => unknown)(entry.meta) : meta
    const isUrgent = options.urgent === true
    const copy = copyMeta(next, this.#options.maxMetaBytes + (isUrgent ? URGENT_META_BYTES : 0))
    // The function may have closed the monitor or the tracker, or changed the entry.
    if (this.monitored.get(monitor, topic, key) !== ref)
      return this.update(monitor, topic, key, copy, options)
    this.#engine.limits.admit({ topic, key, meta: copy }, this.#engine.progress.ownEntry(ref), isUrgent)
    this.#engine.write([{ kind: 'put', ref, topic, key, meta: copy }])
    return ref
  }

  untrack(monitor: Monitor, topic?: string, key?: string, reason?: string): void {
    checkMonitor(monitor)
    if (topic === undefined && key !== undefined) {
      throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', 'untrack needs a topic if there is a key')
    }
    if (topic !== undefined) checkName('topic', topic, this.#options.maxKeyBytes)
    if (key !== undefined) checkName('key', key, this.#options.maxKeyBytes)
    if (reason !== undefined) checkName('reason', reason, MAX_REASON_BYTES)
    this.#remove(this.monitored.take(monitor, topic, key), reason)
  }

  #remove(refs: readonly number[], reason: string | undefined): void {
    if (refs.length > 0) this.#engine.write(refs.map((ref) => ({ kind: 'remove', ref, reason })))
  }

  #checkOpen(): void {
    if (this.#isClosed()) throw new RollcallError('ROLLCALL_CLOSED')
  }
}
