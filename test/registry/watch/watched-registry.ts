import { REGISTRY_DEFAULTS } from '../../../src/registry/options.ts'
import { Requirements } from '../../../src/registry/versions/requirement.ts'
import { openWatch } from '../../../src/registry/watch/watch.ts'
import type { ServiceWatch, WatchOptions } from '../../../src/registry/api/watches.ts'
import { Watches } from '../../../src/registry/watch/watches.ts'
import type { Diff } from '../../../src/tracker/types.ts'
import { TestRegistry } from '../test-registry.ts'

/** The epoch of the watches here. */
export const EPOCH = 'e'

/** A registry with watches but without a tracker: tests apply the diffs. */
export class WatchedRegistry {
  readonly registry = new TestRegistry()
  readonly watches = new Watches({
    index: this.registry.index,
    epoch: EPOCH,
    tracker: { silenceOf: () => 0 },
    queries: { ...REGISTRY_DEFAULTS, requirements: new Requirements('semver') },
    clock: this.registry.clock,
  })

  constructor() {
    this.registry.observe = (steps) => this.watches.observe(steps)
  }

  watch(name: string, requirement?: string, options: WatchOptions = {}): ServiceWatch {
    return openWatch(this.watches, name, requirement, options)
  }

  apply(diff: Partial<Diff>): void {
    this.registry.apply(diff)
  }
}

/** Waits until all pending promise callbacks have run. */
export const settle = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve))
