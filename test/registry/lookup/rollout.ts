import type { LookupOptions } from '../../../src/index.ts'
import { cluster, simulate } from '../../../src/testing/index.ts'

/** The calls at one step of a rollout. */
export interface RolloutStep {
  /** Instances of the new version. */
  readonly upgraded: number
  /** Calls that each instance got, by its version. */
  readonly calls: Readonly<Record<'old' | 'new', readonly number[]>>
}

/**
 * Simulates the upgrade of 11 instances from 1.0.0 to 1.0.1, one after the other. At each step, another node makes 1,100
 * lookups with each of the settings. Returns the steps of each setting.
 */
export async function rollout(settings: readonly LookupOptions[]): Promise<RolloutStep[][]> {
  const results = settings.map((): RolloutStep[] => [])
  await simulate({ seed: 1 }, async (net) => {
    const [caller, ...providers] = await cluster(12, { net })
    const handles = providers.map(({ registry }) => registry.register({ name: 'web', version: '1.0.0' }))
    for (const [at, { registry }] of providers.entries()) {
      handles[at]?.unregister()
      registry.register({ name: 'web', version: '1.0.1' })
      await net.run(3_000)
      for (const [index, options] of settings.entries()) {
        const counts = new Map(
          caller!.registry.lookupAll('web').map((instance) => [instance.id, { instance, calls: 0 }]),
        )
        for (let call = 0; call < 1_100; call++) {
          const found = caller!.registry.lookup('web', '^1.0.0', options)
          if (!found.ok) throw new Error(found.error)
          counts.get(found.service.id)!.calls++
        }
        const of = (version: string): number[] =>
          [...counts.values()].flatMap(({ instance, calls }) => (instance.version === version ? [calls] : []))
        results[index]?.push({ upgraded: at + 1, calls: { old: of('1.0.0'), new: of('1.0.1') } })
      }
    }
  })
  return results
}
