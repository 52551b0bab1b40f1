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
  'a released member is listed with its figures, and lists a member with subscribedOnly',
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
    await createPubSub(registry, { name: 'chat', subscribedOnly: true }).whenReady()
    reportLoss(registry, { node: old.id })
    await waitFor(async () =>
      expect(await registry.pubsubs()).toMatchObject([
        {
          name: 'chat',
          complete: true,
          members: [
            { nodeName: 'new', unknown: null, lost: 0, subscribedOnly: true },
            { nodeName: 'old', unknown: null, lost: 0, subscribedOnly: false },
          ],
        },
      ]),
    )
    expect(await old.ask('members')).toEqual(['new', 'old'])
    expect(await old.ask('examine')).toEqual([])
    expect(String(await old.ask('events'))).not.toContain('ROLLCALL_')
  },
)
