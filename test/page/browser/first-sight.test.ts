import { expect, onTestFinished, test } from 'vitest'
import { serveHttp } from '../../../src/http/index.ts'
import { createRegistry } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { waitFor } from '../../support/wait-for.ts'
import { describePage } from './page-fixture.ts'

const MAIL = { name: 'Mail', version: '1.0.0' }

describePage('what the page shows first', (fixture) => {
  test('Events starts with the journal, and shows a change during its read once', async () => {
    const { hub } = fixture()
    hub.register(MAIL).unregister()
    const driver = await fixture().open({ url: `${fixture().server.url}/healthz` })
    await driver.page.route('**/v1/history?*', async (route) => {
      hub.register({ ...MAIL, name: 'Later' })
      await route.continue()
    })
    await driver.page.goto(`${fixture().server.url}/#/events`)
    await waitFor(async () => {
      const lines = (await driver.text('#events li > span')).split('\n')
      expect(lines.filter((line) => line.startsWith('service_'))).toEqual([
        expect.stringMatching(/^service_up.*Later/),
        expect.stringMatching(/^service_down.*Mail/),
        expect.stringMatching(/^service_up.*Mail/),
      ])
    })
  })

  test('a service shows its instances above its panels', async () => {
    fixture().hub.register(MAIL)
    const { page } = await fixture().open({ hash: '#/services/Mail' })
    const table = await page.locator('[aria-label=Instances] [role=rowgroup]').boundingBox()
    const states = await page.getByRole('region', { name: 'States', exact: true }).boundingBox()
    expect(table!.y).toBeLessThan(states!.y)
  })

  test('the address of a node is host:port', async () => {
    const registry = await createRegistry({ cluster: CLUSTER, name: 'real', listen: '127.0.0.1:0' })
    onTestFinished(() => registry.close())
    const { url } = await serveHttp(registry, { port: 0 })
    const driver = await fixture().open({ url, hash: '#/nodes' })
    await waitFor(async () =>
      expect((await driver.rows('Nodes'))[0]).toContainEqual(expect.stringMatching(/^127\.0\.0\.1:\d+/)),
    )
    await driver.click('link', 'real')
    await waitFor(async () => expect(await driver.text('main')).toMatch(/Addresses127\.0\.0\.1:\d+/))
  })
})
