import { expect, test } from 'vitest'
import { waitFor } from '../../support/wait-for.ts'
import type { PageDriver } from './page-driver.ts'
import { describePage } from './page-fixture.ts'
import { HOUR_MS, offerMail, PHONE, startCluster } from './simulated-cluster.ts'

/** The texts of the first tags in cells that are too narrow for them. */
const cutTags = (driver: PageDriver): Promise<string[]> =>
  driver.page.evaluate(
    `[...document.querySelectorAll('[role=cell] .tag:first-child')]
      .filter((tag) => tag.scrollWidth > tag.clientWidth).map((tag) => tag.textContent)`,
  )

/** Holds back the requests that pull a lever, until the returned function is called. */
async function holdPulls(driver: PageDriver, outcome: 'continue' | 'abort'): Promise<() => void> {
  let proceed!: () => void
  const held = new Promise<void>((resolve) => (proceed = resolve))
  await driver.page.route('**/v1/levers', async (route) => {
    const isPull = route.request().method() === 'POST'
    if (isPull) await held
    await route[isPull ? outcome : 'continue']()
  })
  return proceed
}

describePage('the page tells the truth about faults', (fixture) => {
  async function review(url: string, query: string): Promise<PageDriver> {
    const driver = await fixture().open({ url, hash: `#/levers?reason=so&${query}` })
    await driver.enter('Admin token', 'right')
    await driver.click('button', 'Review…')
    return driver
  }

  test('it names the nodes that ignore a lever, or do not answer, before and after the pull', async () => {
    const { nodes, url } = await startCluster()
    const [a, , c, d] = nodes
    c.registry.reload({ administrators: [] })
    d.stall(HOUR_MS)
    const report = `2 of 4 nodes obey the lever. These ignore it, because their option administrators lacks ${a.id}: c. These did not say whether they do: d.`
    const driver = await review(url, 'service=Mail')
    await waitFor(async () => expect(await driver.text('dialog .banner.bad')).toContain(report))
    await driver.click('button', 'Pull the lever')
    await waitFor(async () => expect(await driver.panel('In force')).toContain(report))
    expect(await driver.text('main')).not.toContain('whole cluster')
    c.registry.reload({ administrators: [a.id] })
    d.crash()
    await waitFor(async () =>
      expect(await driver.panel('In force')).toContain('3 of 3 nodes obey the lever.'),
    )
    expect(driver.problems).toEqual([])
  })

  test('it does not count who obeys a lever whose administrator has died', async () => {
    const { nodes, url } = await startCluster()
    const [, b] = nodes
    for (const { registry } of nodes) registry.reload({ administrators: [b.id] })
    b.registry.levers.pull({ kind: 'out-of-service', service: 'Mail', reason: 'so', forMs: HOUR_MS })
    const driver = await fixture().open({ url, hash: '#/levers' })
    await waitFor(async () => expect(await driver.panel('In force')).toContain('4 of 4 nodes obey'))
    b.crash()
    await waitFor(async () =>
      expect(await driver.panel('In force')).toContain('administrator does not answer'),
    )
    expect(await driver.panel('In force')).not.toContain('nodes obey')
  })

  test('an instance that hangs is not ready: in the tag, the tiles, the filter and the warning', async () => {
    const { nodes, url } = await startCluster()
    const [, b, c] = nodes
    const working = offerMail(b)
    offerMail(c)
    c.registry.register({ name: 'Search', version: '1.0.0' })
    const driver = await fixture().open({ url, viewport: PHONE })
    await waitFor(async () => expect(await driver.text('.counts dd')).toContain('3 of 3'))
    c.stall(HOUR_MS)
    await waitFor(async () =>
      expect((await driver.rows('Services')).map((row) => row.slice(0, 3))).toEqual([
        ['Search', 'none ready', '0 / 1'],
        ['Mail', '1 suspected', '1 / 2'],
      ]),
    )
    expect((await driver.text('.counts dd')).split('\n')).toEqual(['1 of 2', '1 of 2', '1 of 3', '3 of 4'])
    expect(await cutTags(driver)).toEqual([])

    for (const [query, found] of [
      ['', ['c', 'b']],
      ['state=ready', ['b']],
      ['q=ready', ['b']],
      ['state=suspected', ['c']],
    ] as const) {
      await driver.go(`#/services/Mail?${query}`, 'Mail')
      await waitFor(async () => expect(await driver.names('Instances')).toEqual(found))
    }
    expect(await driver.text('[role=cell] .tag')).toMatch(/^suspected/)
    expect(await cutTags(driver)).toEqual([])

    const question = await review(url, `instance=${encodeURIComponent(working)}`)
    await waitFor(async () =>
      expect(await question.text('dialog .banner.bad')).toContain('Mail will have no ready instance.'),
    )
  })

  test('the warning follows the cluster while the question is open', async () => {
    const { nodes, url } = await startCluster()
    const [a, b, c] = nodes
    for (const node of [b, c]) offerMail(node)
    await waitFor(() => expect(a.registry.services()).toHaveLength(2))
    const driver = await review(url, 'node=b')
    await waitFor(async () => expect(await driver.text('dialog')).toContain('It takes out 1 ready instance.'))
    expect(await driver.text('dialog .banner.bad')).toBe('')
    c.crash()
    await waitFor(async () => expect(await driver.text('dialog .banner.bad')).toContain('no ready instance'))
  })

  test('the doctor looks again after a node has died, and its earlier result is marked until then', async () => {
    const { nodes, url } = await startCluster()
    const driver = await fixture().open({ url, hash: '#/cluster' })
    await waitFor(async () => expect(await driver.text('.panel .tag.good')).toBe('healthy'))
    await driver.page.route('**/v1/cluster', (route) => route.abort())
    nodes[3].crash()
    await waitFor(async () => expect(await driver.text('.banner.warn')).toContain('The cluster has changed'))
    expect(await driver.panel('Findings')).not.toContain('healthy')
    await driver.page.unrouteAll()
    await waitFor(async () => expect(await driver.text('.graph .bad title')).toMatch(/^d, dead/))
    expect(await driver.text('.banner.warn')).toBe('')
  })

  test('nothing is healthy or green while the page is offline', async () => {
    const { url, stopServer, serve } = await startCluster()
    const driver = await fixture().open({ url, hash: '#/cluster' })
    const colour = (): Promise<string> =>
      driver.page.evaluate(`getComputedStyle(document.querySelector('.graph circle')).fill`)
    await waitFor(async () => expect(await driver.panel('Findings')).toContain('healthy'))
    const green = await colour()
    await stopServer()
    await waitFor(async () => expect(await driver.status()).toMatch(/^Offline/))
    expect(await driver.panel('Findings')).toContain('out of date')
    expect(await driver.text('main')).not.toContain('healthy')
    expect(await driver.text('.banner.warn')).toContain('While the page is offline')
    expect(await colour()).not.toBe(green)
    await serve()
    await waitFor(async () => expect(await driver.status()).toBe('Live'))
    expect(await colour()).toBe(green)
    expect(await driver.text('main')).not.toContain('offline')
  })

  test('a node that has said goodbye is not drawn, also if another one has missed the goodbye', async () => {
    const { url } = await startCluster(async ([a, b, c, d]) => {
      const { id, net } = d
      net.partition([c], [a, b, d])
      await net.settle(d.close())
      // A shorter break would only delay the goodbye.
      await net.run(120_000)
      net.heal()
      const reason = (): unknown => c.registry.nodes().find((node) => node.id === id)?.reason
      await net.until('c takes d for dead', 120_000, () => reason() === 'refused')
    })
    const driver = await fixture().open({ url, hash: '#/cluster' })
    await waitFor(async () => expect(await driver.text('.graph title')).toBe('a\nb\nc'))
  })

  test('the question and the list name the node, version and address of an instance', async () => {
    const { nodes, url } = await startCluster()
    const id = offerMail(nodes[1])
    const driver = await review(url, `service=Mail&instance=${encodeURIComponent(id)}`)
    const words = 'Take out of service: Mail 1.2.0 on b at b.test:25'
    await waitFor(async () => expect(await driver.text('dialog')).toContain(words))
    await driver.click('button', 'Pull the lever')
    await waitFor(async () => expect(await driver.panel('In force')).toContain(words))
    await driver.click('button', 'Release…')
    expect(await driver.text('dialog')).toContain(words)
    await nodes[1].close()
    await waitFor(async () => expect(await driver.panel('In force')).toContain(`instance ${id} (not found)`))
  })

  test('a request that is sent cannot be cancelled, and its note ends with the lever', async () => {
    const { nodes, url } = await startCluster()
    const { levers } = nodes[0].registry
    const driver = await review(url, 'service=Mail')
    const proceed = await holdPulls(driver, 'continue')
    await driver.click('button', 'Pull the lever')
    await waitFor(async () => expect(await driver.text('dialog button')).toBe('Close\nPull the lever'))
    expect(await driver.text('dialog')).toContain('The request is sent')
    proceed()
    await waitFor(async () => expect(await driver.text('.view-title')).toContain('The lever is pulled.'))
    levers.release(levers.list()[0]!.id)
    await waitFor(async () => expect(await driver.panel('In force')).toContain('No lever is in force'))
    expect(await driver.text('.view-title')).not.toContain('pulled')
  })

  test('a late answer does not empty a form in which the user has typed since', async () => {
    const driver = await review((await startCluster()).url, 'service=Mail')
    const proceed = await holdPulls(driver, 'continue')
    await driver.click('button', 'Pull the lever')
    await driver.click('button', 'Close')
    await driver.page.getByLabel('Service (optional)').fill('Search')
    proceed()
    await waitFor(async () => expect(await driver.text('.view-title')).toContain('The lever is pulled.'))
    expect(await driver.page.getByLabel('Service (optional)').inputValue()).toBe('Search')
  })

  test('a request that fails after its question was closed is reported', async () => {
    const driver = await review((await startCluster()).url, 'service=Mail')
    const proceed = await holdPulls(driver, 'abort')
    await driver.click('button', 'Pull the lever')
    await driver.page.keyboard.press('Escape')
    await waitFor(async () => expect(await driver.text('dialog')).toBe(''))
    proceed()
    await waitFor(async () => expect(await driver.text('.view-title')).toContain('may have taken effect'))
  })
})
