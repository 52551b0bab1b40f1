import { expect, test } from 'vitest'
import { createPubSub } from '../../../src/pubsub/index.ts'
import { reportLoss } from '../../registry/operations/journal/report-loss.ts'
import { waitFor } from '../../support/wait-for.ts'
import { describePage, HOSTILE } from './page-fixture.ts'
import { HOUR_MS, startCluster } from './simulated-cluster.ts'

describePage('the page shows the pubsubs', (fixture) => {
  test('a member that hangs comes first, with what waits for it, what was dropped, and the way of each pair', async () => {
    const { url } = await startCluster(async ([, b, c, d]) => {
      const pubsubs = [b, c, d].map(({ registry }) =>
        createPubSub(registry, { name: 'chat', maxQueueBytes: 500_000 }),
      )
      await b.net.settle(Promise.all(pubsubs.map((pubsub) => pubsub.whenReady())))
      await b.net.run(5_000)
      d.stall(HOUR_MS)
      for (let n = 0; n < 200; n++) {
        pubsubs[0]!.publish('room', new Uint8Array(10_000))
        await b.net.run(100)
      }
      await b.net.run(6_000)
    })
    const driver = await fixture().open({ url })
    await driver.page.getByRole('heading', { name: 'Services' }).waitFor()
    await driver.page.keyboard.press('6')
    const some: unknown = expect.stringMatching(/^[1-9]/)
    await waitFor(async () =>
      expect(await driver.rows('Members')).toEqual([
        ['chat', 'd', some, some, some, some, '?', '?', expect.stringMatching(/^behind, figures unknown: /)],
        ['chat', 'b', '0', '0', '0.0 s', '0', '0', expect.stringContaining('by stream'), ''],
        ['chat', 'c', '0', '0', '0.0 s', '0', '0', expect.stringContaining('by stream'), ''],
      ]),
    )
    expect(await driver.panel('Recent losses')).toMatch(/ago b dropped \d+ messages of the pubsub chat for d/)
    expect(await driver.text('main')).toContain('more may wait')
    await driver.click('link', 'chat')
    await waitFor(async () =>
      expect(await driver.rows('Pairs')).toContainEqual(['b', 'c', '0', '0', '0.0 s', '0', 'stream']),
    )
    await driver.enter('Filter', 'behind')
    await waitFor(async () => expect(await driver.names('Members')).toHaveLength(1))
    await driver.enter('Filter', 'by stream 0.0 s')
    await waitFor(async () => expect(await driver.names('Members')).toHaveLength(2))
    expect(driver.problems).toEqual([])
  })

  test('names stay text, and the button asks again', async () => {
    const { hub, other } = fixture()
    const names = HOSTILE.map((name) => name.slice(0, 64))
    for (const name of names) createPubSub(other, { name })
    await waitFor(async () => expect(await hub.pubsubs()).toHaveLength(names.length))
    const driver = await fixture().open({ hash: '#/pubsubs' })
    await waitFor(async () => expect(await driver.names('Members')).toEqual(names.toSorted()))
    expect(await driver.panel('Recent losses')).toContain('No node tells of a loss')
    for (const name of names) reportLoss(other, { name })
    await driver.click('button', 'Ask again')
    await waitFor(async () => expect(await driver.panel('Recent losses')).toContain(`pubsub ${names[0]}`))
    await driver.click('link', '🦊 %2F../?&#')
    await waitFor(async () => expect(await driver.names('Members')).toEqual(['🦊 %2F../?&#']))
    expect(driver.problems).toEqual([])
  })
})
