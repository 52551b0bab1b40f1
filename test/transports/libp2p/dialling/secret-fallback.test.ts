import { expect, onTestFinished, test } from 'vitest'
import { createRegistry, type CreateRegistryOptions, type Registry } from '../../../../src/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'

const CLEAN = 'the secret of the cluster'
const [QUOTED, SPACED] = [`"${CLEAN}"`, `${CLEAN} `]
const BOTH = { secret: CLEAN, fallbackSecret: [QUOTED, SPACED] }

async function start(options: CreateRegistryOptions): Promise<Registry> {
  const registry = await createRegistry({ cluster: CLUSTER, flush: 'eager', ...options })
  onTestFinished(() => registry.close())
  return registry
}

function problemsOf({ tracker }: Registry): string[] {
  const messages: string[] = []
  tracker.on('problem', ({ error }) => messages.push(error.message))
  return messages
}

test.each([CLEAN, QUOTED, SPACED])(
  'a node with fallback secrets dials and accepts one with %j',
  async (secret) => {
    const seed = await start({ secret })
    const node = await start({ ...BOTH, join: seed.addresses })
    const problems = problemsOf(node)
    await expect.poll(() => node.nodes()).toHaveLength(2)
    expect(problems).toEqual([])

    const alone = await start(BOTH)
    await start({ secret, join: alone.addresses })
    await expect.poll(() => alone.nodes()).toHaveLength(2)
  },
)

test('a new secret ends the fallback secrets', async () => {
  const node = await start(BOTH)
  const problems = problemsOf(node)
  node.reload({ secret: CLEAN })
  await start({ secret: QUOTED, join: node.addresses })
  await expect.poll(() => problems.join()).toContain('the peer has another secret')
  expect(node.nodes()).toHaveLength(1)
})

test('a dial that all secrets fail reports the secret as its cause', async () => {
  const seed = await start({ secret: 'the secret of another cluster' })
  const problems = problemsOf(await start({ ...BOTH, join: seed.addresses }))
  await expect.poll(() => problems.join()).toContain('another secret')
})
