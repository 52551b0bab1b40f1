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
    'it names the levers that a restart of its own node has ended (same id: %s)',
    async (sameIdentity) => {
      const { nodes, url, stopServer, serve } = await startCluster()
      const [a] = nodes
      const driver = await openForm(url, 'reason=so&service=Mail')
      await driver.click('button', 'Review…')
      expect(await driver.text('dialog')).toContain('15 min, or when a closes or restarts')
      await driver.click('button', 'Pull the lever')
      await waitFor(async () => expect(await driver.panel('In force')).toContain('when a closes or restarts'))
      await stopServer()
      await a.close()
      await a.restart({ sameIdentity })
      await serve()
      await waitFor(async () =>
        expect(await driver.text('.abandoned')).toMatch(/closed or restarted.*service Mail. Pulled by a/),
      )
      await waitFor(async () => expect(await driver.panel('In force')).toContain('No lever is in force'))
      await driver.click('button', 'Dismiss')
      await waitFor(async () => expect(await driver.text('.abandoned')).toBe(''))
      expect(await driver.focused()).toBe('Levers')
    },
  )

  test('every view names the levers that ended with another administrator, until their time is over', async () => {
    const { nodes, url } = await startCluster()
    const [a, b] = nodes
    for (const { registry } of nodes) registry.reload({ administrators: [b.id] })
    const { levers } = b.registry
    levers.pull({ kind: 'out-of-service', service: 'Mail', ...TERMS })
    const released = levers.pull({ kind: 'out-of-service', service: 'Search', ...TERMS })
    const driver = await fixture().open({ url })
    await waitFor(async () => expect(await driver.text('nav')).toContain('Levers 2'))
    levers.release(released.id)
    await waitFor(async () => expect(await driver.text('nav')).toContain('Levers 1'))
    await b.restart()
    await waitFor(async () =>
      expect(await driver.text('.abandoned li')).toBe(
        'Take out of service: service Mail. Pulled by b. Reason: it loses mail.',
      ),
    )
    a.jumpWall(HOUR_MS)
    await waitFor(async () => expect(await driver.text('.abandoned')).toBe(''))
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
