import { expect, test } from 'vitest'
import type { Examination } from '../../../src/registry/operations/doctor/types.ts'
import { waitFor } from '../../support/wait-for.ts'
import type { PageDriver } from './page-driver.ts'
import { describePage } from './page-fixture.ts'

const MAIL = { name: 'Mail', version: '1.0.0' }

const addresses = async (driver: PageDriver): Promise<(string | undefined)[]> =>
  (await driver.rows('Instances')).map((row) => row[3])

describePage('what the user has open stays with its subject', (fixture) => {
  test.each(['#/services/Mail', '#/nodes/id-hub'])(
    'the panel of an instance stays with it in %s',
    async (hash) => {
      const [first, second] = ['a:1', 'a:2'].map((address) => fixture().hub.register({ ...MAIL, address }))
      const driver = await fixture().open({ hash })
      const button = driver.page.getByRole('link', { name: 'Take out of service…' })
      const expectFirst = async (): Promise<void> => {
        expect(await driver.panel('Instance')).toContain('a:1')
        expect(await driver.text('[role=row][aria-current]')).toContain('a:1')
        expect(await button.getAttribute('href')).toContain(encodeURIComponent(first!.instance.id))
      }
      await waitFor(expectFirst)
      second!.setState('unready')
      await waitFor(async () => expect(await addresses(driver)).toEqual(['a:2', 'a:1']))
      await expectFirst()
      await driver.click('button', 'State')
      await waitFor(async () => expect(await addresses(driver)).toEqual(['a:1', 'a:2']))
      await driver.click('button', 'State')
      await waitFor(async () => expect(await addresses(driver)).toEqual(['a:2', 'a:1']))
      await expectFirst()
      first!.unregister()
      await waitFor(async () => expect(await driver.panel('Instance')).toContain('is gone'))
      expect(await button.count()).toBe(0)
      expect(driver.problems).toEqual([])
    },
  )

  test('a button in a row keeps the focus when the row moves', async () => {
    const handles = [1, 2, 3, 4].map((port) => fixture().hub.register({ ...MAIL, address: `a:${port}` }))
    const driver = await fixture().open({ hash: '#/services/Mail' })
    await driver.page.getByRole('row', { name: 'a:4' }).getByRole('button').focus()
    for (const [state, place] of [
      ['unready', 0],
      ['ready', 3],
    ] as const) {
      handles[3]!.setState(state)
      await waitFor(async () => expect((await addresses(driver))[place]).toBe('a:4'))
      expect(await driver.focused()).toBe('Copy the address')
      expect(await driver.text('[role=row]:focus-within')).toContain('a:4')
    }
  })

  test('a finding stays open, and keeps the focus, when the findings move', async () => {
    const examination = await fixture().hub.examine()
    const driver = await fixture().open()
    let services = ['A', 'B', 'C', 'D']
    await driver.page.route('**/v1/cluster', (route) => {
      const findings = services.map((service) => ({
        code: 'no-ready-instance',
        severity: 'critical',
        summary: service,
        evidence: [],
        cause: '',
        advice: '',
        nodes: [],
        service,
      })) satisfies Examination['findings']
      return route.fulfill({ json: { ...examination, findings } })
    })
    await driver.go('#/cluster', 'Cluster')
    const summary = (name: string) =>
      driver.page.locator('.finding summary', { hasText: new RegExp(`${name}$`) })
    await summary('A').click()
    await summary('D').click()
    for (const next of [
      ['D', 'A', 'B', 'C'],
      ['A', 'B', 'C', 'D'],
      ['B', 'D'],
    ]) {
      services = next
      // Unlike a real click, this does not move the focus.
      await driver.page.getByRole('button', { name: 'Run the doctor' }).dispatchEvent('click')
      await waitFor(async () => expect(await driver.text('.finding summary bdi')).toBe(next.join('\n')))
      expect(await driver.text('.finding[open] summary bdi')).toBe('D')
      expect(await driver.focused()).toBe('critical D')
    }
  })

  test('the answer of Explain for a large service is marked as old after a change, in each row', async () => {
    const { hub } = fixture()
    const [first] = Array.from({ length: 101 }, (_, at) => hub.register({ ...MAIL, address: `a:${at + 1}` }))
    const driver = await fixture().open({ hash: '#/services/Mail' })
    const top = async (): Promise<(string | undefined)[][]> =>
      (await driver.rows('Instances')).slice(0, 2).map((row) => [row[2], row[5]])
    await driver.click('button', 'Explain')
    await waitFor(async () =>
      expect(await driver.text('#explain-summary')).toContain('can return 101 of 101'),
    )
    hub.register({ ...MAIL, name: 'Other' })
    await hub.waitFor('Other')
    expect(await driver.panel('What a lookup returns')).not.toContain('is old')
    hub.levers.pull({ kind: 'out-of-service', instance: first!.instance.id, reason: 'so', forMs: 600_000 })
    await waitFor(async () =>
      expect(await top()).toEqual([
        ['unready lever out-of-service', 'old: returned'],
        ['ready', 'old: returned'],
      ]),
    )
    expect(await driver.panel('What a lookup returns')).toMatch(/could return 101 of 101.*This answer is old/)
    await driver.click('button', 'Explain')
    await waitFor(async () =>
      expect(await driver.text('#explain-summary')).toContain('can return 100 of 101'),
    )
    expect((await top()).map(([, verdict]) => verdict)).toEqual(['out-of-service', 'returned'])
    expect(await driver.panel('What a lookup returns')).not.toContain('is old')
    hub.freeze()
    await waitFor(async () => expect(await driver.panel('What a lookup returns')).toContain('is old'))
  })
})
