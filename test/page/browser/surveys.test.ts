import { expect, test } from 'vitest'
import { createPubSub } from '../../../src/pubsub/index.ts'
import { reportLoss } from '../../registry/operations/journal/report-loss.ts'
import { waitFor } from '../../support/wait-for.ts'
import type { PageDriver } from './page-driver.ts'
import { describePage } from './page-fixture.ts'

const SURVEY = /\/v1\/(?:cluster|pubsubs)/

async function setHidden(driver: PageDriver, isHidden: boolean): Promise<void> {
  await driver.page
    .evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
    document.dispatchEvent(new Event('visibilitychange'))`)
  await waitFor(async () => expect(await driver.status()).toBe(isHidden ? 'Paused' : 'Live'))
}

describePage('views that ask every node', (fixture) => {
  test('a loss appears without a click, although no event tells of it', async () => {
    const { hub, other } = fixture()
    createPubSub(other, { name: 'chat' })
    await waitFor(async () => expect(await hub.pubsubs()).toHaveLength(1))
    const driver = await fixture().open({ hash: '#/pubsubs' })
    await waitFor(async () =>
      expect(await driver.panel('Recent losses')).toContain('No node tells of a loss'),
    )
    reportLoss(other, { name: 'chat' })
    await waitFor(async () => expect(await driver.panel('Recent losses')).toContain('pubsub chat'))
  })

  test.each(['cluster', 'nodes/id-other', 'levers', 'pubsubs'])(
    '#/%s says how old its answer is, asks nothing while it is hidden, and then asks again',
    async (view) => {
      const driver = await fixture().open()
      const { page } = driver
      await page.clock.install()
      await page.goto(`${fixture().server.url}#/${view}`)
      await page.reload()
      await waitFor(async () => expect(await driver.text('.survey')).toMatch(/answered at .*, [\d.]+ s ago/))
      await setHidden(driver, true)
      let surveys = 0
      const { promise: held, resolve: proceed } = Promise.withResolvers<undefined>()
      await page.route(SURVEY, async (route) => {
        surveys++
        await held
        await route.continue()
      })
      await page.clock.fastForward(600_000)
      await page.clock.runFor(1_000)
      expect(surveys).toBe(0)
      await setHidden(driver, false)
      await waitFor(async () => expect(await driver.text('.survey')).toContain('10 min ago'))
      expect(await driver.text('.banner.warn')).toContain('This result is old')
      expect(await driver.text('main')).not.toContain('healthy')
      proceed(undefined)
      await waitFor(async () => expect(await driver.text('.survey')).toMatch(/ s ago/))
      expect(await driver.text('.banner.warn')).toBe('')
    },
  )
})
