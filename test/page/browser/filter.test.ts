import { expect, test } from 'vitest'
import { waitFor } from '../../support/wait-for.ts'
import type { PageDriver } from './page-driver.ts'
import { describePage } from './page-fixture.ts'
import { HOUR_MS, offerMail, PHONE, startCluster } from './simulated-cluster.ts'

const MAIL = { name: 'Mail', version: '1.0.0' }
const TAKE_OUT = 'Take out of service…'

/** The id of the instance that the button would take out, for each such button. */
const targets = (driver: PageDriver): Promise<string[]> =>
  driver.page.evaluate(
    `[...document.querySelectorAll('a.button')].filter((a) => a.textContent === '${TAKE_OUT}')
      .map((a) => new URLSearchParams(a.hash).get('instance'))`,
  )

const expectTargets = (driver: PageDriver, ...ids: string[]): Promise<void> =>
  waitFor(async () => expect(await targets(driver)).toEqual(ids))

describePage('the page acts on what its filter shows', (fixture) => {
  test('with the filter "suspected", the button takes out the instance that hangs', async () => {
    const { nodes, url } = await startCluster()
    const [a, b, c] = nodes
    const [, frozen] = [b, c].map(offerMail)
    const driver = await fixture().open({ url })
    await waitFor(async () => expect(await driver.text('.counts dd')).toContain('2 of 2'))
    c.stall(HOUR_MS)
    await driver.page.getByLabel('State', { exact: true }).selectOption('suspected')
    await driver.click('link', 'Mail')
    await driver.click('link', TAKE_OUT)
    await driver.enter('Admin token', 'right')
    await driver.enter('Reason, for the audit log', 'it hangs')
    await driver.click('button', 'Pull the lever')
    await waitFor(() => expect(a.registry.levers.list()).toMatchObject([{ instance: frozen }]))
    expect(driver.problems).toEqual([])
  })

  test('the panel begins with the first row, under every filter and order, and in the view of a node', async () => {
    const { hub, other } = fixture()
    const broken = hub.register({ ...MAIL, state: 'unready', zone: 'us' }).instance.id
    const newer = other.register({ ...MAIL, version: '2.0.0', zone: 'eu', address: 'b:2' }).instance.id
    const search = other.register({ ...MAIL, name: 'Search' }).instance.id
    const driver = await fixture().open({ hash: '#/services/Mail' })
    for (const query of ['state=ready', 'version=2.0.0', 'zone=eu', 'node=other', 'q=b:2']) {
      await driver.go('#/services/Mail', 'Mail')
      await expectTargets(driver, broken)
      await driver.go(`#/services/Mail?${query}`, 'Mail')
      await expectTargets(driver, newer)
      expect(await driver.text('[role=row][aria-current]')).toContain('2.0.0')
    }
    await driver.page.getByLabel('Filter').fill('nothing')
    await expectTargets(driver)
    expect(await driver.panel('Instance')).toBe('')
    await driver.go('#/nodes/id-other?q=search', 'other')
    await expectTargets(driver, search)
    await driver.go('#/services/Mail?sort=-version', 'Mail')
    await expectTargets(driver, newer)
  })

  test('a choice lasts while the filter shows it, and no instance takes its place by itself', async () => {
    const { hub, other } = fixture()
    const first = hub.register(MAIL)
    const second = other.register(MAIL)
    const driver = await fixture().open({ hash: '#/services/Mail' })
    await driver.click('link', 'other')
    await expectTargets(driver, second.instance.id)
    await driver.page.getByLabel('State', { exact: true }).selectOption('ready')
    await waitFor(async () => expect(await driver.text('.filters p')).toBe('2 of 2 instances'))
    expect(await targets(driver)).toEqual([second.instance.id])
    second.setState('unready')
    await waitFor(async () => expect(await driver.panel('Instance')).toContain('does not match the filter'))
    expect(await targets(driver)).toEqual([])
    await driver.click('button', 'Clear')
    await expectTargets(driver, second.instance.id)
    await driver.page.getByLabel('Node', { exact: true }).selectOption('hub')
    await expectTargets(driver, first.instance.id)
  })

  test('a link to an instance far down in the table opens with its row in sight', async () => {
    const ids = Array.from(
      { length: 100 },
      (_, at) => fixture().hub.register({ ...MAIL, address: `a:${at + 1}` }).instance.id,
    )
    const driver = await fixture().open({ hash: `#/services/Mail?instance=${encodeURIComponent(ids[70]!)}` })
    await waitFor(async () => expect(await driver.text('[role=row][aria-current]')).toContain('a:71'))
  })

  test('opening a service keeps the words of the search', async () => {
    const { hub, other } = fixture()
    hub.register({ ...MAIL, address: '10.0.0.1:25' })
    const wanted = other.register({ ...MAIL, address: '10.0.0.2:25' }).instance.id
    const driver = await fixture().open()
    await driver.page.getByLabel('Filter').pressSequentially('mail 10.0.0.2')
    await driver.click('link', 'Mail')
    await expectTargets(driver, wanted)
    expect(await driver.names('Instances')).toEqual(['other'])
    expect(await driver.page.getByLabel('Filter').inputValue()).toBe('mail 10.0.0.2')
  })

  test('deleting a letter also finds rows that came meanwhile, and the links follow each key', async () => {
    const { hub } = fixture()
    for (const name of ['Mail', 'Mailbox', 'Search']) hub.register({ ...MAIL, name })
    const driver = await fixture().open()
    const filter = driver.page.getByLabel('Filter')
    await filter.pressSequentially('mailb')
    await waitFor(async () => expect(await driver.names()).toEqual(['Mailbox']))
    hub.register({ ...MAIL, name: 'Mailing' })
    await waitFor(async () => expect(await driver.text('.counts dd')).toContain('4 of 4'))
    await filter.press('Backspace')
    await waitFor(async () => expect(await driver.names()).toEqual(['Mail', 'Mailbox', 'Mailing']))
    await filter.press('Backspace')
    await driver.click('link', 'Mail')
    await waitFor(() => expect(driver.page.url()).toMatch(/#\/services\/Mail\?q=mai$/))
  })

  test('on a phone, instances of one node differ by their address, or else by their id', async () => {
    const addresses = ['http://192.168.100.200:18080', 'http://192.168.100.200:18081', undefined, undefined]
    for (const address of addresses) fixture().hub.register({ ...MAIL, address })
    const driver = await fixture().open({ hash: '#/services/Mail', viewport: PHONE })
    await waitFor(async () => expect(await driver.names('Instances')).toHaveLength(4))
    const seen = await driver.page.locator('[role=rowgroup] > *').allInnerTexts()
    expect(new Set(seen).size).toBe(4)
    expect(seen[1]).toContain(addresses[1])
    const cut = await driver.page.evaluate<string[]>(
      `[...document.querySelectorAll('[role=rowgroup] > *, [role=cell], [role=cell] :is(code, code span)')]
        .filter((e) => e.scrollWidth > e.clientWidth || e.scrollHeight > e.clientHeight).map((e) => e.textContent)`,
    )
    expect(cut).toEqual([])
  })
})
