import { expect, test } from 'vitest'
import { waitFor } from '../../support/wait-for.ts'
import type { PageDriver } from './page-driver.ts'
import { describePage } from './page-fixture.ts'

const MAIL = { name: 'Mail', version: '1.0.0' }
const ADD = 'kind=add-instance&version=1.0.0&address=a:1'
const LIMIT = 'kind=limit-removal&service=Mail'

describePage('the form of a lever', (fixture) => {
  async function openForm(): Promise<PageDriver> {
    await fixture().restart({ adminToken: 'right' })
    const driver = await fixture().open({ hash: '#/levers' })
    await driver.enter('Admin token', 'right')
    return driver
  }

  /** The query is also the reason, which shows when the form has the new values. */
  async function review(driver: PageDriver, query: string): Promise<void> {
    await driver.page.keyboard.press('Escape')
    await driver.go(`#/levers?reason=${encodeURIComponent(query)}&${query}`, 'Levers')
    const reason = new URLSearchParams(query).get('reason') ?? query
    await waitFor(async () => expect(await driver.page.getByLabel('Reason').inputValue()).toBe(reason))
    await driver.click('button', 'Review…')
  }

  test('refuses wrong values before the review, with its own labels and units', async () => {
    const driver = await openForm()
    for (const [query, field, error] of [
      ['service=', 'Service', 'Fill in “Service”, “Node” or “Instance id”.'],
      ['service=+&zone=eu', 'Service', 'Fill in “Service”, “Node” or “Instance id”.'],
      ['node=hub&version=1.0.0', 'Service', 'Fill in “Service” too'],
      ['kind=shift&percent=5&service=Mail', 'Version', 'Fill in either “Version” or “Zone”.'],
      ['kind=shift&percent=5&service=Mail&version=1.0.0&zone=eu', 'Version', 'either “Version” or “Zone”'],
      ['kind=shift&percent=200&zone=eu', 'Percent', '“Percent” must be a number from 0 to 100, not “200”.'],
      ['kind=shift&percent=0,5&zone=eu', 'Percent', 'not “0,5”'],
      [
        `${LIMIT}&maxShare=150&windowMs=60`,
        'Largest',
        '“Largest share, in percent” must be a number from 0 to 100',
      ],
      [
        `${LIMIT}&maxShare=25&windowMs=0.5`,
        'Window',
        '“Window, in seconds” must be a number from 1 to 86,400, not “0.5”',
      ],
      ['kind=ignore-probe&service=+', 'Service', 'Fill in “Service”.'],
      [
        'kind=ignore-probe&service=Mail&probe=rediness',
        'Probe',
        '“Probe” must be startup, liveness, readiness or',
      ],
      ['service=Mail&reason=+', 'Reason', 'Fill in “Reason”.'],
      ['service=Mail&minutes=9999', 'Ends after', '“Ends after”'],
      ['service=Mail&scope=all', 'Where', '“Where”'],
      ['kind=other', 'Lever', '“Lever”'],
    ] as const) {
      await review(driver, query)
      await waitFor(async () => expect(await driver.text('.lever [role=alert]'), query).toContain(error))
      expect(await driver.focused()).toContain(field)
      expect(await driver.text('dialog')).toBe('')
    }
    await driver.page.getByLabel('Lever', { exact: true }).selectOption('freeze')
    await waitFor(async () => expect(await driver.text('.lever [role=alert]')).toBe(''))
    expect(driver.problems).toEqual([])
  })

  test('shows the refusal of the node with the label of the field', async () => {
    const driver = await openForm()
    for (const [query, error] of [
      ['instance=7', '“Instance id” is "7": must be the id of an instance'],
      ['service=Mail&version=1.0', '“Version” is "1.0": must be a semantic version (major.minor.patch)'],
      [
        `${ADD}&service=Mail&address=a`,
        '“Address” is "a": must be a URL, or host:port with a port from 1 to 65535',
      ],
    ] as const) {
      await review(driver, query)
      await driver.click('button', 'Pull the lever')
      await waitFor(async () => expect(await driver.text('dialog [role=alert]')).toBe(error))
    }
  })

  test('warns of a service, a zone or a probe that nobody has', async () => {
    const { hub } = fixture()
    hub.register({ ...MAIL, zone: 'eu' }, { health: { capabilities: { db: () => true } } })
    hub.register({ ...MAIL, name: 'Lost' }).unregister()
    const driver = await openForm()
    await waitFor(async () => expect(await driver.text('nav')).toContain('Services 1'))
    for (const [query, warning] of [
      [`${ADD}&service=Mial`, /^No node has a service named Mial/],
      [`${ADD}&service=Mail&zone=ue`, /^No node and no other instance is in the zone ue/],
      [`${ADD}&service=Mail&zone=eu`, /^$/],
      [`${ADD}&service=Lost`, /^$/],
      ['kind=ignore-probe&service=Mial', /^The lever matches no instance/],
      ['kind=ignore-probe&service=Mail&probe=capabilities.bd', /^No matching instance has the capability bd/],
      ['kind=ignore-probe&service=Mail&probe=capabilities.db', /^$/],
      ['kind=ignore-probe&service=Mail&probe=readiness', /^$/],
    ] as const) {
      await review(driver, `${query}&scope=node`)
      await driver.page.getByRole('dialog').waitFor()
      expect(await driver.text('dialog .banner.warn'), query).toMatch(warning)
    }
  })

  test('an instance with a mistyped name keeps its warning, and leaves no finding after the release', async () => {
    fixture().hub.register(MAIL)
    const driver = await openForm()
    await review(driver, `${ADD}&service=Mial`)
    await driver.click('button', 'Pull the lever')
    await waitFor(() => expect(fixture().other.lookup('Mial').ok).toBe(true))
    await waitFor(async () =>
      expect(await driver.panel('In force')).toContain('No node has a service named Mial'),
    )
    await driver.click('button', 'Release…')
    await driver.click('button', 'Release the lever')
    await waitFor(() => expect(fixture().other.lookup('Mial').ok).toBe(false))
    await driver.go('#/cluster', 'Cluster')
    await waitFor(async () =>
      expect(await driver.panel('Findings')).toContain('The doctor found nothing wrong'),
    )
    await driver.go('#/services', 'Services')
    expect(await driver.names()).toEqual(['Mail'])
  })
})
