import { expect, onTestFinished } from 'vitest'
import { createRegistry } from '../../src/index.ts'
import { createPubSub } from '../../src/pubsub/index.ts'
import { reportLoss } from '../registry/operations/journal/report-loss.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { waitFor } from '../support/wait-for.ts'
import { startNode } from './nodes.ts'
import { testWithRelease } from './release.ts'

const secret = 'a secret that both versions share'

testWithRelease(
  'a released member is listed with unknown figures, and reads a view with figures',
  async (released) => {
    const old = await startNode(released, { secret, name: 'old' })
    await old.ask('joinPubSub', 'chat')
    const registry = await createRegistry({
      secret,
      name: 'new',
      cluster: CLUSTER,
      join: old.addresses,
      logger: false,
    })
    onTestFinished(() => registry.close())
    await createPubSub(registry, { name: 'chat' }).whenReady()
    reportLoss(registry, { node: old.id })
    await waitFor(async () =>
      expect(await registry.pubsubs()).toMatchObject([
        {
          name: 'chat',
          complete: false,
          members: [
            { nodeName: 'new', unknown: null, lost: 0 },
            { nodeName: 'old', unknown: 'it runs rollcall 0.12.0', lost: null },
          ],
        },
      ]),
    )
    expect(await old.ask('examine')).toEqual([])
    expect(String(await old.ask('events'))).not.toContain('ROLLCALL_')
  },
)
