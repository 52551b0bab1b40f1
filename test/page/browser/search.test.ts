import { expect, test } from 'vitest'
import { waitFor } from '../../support/wait-for.ts'
import type { PageDriver } from './page-driver.ts'
import { describePage } from './page-fixture.ts'

const MAIL = { name: 'SendMail', version: '1.0.0' }

/** Types into the filter, and waits for these texts in a column. */
async function expectFound(
  driver: PageDriver,
  table: string,
  column: number,
  q: string,
  found: string[],
): Promise<void> {
  await driver.page.getByLabel('Filter').fill(q)
  await waitFor(async () =>
    expect(
      (await driver.rows(table)).map((row) => row[column]),
      q,
    ).toEqual(found),
  )
}

describePage('the filter finds what the page shows', (fixture) => {
  test('it finds each value of the row and of the panel of an instance', async () => {
    const { hub, other } = fixture()
    hub.register({ ...MAIL, version: '2.0.0', address: 'a:1' })
    const { instance } = other.register({
      ...MAIL,
      address: 'b:2',
      zone: 'eu-west',
      weight: 7.5,
      timeoutMs: 1_234,
      functions: { 'deliver/2': { retry: { limit: 9, afterMs: 777 } } },
      metadata: { team: { lead: 'Ada' } },
    })
    const { id } = hub.levers.pull({
      kind: 'out-of-service',
      instance: instance.id,
      reason: 'loses letters',
      forMs: 600_000,
    })
    const driver = await fixture().open({
      hash: `#/services/SendMail?instance=${encodeURIComponent(instance.id)}`,
    })
    await waitFor(async () => expect(await driver.panel('Instance')).toContain('loses letters'))
    const values = await driver.page
      .getByRole('region', { name: 'Instance', exact: true })
      .locator('dd, pre')
      .allInnerTexts()
    const cells = (await driver.rows('Instances')).find((row) => row[3] === 'b:2')!
    expect(values.length).toBeGreaterThan(10)
    for (const value of [...values, ...cells])
      await expectFound(driver, 'Instances', 3, `b:2 ${value.replaceAll('\n', ' ')}`, ['b:2'])
    const own = [
      instance.id,
      id,
      'ada',
      'lever',
      'out-of-service',
      'letters',
      'deliver/2',
      '1,234 ms',
      '7.5',
      'west',
    ]
    for (const q of own) await expectFound(driver, 'Instances', 3, q, ['b:2'])
    await expectFound(driver, 'Instances', 3, 'returned', ['a:1'])
    await driver.go('#/services', 'Services')
    for (const q of own) {
      await expectFound(driver, 'Services', 4, 'mail', ['2.0.0 ×1 1.0.0 ×1'])
      await expectFound(driver, 'Services', 4, q, ['1.0.0 ×1'])
    }
  })

  test('a whole id opens its own instance, and a field of the metadata needs its exact value', async () => {
    const all = Array.from({ length: 30 }, (_, at) =>
      fixture().hub.register({ ...MAIL, address: `a:${at + 1}`, metadata: { shard: at + 1 } }),
    )
    const { id } = all[0]!.instance
    const longer = all.find(({ instance }) => instance.id !== id && instance.id.startsWith(id))!
    // What is wrong comes first, so the page would open this one.
    longer.setState('unready')
    const driver = await fixture().open({
      hash: '#/services/SendMail',
      viewport: { width: 320, height: 700 },
    })
    await expectFound(driver, 'Instances', 3, id, ['a:1'])
    const link = driver.page.getByRole('link', { name: 'Take out of service…' })
    expect(new URLSearchParams((await link.getAttribute('href'))!).get('instance')).toBe(id)
    const look = () =>
      driver.page.evaluate(`((code) => ({
        isShortened: code.firstChild.scrollWidth > code.firstChild.clientWidth,
        addedEnd: getComputedStyle(code, '::after').width !== '0px' && getComputedStyle(code, '::after').content,
        fits: code.scrollWidth <= code.clientWidth + 1,
        hasGap: code.clientWidth > code.firstChild.scrollWidth + 1,
        isFound: (getSelection().collapse(code), find('${id}')) && code.contains(getSelection().anchorNode),
      }))(document.querySelector('code[title="${id}"]'))`)
    const addedEnd = `"${id.slice(-10)}" / ""`
    expect(await look()).toEqual({ isShortened: true, addedEnd, fits: true, hasGap: false, isFound: true })
    await driver.page.setViewportSize({ width: 1_920, height: 1_000 })
    await expect
      .poll(look)
      .toEqual({ isShortened: false, addedEnd: false, fits: true, hasGap: false, isFound: true })
    await expectFound(driver, 'Instances', 3, 'shard=1', ['a:1'])
    await expectFound(driver, 'Instances', 3, 'shard=17', ['a:17'])
  })

  test('"ready" finds neither "unready", nor "already", nor "not ready"', async () => {
    const { hub } = fixture()
    const reasons = { Taken: 'port already in use', Waiting: 'database not ready' }
    for (const [name, reason] of Object.entries(reasons))
      hub.register({ ...MAIL, name }).setState('unready', { reason })
    hub.register({ ...MAIL, name: 'Waiting', state: 'starting' })
    hub.register({ ...MAIL, name: 'Gone' }).unregister()
    hub.register(MAIL)
    const driver = await fixture().open()
    await expectFound(driver, 'Services', 0, '', ['Gone', 'Taken', 'Waiting', 'SendMail'])
    await expectFound(driver, 'Services', 0, 'ready', ['SendMail'])
    await expectFound(driver, 'Services', 0, 'unready', ['Taken', 'Waiting'])
    await expectFound(driver, 'Services', 0, 'not ready', ['Waiting'])
    await expectFound(driver, 'Services', 0, 'none ready', ['Gone', 'Taken', 'Waiting'])
    await expectFound(driver, 'Services', 0, 'all ready', ['SendMail'])
  })

  test('it finds each cell of a node', async () => {
    const driver = await fixture().open({ hash: '#/nodes' })
    await expectFound(driver, 'Nodes', 0, '', ['hub', 'other'])
    for (const cell of (await driver.rows('Nodes'))[0]!)
      await expectFound(driver, 'Nodes', 0, `hub ${cell}`, ['hub'])
    await expectFound(driver, 'Nodes', 0, 'id-other', ['other'])
    await expectFound(driver, 'Nodes', 0, 'this node', ['hub'])
  })

  test('a line of the last hour names its instance, and opens it', async () => {
    const [first, second] = ['a:1', 'a:2'].map((address) => fixture().hub.register({ ...MAIL, address }))
    const driver = await fixture().open({ hash: '#/services/SendMail' })
    await waitFor(async () => expect(await driver.panel('Instance')).toContain('a:1'))
    second!.setState('unready')
    const newest = '.scrolls li:first-child'
    await waitFor(async () =>
      expect(await driver.text(newest)).toMatch(/to unready.*\(instance …id-hub\/…\/\d+ at a:2\)$/),
    )
    await driver.page.locator(`${newest} a`).click()
    await waitFor(async () => expect(await driver.panel('Instance')).toContain(second!.instance.id))
    first!.unregister()
    const end = first!.instance.id.split('/').at(-1)!
    await waitFor(async () =>
      expect(await driver.text(newest)).toContain(`unregistered (instance …id-hub/…/${end})`),
    )
    expect(await driver.text('.scrolls li:focus-within')).toContain('to unready')
  })

  test('an event names its instance, and the filter finds it by its id and its address', async () => {
    const [, second] = ['a:1', 'a:2'].map((address) => fixture().hub.register({ ...MAIL, address }))
    const driver = await fixture().open({ hash: '#/events' })
    await waitFor(async () => expect(await driver.text('#events')).toContain('at a:1'))
    second!.setState('unready')
    for (const q of [second!.instance.id, 'mail a:2']) {
      await driver.page.getByLabel('Filter').fill(q)
      await waitFor(async () =>
        expect((await driver.text('#events li > span')).split('\n')).toEqual([
          expect.stringMatching(/^service_changed.* at a:2\)$/),
          expect.stringMatching(/^service_up.* at a:2\)$/),
        ]),
      )
    }
  })
})
