import { expect, test } from 'vitest'
import { waitFor } from '../../support/wait-for.ts'
import { describePage } from './page-fixture.ts'

describePage('the page can be used', (fixture) => {
  test('filters and sort order are in the address, so a colleague sees the same rows', async () => {
    const { hub, other } = fixture()
    for (const name of ['Mail', 'Mailbox', 'Bills']) other.register({ name, version: '1.2.0', zone: 'eu' })
    hub.register({ name: 'Mail', version: '2.0.0', zone: 'us', state: 'unready' })
    const driver = await fixture().open()
    const expectNames = (...names: string[]) =>
      waitFor(async () => expect(await driver.names()).toEqual(names))
    await expectNames('Mail', 'Bills', 'Mailbox')
    for (const [label, value] of [
      ['State', 'unready'],
      ['Version', '2.0.0'],
      ['Zone', 'us'],
      ['Node', 'hub'],
    ] as const) {
      await driver.page.getByLabel(label, { exact: true }).selectOption(value)
      await expectNames('Mail')
      expect(await driver.text('.filters p')).toBe('1 service, 1 instance found')
      await driver.click('button', 'Clear')
    }
    await driver.page.keyboard.type('mail OTHER')
    await driver.click('button', 'Service')
    await driver.click('button', 'Service')
    other.register({ name: 'Mailing', version: '2.0.0' })
    await expectNames('Mailing', 'Mailbox', 'Mail')
    const colleague = await fixture().open({ url: driver.page.url() })
    await waitFor(async () => expect(await colleague.names()).toEqual(['Mailing', 'Mailbox', 'Mail']))
    await driver.click('link', 'Mailbox')
    await waitFor(async () => expect(await driver.page.title()).toBe('Mailbox · rollcall'))
    await driver.page.goBack()
    await expectNames('Mailing', 'Mailbox', 'Mail')
    await driver.page.getByLabel('Filter').fill('nothing')
    await waitFor(async () => expect(await driver.text('.empty')).toContain('No service matches the filter'))
  })

  test('the address follows the filter after a pause in typing, and at once when the focus leaves', async () => {
    const { page } = await fixture().open()
    await page.getByLabel('Filter').focus()
    /** Types within one task, so no timer runs in between. Returns the address. */
    const type = (text: string, andThen = ''): Promise<string> =>
      page.evaluate(`{
        const filter = document.querySelector('#filter')
        filter.value = '${text}'
        filter.dispatchEvent(new Event('input'))
        ${andThen}
        location.hash
      }`)
    expect(await type('mail')).not.toContain('q=')
    await waitFor(() => expect(page.url()).toContain('q=mail'))
    expect(await type('bills', 'filter.blur()')).toContain('q=bills')
    expect(await type('lost', "location.hash = '#/nodes'; dispatchEvent(new Event('focusout'))")).toBe(
      '#/nodes',
    )
  })

  test('the view of a service explains lookups, and shows its last hour and each instance', async () => {
    const { other } = fixture()
    const functions = { 'send/2': { timeoutMs: 250, retry: { limit: 2, afterMs: 10 } } }
    const first = other.register({ name: 'Mail', version: '1.2.0' })
    const second = other.register({ name: 'Mail', version: '1.3.0', functions, metadata: { team: 'post' } })
    other.register({ name: 'Mail', version: '2.0.0' })
    const driver = await fixture().open({ hash: '#/services/Mail?sort=version' })
    const expectVerdicts = (...verdicts: (string | undefined)[]) =>
      waitFor(async () => expect((await driver.rows('Instances')).map((row) => row[5])).toEqual(verdicts))
    await expectVerdicts('older', 'older', 'returned')
    await driver.enter('Requirement', '~> 1.2')
    await expectVerdicts('older', 'returned', 'version')
    expect(await driver.panel('What a lookup returns')).toMatch(
      /can return 1 of 3 instances.*but 1.3.0 is newer/,
    )
    await driver.page.getByRole('row', { name: '1.3.0' }).getByRole('link').click()
    await waitFor(async () =>
      expect(await driver.panel('Instance')).toMatch(
        /send\/2 timeout 250 ms, retry 2 × after 10 ms.*"team": "post"/,
      ),
    )
    second.setState('unready', { reason: 'disk full' })
    await expectVerdicts('returned', 'state', 'version')
    await waitFor(async () =>
      expect(await driver.text('.scrolls li:first-child')).toMatch(/1\.3\.0.*unready.*disk full/),
    )
    second.unregister()
    await waitFor(async () => expect(await driver.panel('Instance')).toContain('The chosen instance is gone'))
    first.unregister()
    await driver.enter('Requirement', '~> ?')
    await waitFor(async () => expect(await driver.text('#explain-summary')).toContain('"~> ?"'))
    await driver.go('#/services/Nothing', 'Nothing')
    await waitFor(async () =>
      expect(await driver.text('#explain-summary')).toBe('No instance of this service is known.'),
    )
    expect(await driver.panel('Instances')).toContain('No node that is up has an instance')
    await driver.go('#/services/..', '..')
    await waitFor(async () =>
      expect(await driver.text('#explain-summary')).toBe('a browser cannot request a service named ..'),
    )
  })

  test('a late response does not replace the response to a newer request', async () => {
    fixture().other.register({ name: 'Mail', version: '1.0.0' })
    const driver = await fixture().open({ hash: '#/services/Mail' })
    let release = (): void => undefined
    const released = new Promise<void>((resolve) => (release = resolve))
    const SLOW = /explain\/Mail\?version=1\.0\.0/
    await driver.page.route(SLOW, (route) => released.then(() => route.continue()))
    await Promise.all([driver.page.waitForRequest(SLOW), driver.enter('Requirement', '1.0.0')])
    await driver.enter('Requirement', '2.0.0')
    await waitFor(async () => expect(await driver.text('#explain-summary')).toContain('0 of 1'))
    const late = driver.page.waitForEvent('requestfinished', (request) => SLOW.test(request.url()))
    release()
    await late
    await driver.page.evaluate('new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))')
    expect(await driver.text('#explain-summary')).toContain('0 of 1')
  })

  test('the keyboard reaches every row of a long table, of which only those in sight are drawn', async () => {
    const { hub } = fixture()
    const handles = Array.from({ length: 2_000 }, (_, at) =>
      hub.register({ name: `s${at}`, version: '1.0.0' }),
    )
    const driver = await fixture().open()
    const press = async (keys: string, focused: string): Promise<void> => {
      for (const key of keys.split(' ')) await driver.page.keyboard.press(key)
      await waitFor(async () => expect(await driver.focused()).toBe(focused))
    }
    await waitFor(async () => expect(await driver.names()).toContain('s0'))
    await press('Tab', 'Skip to the content')
    await press('Enter Tab', 'Filter')
    await press('Tab Tab Tab Tab Tab Tab Tab Tab', 's0')
    await press('ArrowDown ArrowDown PageDown ArrowUp', 's11')
    await press('End', 's1999')
    expect(
      await driver.page.evaluate<number>('document.activeElement.getBoundingClientRect().bottom'),
    ).toBeLessThan(800)
    await waitFor(async () => expect(await driver.names()).toContain('s1990'))
    expect(await driver.page.locator('*').count()).toBeLessThan(1_000)
    // The table has one tab stop, and it stays while the user scrolls.
    await driver.page
      .locator('.table')
      .evaluate((table: { scrollTop: number }) => (table.scrollTop = 44 * 1_000))
    await waitFor(async () => expect(await driver.names()).toContain('s1005'))
    await press('Shift+Tab', 'Ready')
    await press('Tab', 's1999')
    await press('Home ArrowDown ArrowDown ArrowDown', 's3')
    // The focus follows a row that moves.
    handles[3]!.setState('unready')
    await waitFor(async () => expect((await driver.names())[0]).toBe('s3'))
    expect(await driver.focused()).toBe('s3')
    await press('/ s 7 7 7', 'Filter')
    await waitFor(async () => expect(await driver.names()).toEqual(['s777']))
    await press('Escape Shift+Tab 2', 'Nodes')
    await press('Tab Tab Tab Tab Tab Tab Tab Tab', 'hub')
    // The link has the same text as the title, and keeps the focus until the browser fires `hashchange`.
    await driver.page.keyboard.press('Enter')
    await waitFor(async () => expect(await driver.text('h1:focus')).toBe('hub'))
  })

  test.each([700, 800, 813])(
    'rows fill a long table in a window of %i px, however far it is scrolled',
    async (height) => {
      for (let at = 0; at < 50; at++) fixture().hub.register({ name: `s${at}`, version: '1.0.0' })
      const { page } = await fixture().open({ viewport: { width: 1280, height } })
      await page.getByRole('cell').first().waitFor()
      for (const scrollTop of [0, 43, 500, 10_000, 0]) {
        const gaps = `{
        const table = document.querySelector('.table')
        table.scrollTop = ${scrollTop}
        const rows = [...table.querySelectorAll('[role=rowgroup] > *')].map((row) => row.getBoundingClientRect())
        const hasRowAt = (y) => rows.some(({ top, bottom }) => top <= y && y <= bottom)
        const edges = [table.firstElementChild, table].map((each) => each.getBoundingClientRect().bottom)
        edges.filter((y) => !hasRowAt(y - 1) && !hasRowAt(y + 0.5))
      }`
        await waitFor(async () => expect(await page.evaluate(gaps)).toEqual([]))
      }
    },
  )

  test('the next row gets the focus when the row that has it disappears', async () => {
    const { hub } = fixture()
    const [, second] = ['A', 'B', 'C'].map((name) => hub.register({ name, version: '1.0.0' }))
    const driver = await fixture().open({ hash: `#/nodes/${encodeURIComponent(hub.tracker.id)}` })
    await driver.page.getByRole('link', { name: 'B', exact: true }).focus()
    second!.unregister()
    await waitFor(async () => expect(await driver.focused()).toBe('C'))
  })

  test.each([true, false])('copies an address and the link (secure context: %s)', async (isSecure) => {
    fixture().other.register({ name: 'Mail', version: '1.0.0', address: 'http://10.0.0.1:80' })
    const driver = await fixture().open({
      hash: '#/services/Mail',
      permissions: ['clipboard-read', 'clipboard-write'],
    })
    await driver.page.evaluate(`Object.defineProperty(window, 'isSecureContext', { value: ${isSecure} }), 0`)
    const expectCopied = (text: string) =>
      waitFor(async () => expect(await driver.page.evaluate('navigator.clipboard.readText()')).toBe(text))
    await driver.click('button', 'Copy the address')
    await expectCopied('http://10.0.0.1:80')
    await driver.page.getByLabel('Filter').fill('10.0')
    await driver.click('button', 'Copy the link to this view')
    await expectCopied(`${fixture().server.url.replace(/\/$/, '')}/#/services/Mail?q=10.0`)
  })
})
