import { expect, test } from 'vitest'
import type { Examination } from '../../../src/registry/operations/doctor/types.ts'
import { waitFor } from '../../support/wait-for.ts'
import { describePage } from './page-fixture.ts'

describePage('the page helps in an incident', (fixture) => {
  test('the doctor runs on a button, and its picture leads to what the nodes believe of each other', async () => {
    const { other } = fixture()
    const mail = other.register({ name: 'Mail', version: '1.0.0' })
    const driver = await fixture().open()
    // On a busy machine, the doctor rightly finds that the nodes were blocked.
    await driver.page.route('**/v1/cluster', async (route) => {
      const examination = (await (await route.fetch()).json()) as Examination
      const findings = examination.findings.filter(({ code }) => code !== 'node-blocked')
      await route.fulfill({ json: { ...examination, findings } })
    })
    await driver.click('link', 'Cluster')
    await waitFor(async () =>
      expect(await driver.panel('Findings')).toContain('The doctor found nothing wrong'),
    )
    expect(await driver.page.locator('.graph').getAttribute('aria-label')).toBe('2 nodes with 1 connection')
    mail.setState('unready')
    await waitFor(() => expect(fixture().hub.lookup('Mail').ok).toBe(false))
    await waitFor(
      async () => {
        await driver.click('button', 'Run the doctor')
        expect(await driver.panel('Findings')).toMatch(
          /critical .*Mail.* Evidence .+ Likely cause .+ What to do .+ no-ready-instance/,
        )
      },
      { interval: 500 },
    )
    await driver.page.locator('.graph a', { hasText: 'other' }).locator('circle').click()
    await waitFor(async () =>
      expect(await driver.rows('Who believes what')).toEqual([
        ['hub', expect.stringMatching(/^up silent/), expect.stringMatching(/^up silent/), 'direct'],
      ]),
    )
    expect(await driver.names('Instances')).toEqual(['Mail'])
    await driver.page.getByText('Options', { exact: true }).click()
    expect(await driver.panel('What it says of itself')).toContain('downPeriodMs 30000')
    await waitFor(async () => expect(await driver.panel('Node')).toMatch(/Probes \d+ sent/))
    await fixture().crashOther()
    await waitFor(
      async () => {
        await driver.click('button', 'Run the doctor')
        expect((await driver.rows('Who believes what'))[0]?.slice(1, 3)).toEqual([
          'no answer',
          expect.stringMatching(/^dead: refused/),
        ])
      },
      { interval: 500 },
    )
    await driver.click('link', 'Cluster')
    await waitFor(async () =>
      expect(await driver.text('.graph .bad title')).toBe('other, dead, doubted by 1 node, did not answer'),
    )
    expect(driver.problems).toEqual([])
  })

  test('the history of an avoided instance ends with its goodbye, which is no fault', async () => {
    const { hub, other } = fixture()
    other.register({ name: 'Mail', version: '1.0.0' })
    await hub.waitFor('Mail')
    const driver = await fixture().open({ hash: '#/services/Mail' })
    await waitFor(() => {
      hub.acquire('Mail').report('error')
      expect(hub.history('Mail').at(-1)?.kind).toBe('outlier')
    })
    await other.close()
    const newest = driver.page.getByLabel('Changes, newest first').locator('li').first()
    await waitFor(async () => expect(await newest.innerText()).toContain('Mail 1.0.0 on other is gone'))
    expect(await newest.locator('time').getAttribute('class')).toBe('dot neutral')
  })

  test('the page shows who calls what', async () => {
    const { other } = fixture()
    other.register({ name: '<b>Mail', version: '1.0.0' })
    for (const outcome of ['ok', 'error', 'ok', 'ok'] as const) other.acquire('<b>Mail').report(outcome)
    await waitFor(() => expect(fixture().hub.lookup('<b>Mail').ok).toBe(true))
    const driver = await fixture().open()
    await driver.click('link', 'Cluster')
    await waitFor(async () =>
      expect(await driver.rows('Calls')).toEqual([['other', '<b>Mail', '1.0.0', '4', '25 %', '0 %']]),
    )
    expect(driver.problems).toEqual([])
  })

  test('a lever needs the admin token and a yes, and so does its release', async () => {
    const { hub, other } = fixture()
    await fixture().restart({ adminToken: 'right' })
    other.register({ name: 'Mail', version: '1.0.0' })
    const driver = await fixture().open({ hash: '#/services/Mail' })
    await driver.click('link', 'Take out of service…')
    await waitFor(async () => expect(await driver.panel('In force')).toContain('No lever is in force'))
    await driver.enter('Admin token', 'wrong')
    await driver.enter('Reason, for the audit log', 'it loses mail')
    await driver.click('button', 'Pull the lever')
    await waitFor(async () => expect(await driver.text('.fields [role=alert]')).toContain('token is wrong'))
    await driver.enter('Admin token', 'right')
    await driver.click('button', 'Review…')
    await waitFor(async () =>
      expect(await driver.text('dialog')).toContain(
        'It takes out 1 ready instance. Mail will have no ready instance.',
      ),
    )
    // A second Enter cancels.
    await driver.page.keyboard.press('Enter')
    await waitFor(async () => expect(await driver.text('dialog')).toBe(''))
    expect(hub.levers.list()).toEqual([])
    await driver.click('button', 'Review…')
    await driver.click('button', 'Pull the lever')
    await waitFor(async () =>
      expect(await driver.panel('In force')).toMatch(
        /Mail 1.0.0 on other, id \S+ it loses mail Pulled by hub .* Ends in 15 min/,
      ),
    )
    await waitFor(() => expect(other.lookup('Mail').ok).toBe(false))
    expect(
      await driver.page.evaluate('JSON.stringify([localStorage, sessionStorage, location.href])'),
    ).not.toContain('right')
    await driver.go('#/services/Mail', 'Mail')
    await waitFor(async () => expect((await driver.rows('Instances'))[0]?.[2]).toMatch(/^unready/))
    await driver.click('link', 'A lever is in force')
    await driver.click('button', 'Release…')
    expect(hub.levers.list()).toHaveLength(1)
    await driver.click('button', 'Release the lever')
    await waitFor(async () => expect(await driver.panel('In force')).toContain('No lever is in force'))
    await driver.click('link', /^Services/)
    await waitFor(async () => expect((await driver.rows('Services'))[0]?.[1]).toBe('all ready'))
  })

  test('the server accepts the form of every kind of lever, and the question shows why it refuses one', async () => {
    const { hub } = fixture()
    await fixture().restart({ adminToken: 'right' })
    const driver = await fixture().open({ hash: '#/levers' })
    await driver.enter('Admin token', 'right')
    const pull = async (kind: string, address = 'a:1'): Promise<void> => {
      const values = `service=Mail&version=1.0.0&address=${address}&percent=10&maxShare=30&windowMs=60`
      await driver.go(`#/levers?reason=${kind}&${values}`, 'Levers')
      await waitFor(async () => expect(await driver.page.getByLabel('Reason').inputValue()).toBe(kind))
      await driver.page.getByLabel('Lever', { exact: true }).selectOption(kind)
      await driver.click('button', 'Review…')
      await driver.click('button', 'Pull the lever')
    }
    const expected = [
      { kind: 'out-of-service', service: 'Mail', version: '1.0.0' },
      { kind: 'shift', service: 'Mail', version: '1.0.0', percent: 10 },
      { kind: 'ignore-probe', service: 'Mail' },
      { kind: 'limit-removal', maxShare: 0.3, windowMs: 60_000 },
      { kind: 'add-instance', address: 'a:1' },
      { kind: 'freeze', reason: 'freeze' },
    ]
    for (const { kind } of expected) {
      await pull(kind)
      await waitFor(async () => expect(await driver.text('dialog')).toBe(''))
    }
    expect(hub.levers.list()).toMatchObject(expected)
    await pull('add-instance', 'a:0')
    await waitFor(async () => expect(await driver.text('dialog [role=alert]')).toContain('a:0'))
    // The token is right, so the page keeps it.
    await driver.page.keyboard.press('Escape')
    hub.reload({ administrators: [] })
    await pull('freeze')
    await waitFor(async () => expect(await driver.text('dialog [role=alert]')).toContain('no administrator'))
  })
})
