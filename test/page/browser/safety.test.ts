import axe from 'axe-core'
import { expect, test } from 'vitest'
import { createPubSub } from '../../../src/pubsub/index.ts'
import { reportLoss } from '../../registry/operations/journal/report-loss.ts'
import { describePage, HOSTILE } from './page-fixture.ts'
import { waitFor } from '../../support/wait-for.ts'

describePage('the page is safe and accessible', (fixture) => {
  test('no view shows the password of an address', async () => {
    const { hub, other } = fixture()
    const addressOf = (port: number): string => `postgres://app:hunter2@10.0.0.7:${port}`
    const handle = other.register({ name: 'Database', version: '1.0.0', address: addressOf(1) })
    await waitFor(() => expect(hub.lookup('Database').ok).toBe(true))
    const driver = await fixture().open({ hash: '#/services/Database' })
    const expectMasked = async (port: number): Promise<void> => {
      await waitFor(async () => expect(await driver.text('main')).toContain(`app:***@10.0.0.7:${port}`))
      expect(await driver.page.content()).not.toContain('hunter2')
    }
    await expectMasked(1)
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
    handle.update({ address: addressOf(2) })
    await expectMasked(2)
    await driver.go('#/events', 'Events')
    await expectMasked(2)
    const spec = {
      service: 'Database',
      version: '1.0.0',
      address: addressOf(3),
      reason: 'a test',
      forMs: 600_000,
    }
    hub.levers.pull({ kind: 'add-instance', ...spec })
    await driver.go('#/levers', 'Levers')
    await expectMasked(3)
  })

  test('hostile names are shown as text in every view', async () => {
    const { hub, other } = fixture()
    const driver = await fixture().open()
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
    const reason = '<b onclick=alert(4)>'
    for (const name of HOSTILE)
      other.register({
        name,
        version: '1.0.0',
        state: 'unready',
        reason,
        zone: reason,
        address: 'javascript://a:1',
        metadata: { [name]: reason },
      })
    hub.levers.pull({ kind: 'ignore-probe', service: HOSTILE[0]!, reason, forMs: 600_000 })
    await waitFor(async () => expect((await driver.names()).sort()).toEqual([...HOSTILE].sort()))
    const expectOnlyText = async (selector: string, text: string): Promise<void> => {
      await waitFor(async () => expect(await driver.text(selector)).toContain(text))
      expect(await driver.page.locator('img, b, body script, a:not([href^="#/"])').count()).toBe(0)
    }
    const links = await driver.page.evaluate<[string, string][]>(
      `[...document.querySelectorAll('[role=cell] a')].map((a) => [a.hash, a.textContent])`,
    )
    for (const [hash, name] of links) {
      await driver.go(hash, name)
      await expectOnlyText('#explanations', `${name} 1.0.0 on other is unready`)
    }
    await driver.go('#/events', 'Events')
    await expectOnlyText('#events', HOSTILE[0]!)
    await driver.go('#/cluster', 'Cluster')
    await expectOnlyText('.finding', HOSTILE[0]!)
    await driver.go('#/levers', 'Levers')
    await expectOnlyText('.levers', reason)
    expect(await driver.page.evaluate<boolean>('({}).onerror === undefined')).toBe(true)
    expect(driver.problems).toEqual([])
  })

  test('the content security policy blocks injected HTML', async () => {
    const driver = await fixture().open()
    await expect(
      driver.page.evaluate(
        `document.body.insertAdjacentHTML('beforeend', '<img src=x onerror="document.title = 1">')`,
      ),
    ).rejects.toThrow('TrustedHTML')
  })

  test('asks for a token when reads need one, and keeps it only for this tab', async () => {
    await fixture().restart({ readToken: 'right' })
    fixture().other.register({ name: 'Mail', version: '1.0.0' })
    const driver = await fixture().open()
    const field = driver.page.getByLabel('Read token')
    expect(await field.getAttribute('type')).toBe('password')
    expect(await driver.names()).toEqual([])
    await driver.enter('Read token', 'wrong')
    await waitFor(async () =>
      expect(await driver.text('[role=alert]')).toBe('The server rejected this token.'),
    )
    await driver.enter('Read token', 'right')
    await waitFor(async () => expect(await driver.names()).toEqual(['Mail']))
    expect(await field.isVisible()).toBe(false)
    await driver.page.reload()
    await waitFor(async () => expect(await driver.names()).toEqual(['Mail']))
    const kept = 'JSON.stringify([localStorage.length, sessionStorage.length, document.cookie])'
    expect(await driver.page.evaluate<string>(kept)).toBe('[0,1,""]')
  })

  test.each([
    [{ colorScheme: 'light' }, 'rgb(26, 32, 40)'],
    [{ colorScheme: 'dark' }, 'rgb(230, 234, 239)'],
    [{ colorScheme: 'light', contrast: 'more' }, 'rgb(0, 0, 0)'],
    [{ colorScheme: 'dark', contrast: 'more' }, 'rgb(255, 255, 255)'],
  ] as const)('with %j the text is %s', async (options, colour) => {
    const { page } = await fixture().open(options)
    expect(await page.evaluate<string>('getComputedStyle(document.body).color')).toBe(colour)
  })

  test('a bar keeps its colour when the system forces its own', async () => {
    fixture().other.register({ name: 'Mail', version: '1.0.0' })
    const colours = []
    for (const forcedColors of ['none', 'active'] as const) {
      const { page } = await fixture().open({ forcedColors })
      await page.locator('.bar i').first().waitFor()
      colours.push(
        await page.evaluate<string>(`getComputedStyle(document.querySelector('.bar i')).backgroundColor`),
      )
    }
    expect(colours[1]).toBe(colours[0])
  })

  test.each([
    ['light, wide', { colorScheme: 'light' }],
    ['dark, 390 px', { colorScheme: 'dark', viewport: { width: 390, height: 844 } }],
    ['high contrast', { contrast: 'more' }],
  ] as const)('every view fits the window and meets WCAG 2.2 AA: %s', async (_, options) => {
    const { hub, other } = fixture()
    await fixture().restart({ adminToken: 'admin' })
    const long = 'w'.repeat(256)
    other.register({
      name: long,
      version: `1.0.0-${'x'.repeat(100)}`,
      state: 'unready',
      address: `http://${'h'.repeat(200)}:80`,
      metadata: { long },
    })
    const driver = await fixture().open(options)
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
    for (const state of ['ready', 'starting', 'unready', 'draining'] as const) {
      other.register({ name: 'Mail', version: '1.0.0', state, reason: 'so' })
    }
    hub.levers.pull({ kind: 'ignore-probe', service: long, reason: 'a test', forMs: 600_000 })
    for (const registry of [hub, other]) await createPubSub(registry, { name: 'chat' }).whenReady()
    reportLoss(other, { name: long.slice(0, 64), side: 'receiver' })
    await driver.page.evaluate(axe.source)
    const check = async (shown: string): Promise<void> => {
      await driver.page.locator(shown).first().waitFor()
      const { violations } = await driver.page.evaluate<axe.AxeResults>(
        `axe.run({ resultTypes: ['violations'], rules: { 'target-size': { enabled: true } } })`,
      )
      expect(violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`))).toEqual([])
      expect(await driver.horizontalOverflow(), shown).toBe(0)
    }
    await check('[role=cell] .warn')
    for (const [hash, title, shown] of [
      [`#/services/${long}`, long, '.timeline'],
      ['#/nodes', 'Nodes', '.table'],
      [`#/nodes/${encodeURIComponent(other.tracker.id)}`, 'other', '[aria-label="Who believes what"]'],
      ['#/cluster', 'Cluster', '.finding'],
      ['#/events', 'Events', '#events li'],
      ['#/pubsubs', 'Pubsubs', '[aria-label="Losses"]'],
      ['#/pubsubs/chat', 'chat', '[aria-label="Pairs"]'],
    ] as const) {
      await driver.go(hash, title)
      await check(shown)
    }
    await driver.go('#/levers?service=Mail&reason=so', 'Levers')
    await driver.enter('Admin token', 'admin')
    await check('.lever')
    await driver.click('button', 'Review…')
    await check('dialog')
  })
})
