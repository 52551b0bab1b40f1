import { expect, test } from 'vitest'
import { createPubSub } from '../../../src/pubsub/index.ts'
import type { PubSubStatus } from '../../../src/registry/operations/doctor/types.ts'
import { waitFor } from '../../support/wait-for.ts'
import type { PageDriver } from './page-driver.ts'
import { describePage } from './page-fixture.ts'
import { HOUR_MS, offerMail, startCluster } from './simulated-cluster.ts'

/** The texts in tables that are cut off. A name may be, because its link leads to the whole of it. */
const cutTexts = (driver: PageDriver): Promise<string[]> =>
  driver.page.evaluate(
    `[...document.querySelectorAll('[role=row], [role=row] > *, [role=cell] .tag')]
      .filter((each) => each.scrollWidth > each.clientWidth || each.scrollHeight > each.clientHeight + 1)
      .map((each) => each.textContent)`,
  )

describePage('on a phone', (fixture) => {
  test('no view cuts off a note or a number', async () => {
    const { nodes, url } = await startCluster(async (all) => {
      const [a, b, c, d] = all
      for (const node of all) offerMail(node)
      c.registry
        .register({ name: 'Mail', version: '1.10.0-rc.12' })
        .setState('unready', { reason: 'the database is gone' })
      a.registry.levers.pull({
        kind: 'shift',
        service: 'Mail',
        version: '1.2.0',
        percent: 5,
        reason: 'canary',
        forMs: HOUR_MS,
      })
      const pubsubs = [b, c, d].map(({ registry }) => createPubSub(registry, { name: 'chat' }))
      await b.net.settle(Promise.all(pubsubs.map((pubsub) => pubsub.whenReady())))
      await b.net.run(5_000)
      d.stall(HOUR_MS)
      await b.net.run(20_000)
    })
    const driver = await fixture().open({ url, viewport: { width: 375, height: 740 } })
    await driver.page.route('**/v1/pubsubs*', async (route) => {
      const { pubsubs } = (await (await route.fetch()).json()) as { pubsubs: PubSubStatus[] }
      const dropped = 1_232_329
      const large = pubsubs.map((pubsub) => ({
        ...pubsub,
        members: pubsub.members.map((member) => ({
          ...member,
          dropped,
          lost: dropped,
          behind: true,
          senders: member.senders.map((sender) => ({ ...sender, dropped })),
        })),
      }))
      await route.fulfill({ json: { pubsubs: large } })
    })
    for (const [path, title, last] of [
      ['services', 'Services', '.table'],
      ['services/Mail', 'Mail', '#explanations li'],
      ['nodes', 'Nodes', '.table'],
      ['cluster', 'Cluster', '.graph'],
      [`nodes/${nodes[3].id}`, 'd', '[aria-label="Who believes what"]'],
      ['levers', 'Levers', '.levers'],
      ['events', 'Events', '#events li'],
      ['pubsubs/chat', 'chat', '[aria-label=Pairs]'],
    ] as const) {
      await driver.go(`#/${path}`, title)
      await driver.page.locator(last).first().waitFor()
      expect.soft(await cutTexts(driver), path).toEqual([])
      expect.soft(await driver.horizontalOverflow(), path).toBe(0)
    }
    await waitFor(async () => expect(await driver.page.innerText('main')).toMatch(/figures unknown: \w/))
  })
})
