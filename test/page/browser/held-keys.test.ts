import { expect, test } from 'vitest'
import { waitFor } from '../../support/wait-for.ts'
import { describePage, HOSTILE } from './page-fixture.ts'
import { PHONE } from './simulated-cluster.ts'

describePage('the page shows held keys', (fixture) => {
  test('it counts the keys of each instance, follows new holds, and names the holder of a key', async () => {
    const { hub, other } = fixture()
    other.register({ name: 'Docs', version: '1.0.0' })
    const keys = ['123', ...HOSTILE.map((key) => key.slice(0, 64))]
    const holds = await Promise.all(keys.map((key) => other.hold('Docs', key)))
    await waitFor(() => expect(hub.tracker.count('$hold')).toBe(keys.length))
    hub.register({ name: 'Docs', version: '1.0.0' })
    const driver = await fixture().open({ hash: '#/services/Docs', viewport: PHONE })
    const counts = async () => (await driver.rows('Instances')).map((row) => row.slice(0, 2))
    await waitFor(async () =>
      expect(await counts()).toEqual([
        ['hub', '0'],
        ['other', String(keys.length)],
      ]),
    )
    for (const key of keys.toReversed()) {
      await driver.enter('Key', key)
      await driver.click('button', 'Explain')
      await waitFor(async () =>
        expect(await driver.text('#holders')).toContain(`other has held ${key} since 20`),
      )
      expect(await driver.horizontalOverflow()).toBe(0)
    }

    holds[0].release()
    await waitFor(async () => expect(await driver.text('#holders')).toBe('Nobody holds 123.'), {
      timeout: 15_000,
    })
    expect((await counts())[1]).toEqual(['other', String(keys.length - 1)])
    for (const hold of holds) hold.release()
    expect(driver.problems).toEqual([])
  })
})
