import type { Registry } from '../registry/registry.ts'
import type { ServiceLabels } from './service-labels.ts'

type Calls = ReturnType<Registry['diagnostics']>['calls']

const NONE: Calls[string] = { ok: 0, error: 0 }

/** Counts each call under the label that its service had then. So no counter jumps when a service gets or loses a label. */
export class CallCounts {
  readonly #byLabel = new Map<string, Calls[string]>()
  #counted = new Map<string, Calls[string]>()

  read(calls: Calls, labels: ServiceLabels): ReadonlyMap<string, Calls[string]> {
    const before = this.#counted
    this.#counted = new Map(Object.entries(calls))
    for (const [name, { ok, error }] of this.#counted) {
      const label = labels.labelOf(name)
      const [was, sum] = [before.get(name) ?? NONE, this.#byLabel.get(label) ?? NONE]
      this.#byLabel.set(label, {
        ok: sum.ok + Math.max(0, ok - was.ok),
        error: sum.error + Math.max(0, error - was.error),
      })
    }
    return labels.prune(this.#byLabel)
  }
}
