import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry, createTracker, type CreateTrackerOptions } from '../../../../src/index.ts'
import { fromLibp2p } from '../../../../src/transports/libp2p/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { keptLog } from '../../../support/kept-log.ts'
import { createUserNode } from '../../../transports/libp2p/harness.ts'

const SECRET = 'the secret of this year'

/** The lines that reach stderr until the end of the test. */
function keptStderr(): string[] {
  const lines: string[] = []
  vi.spyOn(console, 'error').mockImplementation((_, line: string) => void lines.push(line))
  vi.spyOn(process, 'emitWarning').mockImplementation((line) => void lines.push(String(line)))
  onTestFinished(() => void vi.restoreAllMocks())
  return lines
}

describe.each([createRegistry, createTracker])('%o', (create) => {
  const start = (name: string, options: CreateTrackerOptions) =>
    create({ name, cluster: CLUSTER, maxBackoffMs: 200, ...options })

  test('names a forgotten secret on stderr, unless logger is given or false', async () => {
    const stderr = keptStderr()
    await using seed = await start('seed', { secret: SECRET, logger: false })
    const { logger, warnings } = keptLog()
    await using _quiet = await start('quiet', { join: seed.addresses, logger: false })
    await using _logged = await start('logged', { join: seed.addresses, logger })
    await expect.poll(() => warnings.join()).toContain('option secret')
    expect(stderr).toEqual([])
    await using _plain = await start('plain', { join: seed.addresses })
    await expect.poll(() => stderr.join()).toContain('option secret')
  })

  test.each([
    [{ secret: SECRET }, 'with a secret'],
    [{}, 'without a secret'],
  ])('with %j, begins its log with the name, the cluster, the address and "%s"', async (options, text) => {
    const { logger, infos } = keptLog()
    await using node = await start('billing-1', { ...options, logger })
    expect(infos[0]).toMatch(/^node billing-1 \(\w+\) has started/)
    expect(infos[0]).toContain(`in the cluster ${CLUSTER} at ${node.addresses[0]}, ${text}`)
    expect(infos.join()).not.toContain(SECRET)
  })
})

test('the first line does not guess whether a libp2p node of the program has a secret', async () => {
  const { logger, infos } = keptLog()
  const transport = await fromLibp2p(await createUserNode(), { cluster: CLUSTER })
  await using _ = await createTracker({ transport, logger })
  expect(infos[0]).toMatch(/has started in the cluster .*, on a libp2p node of the program$/)
})

test('the default log does not warn that it drops lines which it never writes', async () => {
  const stderr = keptStderr()
  await using registry = await createRegistry({ cluster: CLUSTER, maxWritesPerSecond: 1_000_000 })
  for (let count = 0; count < 6_000; count++)
    registry.register({ name: 'Job', version: '1.0.0' }).unregister()
  expect(stderr).toEqual([])
})
