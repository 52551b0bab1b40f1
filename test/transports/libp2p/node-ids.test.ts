import { expect, onTestFinished, test } from 'vitest'
import { createRegistry, type CreateRegistryOptions } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

const ID = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA'

async function start(options: CreateRegistryOptions) {
  const warnings: string[] = []
  const ignore = (): void => undefined
  const logger = {
    debug: ignore,
    info: ignore,
    error: ignore,
    warn: (line: string) => void warnings.push(line),
  }
  const registry = await createRegistry({ cluster: CLUSTER, logger, ...options })
  onTestFinished(() => registry.close())
  return { registry, warnings }
}

test.each(['allow', 'administrators'])(
  '%s warns of each item that is no id, also after reload',
  async (option) => {
    const { registry, warnings } = await start({ [option]: [ID, 'ops-1', `${ID},${ID}`, ID.slice(0, 20)] })
    await expect
      .poll(() => warnings)
      .toEqual([
        expect.stringMatching(`"ops-1" in the option ${option} is no node id.* registry.tracker.id`),
        expect.stringContaining('has several ids'),
        expect.stringContaining('is no node id'),
      ])
    registry.reload({ [option]: [registry.tracker.id, 'ops-2'] })
    await expect.poll(() => warnings.slice(3)).toEqual([expect.stringContaining('"ops-2"')])
  },
)
