import { onTestFinished } from 'vitest'
import { createRegistry, type CreateRegistryOptions, type Registry } from '../../../../src/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { until } from '../harness.ts'

/** A real registry until the end of the test. Its warnings are added to `warnings`. */
export async function startRegistry(
  options: CreateRegistryOptions,
  warnings: string[] = [],
): Promise<Registry> {
  const [ignore, warn] = [(): void => undefined, (line: string): void => void warnings.push(line)]
  const registry = await createRegistry({
    ...(options.transport === undefined ? { cluster: CLUSTER, maxBackoffMs: 200 } : {}),
    logger: { debug: ignore, info: ignore, warn, error: warn },
    ...options,
  })
  onTestFinished(() => registry.close())
  return registry
}

/** Waits until each registry has exactly these nodes up. */
export const untilOneCluster = (registries: readonly Registry[]): Promise<void> =>
  until('they are one cluster', () =>
    registries.every(
      (each) => each.nodes().filter(({ status }) => status === 'up').length === registries.length,
    ),
  )

export const portOf = ({ addresses }: Registry): number => Number(addresses[0]?.split('/').at(-1))
