import axe from 'axe-core'
import { expect, test } from 'vitest'
import { describePage, HOSTILE } from './page-fixture.ts'
import { waitFor } from '../../wait-for.ts'

describePage('the page is safe and accessible', (fixture) => {
  test('C44: hostile names are shown as text in tables, events and explanations', async () => {
    const { other } = fixture()
    const driver = await fixture().open()
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
    const reason = '<b onclick=alert(4)>'
    for (const name of HOSTILE) other.register({ name, version: '1.0.0', reason })
    await waitFor(async () => expect((await driver.names()).sort()).toEqual([...HOSTILE].sort()))
    await waitFor(async () =>
      expect(await driver.events()).toEqual(
        HOSTILE.map((n) => `service_up ${n} 1.0.0 on other, ready`).reverse(),
      ),
    )
    for (const name of HOSTILE) {
      await driver.page.getByLabel('Service', { exact: true }).fill(name)
      await driver.page.keyboard.press('Enter')
      await waitFor(async () =>
        expect(await driver.page.locator('#explanations .text').allTextContents()).toEqual([
          `${name} 1.0.0 on other is returned, in turn with the others`,
        ]),
      )
    }
    const made = 'document.querySelectorAll("img, main script, main a").length'
    expect(await driver.page.evaluate<number>(made)).toBe(0)
    expect(await driver.page.evaluate<boolean>('({}).onerror === undefined')).toBe(true)
    expect(driver.problems).toEqual([])
  })

  test('the content security policy blocks injected scripts', async () => {
    const driver = await fixture().open()
    await driver.page.evaluate(
      `document.body.insertAdjacentHTML('beforeend', '<img src=x onerror="document.title = 1">')`,
    )
    await waitFor(() => expect(driver.problems.join()).toContain('Content Security Policy'))
    expect(await driver.page.title()).not.toBe('1')
  })

  test('the page fits the width of a phone', async () => {
    const { other } = fixture()
    for (const name of HOSTILE) {
      other.register({ name, version: `1.0.0-${'x'.repeat(100)}`, address: `http://${'h'.repeat(200)}:80` })
    }
    const driver = await fixture().open({ viewport: { width: 390, height: 844 } })
    await waitFor(async () => expect(await driver.names()).toHaveLength(HOSTILE.length))
    other.register({ name: 'n'.repeat(256), version: '1.0.0' })
    await driver.page.getByLabel('Service', { exact: true }).fill('w'.repeat(256))
    await driver.page.keyboard.press('Enter')
    await waitFor(async () => {
      expect(await driver.page.locator('#explanations li').count()).toBe(1)
      expect(await driver.page.locator('#event-list li').count()).toBe(1)
    })
    expect(await driver.horizontalOverflow()).toBe(0)
    const label = `getComputedStyle(document.querySelector('#services-body td'), '::before').content`
    expect(await driver.page.evaluate<string>(label)).toContain('Version')
    await driver.page.setViewportSize({ width: 1280, height: 800 })
    expect(await driver.horizontalOverflow()).toBe(0)
  })

  test('asks for a token when reads need one, and keeps it only for this tab', async () => {
    const { other } = fixture()
    await fixture().server.close()
    await fixture().serve({ readToken: 'right' })
    other.register({ name: 'Mail', version: '1.0.0' })
    const driver = await fixture().open()
    const field = driver.page.getByLabel('Read token')
    await waitFor(async () => expect(await field.isVisible()).toBe(true))
    expect(await field.getAttribute('type')).toBe('password')
    expect(await driver.names()).toEqual([])
    expect(await driver.page.locator('.counts dd').allTextContents()).toEqual(Array(6).fill('–'))
    await field.fill('wrong')
    await field.press('Enter')
    await waitFor(async () =>
      expect(await driver.page.locator('#token-error').textContent()).toBe('The server rejected this token.'),
    )
    await field.fill('right')
    await field.press('Enter')
    await waitFor(async () => expect(await driver.names()).toEqual(['Mail']))
    expect(await field.isVisible()).toBe(false)
    await driver.page.reload()
    await waitFor(async () => expect(await driver.names()).toEqual(['Mail']))
    const kept = 'JSON.stringify([localStorage.length, sessionStorage.length, document.cookie])'
    expect(await driver.page.evaluate<string>(kept)).toBe('[0,1,""]')
  })

  test.each(['light', 'dark'] as const)(
    'meets WCAG 2.2 AA in %s mode, wide and narrow',
    async (colorScheme) => {
      const { hub, other } = fixture()
      const states = ['ready', 'starting', 'unready', 'draining'] as const
      for (const state of states)
        other.register({ name: `Mail ${state}`, version: '1.0.0', state, reason: 'so' })
      const driver = await fixture().open({ colorScheme })
      await waitFor(async () => expect(await driver.names()).toHaveLength(4))
      await fixture().crashOther()
      await waitFor(async () => expect((await driver.nodes())[1]?.[1]).toBe('down refused'))
      for (const state of states) hub.register({ name: `Mail ${state}`, version: '1.0.0', state })
      hub.freeze()
      await waitFor(async () => expect(await driver.page.locator('#degraded').isVisible()).toBe(true))
      await driver.page.getByLabel('Service', { exact: true }).fill('Mail ready')
      await driver.page.keyboard.press('Enter')
      await driver.page.evaluate(axe.source)
      for (const width of [1280, 390]) {
        await driver.page.setViewportSize({ width, height: 844 })
        const found = await driver.page.evaluate<axe.AxeResults>('axe.run()')
        expect(
          found.violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`)),
        ).toEqual([])
      }
    },
  )
})
