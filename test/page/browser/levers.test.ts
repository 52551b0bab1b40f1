import { expect, test } from 'vitest'
import { waitFor } from '../../support/wait-for.ts'
import type { PageDriver } from './page-driver.ts'
import { describePage } from './page-fixture.ts'
import { HOUR_MS, offerMail, startCluster } from './simulated-cluster.ts'

const TERMS = { reason: 'it loses mail', forMs: HOUR_MS }
const IDLE = 'The lever matches no instance now'

describePage('the page says what a lever does', (fixture) => {
  async function openForm(url: string, query: string): Promise<PageDriver> {
    const driver = await fixture().open({ url, hash: `#/levers?${query}` })
    await driver.enter('Admin token', 'right')
    return driver
  }

  test.each(['service=Mial&version=1.2.0', 'service=Mail&version=1.20.0', 'zone=nowhere'])(
    'a shift with %s gets a warning, before and after the pull',
    async (target) => {
      const { nodes, url } = await startCluster()
      offerMail(nodes[0])
      const driver = await openForm(url, `kind=shift&percent=5&reason=canary&${target}`)
      await driver.click('button', 'Review…')
      expect(await driver.text('dialog .banner.warn')).toContain(IDLE)
      await driver.click('button', 'Pull the lever')
      await waitFor(async () => expect(await driver.panel('In force')).toContain(IDLE))
      for (const name of ['Mial', 'Mail'])
        nodes[1].registry.register({ name, version: name === 'Mail' ? '1.20.0' : '1.2.0', zone: 'nowhere' })
      await waitFor(async () => expect(await driver.panel('In force')).not.toContain(IDLE))
    },
  )

  test.each([{ version: '1.2.0' }, { zone: 'eu' }])(
    'of two shifts of %j, the older one is marked',
    async (target) => {
      const { hub } = fixture()
      hub.register({ name: 'Mail', version: '1.2.0', zone: 'eu' })
      const shift = (percent: number): string =>
        hub.levers.pull({ kind: 'shift', service: 'Mail', percent, ...target, ...TERMS }).id
      shift(5)
      const driver = await fixture().open({ hash: '#/levers' })
      await waitFor(async () => expect(await driver.panel('In force')).toContain('to 5 %'))
      const newer = shift(50)
      const marked = (): Promise<string> => driver.text('.levers li:has-text("A newer shift") strong')
      await waitFor(async () => expect(await marked()).toMatch(/^[^\n]*to 5 %$/))
      hub.levers.release(newer)
      await waitFor(async () => expect(await marked()).toBe(''))
    },
  )

  test('a lever on an instance has no effect after a restart of its process', async () => {
    const { nodes, url } = await startCluster()
    const [a, b] = nodes
    const id = offerMail(b)
    const driver = await openForm(url, `reason=so&service=Mail&instance=${encodeURIComponent(id)}`)
    await driver.click('button', 'Review…')
    await waitFor(async () => expect(await driver.text('dialog')).toContain('restarts, it gets calls again'))
    await driver.click('button', 'Pull the lever')
    await waitFor(async () => expect(await driver.panel('In force')).toContain('Mail 1.2.0 on b'))
    expect(await driver.panel('In force')).not.toContain(IDLE)
    await b.restart()
    offerMail(b)
    await waitFor(() => expect(a.registry.lookup('Mail').ok).toBe(true))
    await waitFor(async () => expect(await driver.panel('In force')).toMatch(/no effect.*has restarted/))
    await driver.go('#/services/Mail', 'Mail')
    expect(await driver.text('.banner.warn')).toMatch(/^A lever has no effect.*has restarted/)
  })

  test.each([true, false])(
    'after a restart of its own node, every view tells of the levers that others still obey (same id: %s)',
    async (sameIdentity) => {
      const { nodes, url, stopServer, serve } = await startCluster()
      const [a, b] = nodes
      const driver = await openForm(url, 'reason=so&service=Mail')
      await driver.click('button', 'Review…')
      await driver.click('button', 'Pull the lever')
      await waitFor(async () => expect(await driver.panel('In force')).toContain('4 of 4 nodes obey'))
      expect(await driver.text('main')).not.toContain('restarts')
      await driver.go('#/services', 'Services')
      await driver.page.route('**/v1/cluster*', (route) => route.abort())
      const author = a.id
      await stopServer()
      await a.close()
      await a.restart({ sameIdentity })
      for (const { registry } of nodes) registry.reload({ administrators: [...new Set([author, a.id])] })
      await serve()
      await waitFor(async () => expect(await driver.text('main')).toContain('may still obey the levers'))
      await driver.page.unrouteAll()
      await waitFor(async () => expect(await driver.text('main')).toContain('Other nodes still obey 1 lever'))
      expect(await driver.text('nav')).toContain('Levers 1')
      await driver.click('link', 'Show the levers')
      const reports = (): Promise<string> => driver.panel('Other nodes still obey')
      await waitFor(async () =>
        expect(await reports()).toMatch(/service Mail.*obey it: [bcd], [bcd], [bcd]\./),
      )
      expect(await driver.panel('In force')).toContain('No lever is in force on this node.')
      await driver.click('button', 'Release…')
      await driver.click('button', 'Release the lever')
      await waitFor(async () => expect(await reports()).toContain('No node reports a lever'))
      expect(b.registry.levers.list()).toEqual([])
      await waitFor(async () => expect(await driver.text('.banner')).toBe(''))
    },
  )

  test('after a restart of its own node, no banner tells of a lever that was released before', async () => {
    const { nodes, url, stopServer, serve } = await startCluster()
    const [a] = nodes
    const { id } = a.registry.levers.pull({ kind: 'out-of-service', service: 'Mail', ...TERMS })
    const driver = await fixture().open({ url, hash: '#/levers' })
    await waitFor(async () => expect(await driver.panel('In force')).toContain('service Mail'))
    a.registry.levers.release(id)
    await waitFor(async () => expect(await driver.panel('In force')).toContain('No lever is in force'))
    await driver.page.route('**/v1/cluster*', (route) => route.abort())
    await driver.go('#/nodes', 'Nodes')
    await stopServer()
    await a.close()
    await a.restart({ sameIdentity: false })
    await serve()
    await waitFor(async () => expect(await driver.page.locator(`main a[href*="${a.id}"]`).count()).toBe(1))
    expect(await driver.text('main')).not.toContain('may still obey')
  })

  test('a lever stays in force when another administrator stops and starts again', async () => {
    const { nodes, url } = await startCluster()
    const [, b] = nodes
    for (const { registry } of nodes) registry.reload({ administrators: [b.id] })
    b.registry.levers.pull({ kind: 'out-of-service', service: 'Mail', ...TERMS })
    const driver = await fixture().open({ url, hash: '#/levers' })
    const expectNote = (text: string): Promise<void> =>
      waitFor(async () => expect(await driver.panel('In force')).toContain(text))
    await expectNote('4 of 4 nodes obey')
    await b.close()
    await expectNote('Its administrator does not answer.')
    await b.restart({ sameIdentity: true })
    await expectNote('Its administrator no longer has it')
    expect(await driver.text('main')).not.toContain('ended')
  })

  test('live events have the kind, the target and the author of a lever', async () => {
    const { hub, other } = fixture()
    for (const registry of [hub, other]) registry.reload({ administrators: ['id-hub', 'id-other'] })
    const instance = hub.register({ name: 'Mail', version: '1.0.0', address: 'a:1' }).instance.id
    const driver = await fixture().open({ hash: '#/events' })
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
    const { id } = other.levers.pull({ kind: 'out-of-service', instance, ...TERMS })
    await waitFor(() => expect(hub.levers.list()).toHaveLength(1))
    hub.levers.release(id)
    await driver.page.getByLabel('Filter').fill(id)
    const lever = `Take out of service: Mail 1.0.0 on hub at a:1 lever ${id}, pulled by other for the cluster`
    await waitFor(async () =>
      expect((await driver.text('#events li > span')).split('\n')).toEqual([
        `lever_ended ${lever}, released by hub`,
        `lever_pulled ${lever}: it loses mail`,
      ]),
    )
  })

  test('a pull empties the form, and the focus stays in the panel that the user worked in', async () => {
    const { nodes, url } = await startCluster()
    const { levers } = nodes[0].registry
    const driver = await openForm(url, 'kind=shift&service=Mail&version=1.2.0&percent=5&minutes=60')
    const expectFocus = (text: string): Promise<void> =>
      waitFor(async () => expect(await driver.focused()).toBe(text))
    await expectFocus('Pull a lever')
    await driver.enter('Reason, for the audit log', 'canary')
    await driver.click('button', 'Pull the lever')
    await waitFor(async () => expect(await driver.panel('In force')).toContain('canary'))
    await waitFor(() => expect(driver.page.url()).toMatch(/#\/levers$/))
    const values = `[...document.querySelectorAll('.lever input')].map(({ value }) => value).join('')`
    expect(await driver.page.evaluate(values)).toBe('')
    await driver.click('button', 'Release…')
    await driver.click('button', 'Cancel')
    await expectFocus('Release…')
    await driver.click('button', 'Release…')
    await driver.click('button', 'Release the lever')
    await expectFocus('In force')

    const { id } = levers.pull({ kind: 'freeze', ...TERMS })
    await driver.page.getByRole('button', { name: 'Release…' }).focus()
    levers.release(id)
    await expectFocus('In force')
    expect(driver.problems).toEqual([])
  })
})
