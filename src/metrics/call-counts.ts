import type { Registry } from '../registry/registry.ts'
import type { ServiceLabels } from './service-labels.ts'

type Calls = Pick<ReturnType<Registry['diagnostics']>, 'calls' | 'serverErrors'>
type Counts = Readonly<Record<'ok' | 'error' | 'serverErrors', number>>

const NONE: Counts = { ok: 0, error: 0, serverErrors: 0 }

/** Counts each call under the label that its service had then. So no counter jumps when a service gets or loses a label. */
export class CallCounts {
  readonly #byLabel = new Map<string, Counts>()
  #counted = new Map<string, Counts>()

  read({ calls, serverErrors }: Calls, labels: ServiceLabels): ReadonlyMap<string, Counts> {
    const before = this.#counted
    this.#counted = new Map()
    for (const [name, outcomes] of Object.entries(calls)) {
      const now = { ...outcomes, serverErrors: serverErrors[name] ?? 0 }
      const label = labels.labelOf(name)
      const [was, sum] = [before.get(name) ?? NONE, this.#byLabel.get(label) ?? NONE]
      const total = (field: keyof Counts): number => sum[field] + Math.max(0, now[field] - was[field])
      this.#counted.set(name, now)
      this.#byLabel.set(label, {
        ok: total('ok'),
        error: total('error'),
        serverErrors: total('serverErrors'),
      })
    }
    return labels.prune(this.#byLabel)
  }
}
