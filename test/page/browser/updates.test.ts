import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { expect, onTestFinished, test } from 'vitest'
import { httpHandler } from '../../../src/http/index.ts'
import { freePort } from '../../support/free-port.ts'
import { describePage } from './page-fixture.ts'
import { waitFor } from '../../support/wait-for.ts'

describePage('the page shows the current data', (fixture) => {
  test('follows changes, shows what is wrong first, and reads all instances only once', async () => {
    const { other } = fixture()
    const mail = other.register({ name: 'Mail', version: '1.2.0', zone: 'eu' })
    const driver = await fixture().open()
    await waitFor(async () => {
      expect(await driver.rows('Services')).toEqual([
        ['Mail', 'all ready', '1 / 1', '1 ready', '1.2.0 ×1', 'eu'],
      ])
      expect(await driver.status()).toBe('Live')
    })
    const requests: string[] = []
    driver.page.on('request', (request) => requests.push(request.url()))
    other.register({ name: 'Bills', version: '2.0.0' })
    const newer = other.register({ name: 'Mail', version: '1.10.0', zone: 'us' })
    await waitFor(async () => expect(await driver.names()).toEqual(['Bills', 'Mail']))
    mail.setState('unready', { reason: 'update' })
    await waitFor(async () =>
      expect((await driver.rows('Services'))[0]).toEqual([
        'Mail',
        '1 not ready',
        '1 / 2',
        '1 ready 1 unready',
        '1.10.0 ×1 1.2.0 ×1',
        '2 zones',
      ]),
    )
    expect(await driver.text('.counts dd')).toBe('0 of 2\n1 of 2\n2 of 3\n2 of 2')
    newer.unregister()
    await waitFor(async () =>
      expect((await driver.rows('Services'))[0]?.[1]).toMatch(/^none ready for [\d.]+ s$/),
    )
    await driver.click('link', 'Events')
    await waitFor(async () =>
      expect((await driver.text('#events li > span')).split('\n').slice(0, 2)).toEqual([
        'service_down Mail 1.10.0 on other, unregistered (instance …-other/…/4)',
        'service_changed Mail 1.2.0 on other: state ready → unready, reason none → update (instance …-other/…/2)',
      ]),
    )
    await fixture().crashOther()
    await driver.click('link', /^Nodes/)
    await waitFor(async () =>
      expect((await driver.rows('Nodes')).map((row) => row.slice(0, 2))).toEqual([
        ['other', 'dead: refused'],
        ['hub', 'up'],
      ]),
    )
    // A service that has lost all its instances must not just disappear.
    await driver.click('link', /^Services/)
    await waitFor(async () =>
      expect((await driver.rows('Services')).map(([name, , ready]) => [name, ready])).toEqual([
        ['Bills', '0 / 0'],
        ['Mail', '0 / 0'],
      ]),
    )
    expect(requests.filter((url) => url.endsWith('/v1/services'))).toEqual([])
    expect(driver.problems).toEqual([])
  })

  test('marks stale instances, and says when the node is frozen', async () => {
    const { hub, other } = fixture()
    const mail = other.register({ name: 'Mail', version: '1.2.0' })
    await hub.waitFor('Mail')
    const driver = await fixture().open({ hash: '#/services/Mail' })
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
    mail.setState('unready')
    await waitFor(() =>
      expect(hub.lookup('Mail', undefined, { stale: 'keep-last' })).toMatchObject({ stale: true }),
    )
    await waitFor(async () => expect((await driver.rows('Instances'))[0]?.[2]).toBe('unready stale manual'))
    await waitFor(async () => expect(await driver.text('#banners')).toBe(''))
    hub.freeze()
    await waitFor(async () => expect(await driver.text('#banners')).toContain('This node is frozen'))
    hub.unfreeze()
    mail.setState('ready')
    await waitFor(async () => {
      expect((await driver.rows('Instances'))[0]?.[2]).toBe('ready manual')
      expect(await driver.text('#banners')).toBe('')
    })
  })

  test('says why it cannot read, and is not live until a read succeeds', async () => {
    const driver = await fixture().open()
    await driver.page.route('**/v1/services', (route) =>
      route.fulfill({ status: 503, contentType: 'application/problem+json', body: '{"detail": "not now"}' }),
    )
    await driver.page.reload()
    await waitFor(async () => expect(await driver.text('#banners')).toContain('not now'))
    await waitFor(async () => expect(await driver.status()).toBe('Loading'))
    await driver.page.unroute('**/v1/services')
    await waitFor(async () =>
      expect(await driver.text('.empty')).toBe('No node that is up has registered a service.'),
    )
    await waitFor(async () =>
      expect([await driver.status(), await driver.text('#banners')]).toEqual(['Live', '']),
    )
  })

  test('closes its stream while it is hidden, and catches up when it is visible again', async () => {
    const { hub, other } = fixture()
    const driver = await fixture().open()
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
    const hide = (hidden: boolean) =>
      driver.page
        .evaluate(`Object.defineProperty(document, 'hidden', { value: ${hidden}, configurable: true })
        document.dispatchEvent(new Event('visibilitychange'))`)
    await Promise.all([
      driver.page.waitForEvent('requestfailed', (request) => request.url().includes('/v1/events')),
      hide(true),
    ])
    other.register({ name: 'Mail', version: '1.0.0' })
    await hub.waitFor('Mail')
    await waitFor(async () => expect(await driver.status()).toBe('Paused'))
    await hide(false)
    await waitFor(async () => expect(await driver.names()).toEqual(['Mail']))
  })

  test('says that it is offline, and shows the changes after a restart of the server', async () => {
    const { hub, other } = fixture()
    // This port must stay free while no server listens.
    const port = await freePort()
    await fixture().restart({ port })
    const old = other.register({ name: 'Mail', version: '1.0.0' })
    const driver = await fixture().open()
    const versions = async () => (await driver.rows('Services')).map((row) => row[4])
    await waitFor(async () => expect(await versions()).toEqual(['1.0.0 ×1']))
    await fixture().server.close()
    await waitFor(async () => expect(await driver.status()).toMatch(/^Offline since \d\d:\d\d:\d\d$/))
    await waitFor(async () =>
      expect(await driver.text('#banners')).toContain(
        'does not answer: the connection failed. What you see may be out of date',
      ),
    )
    expect(await versions()).toEqual(['1.0.0 ×1'])
    old.unregister()
    other.register({ name: 'Mail', version: '2.0.0' })
    await hub.waitFor('Mail', '2.0.0')
    await fixture().serve({ port })
    await waitFor(async () =>
      expect([await driver.status(), await versions()]).toEqual(['Live', ['2.0.0 ×1']]),
    )
  })

  test.each(['/the/path', '/the/path/'])('works at the path %s of an Express app', async (path) => {
    fixture().other.register({ name: 'Mail', version: '1.0.0' })
    const handler = httpHandler(fixture().hub, { allowAnyone: true })
    const server = createServer(express().use('/the/path', handler) as RequestListener)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => {
      handler.close()
      server.close()
      server.closeAllConnections()
    })
    const driver = await fixture().open({
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
    })
    await waitFor(async () => expect(await driver.names()).toEqual(['Mail']))
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
  })
})
