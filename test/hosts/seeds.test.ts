import { expect, test } from 'vitest'
import { wait, print } from '../processes/cluster.ts'
import { until } from '../processes/fleet.ts'
import { DIAL_MS, HEALED_MS, type Host } from './host.ts'
import { useHosts } from './hosts.ts'
import { expectSame } from './expectations.ts'
import { describeFaults } from './suite.ts'

const DEAD = 20
/** Longest pause between two dials here. */
const BACKOFF_MS = 1_000
const WATCHED_MS = 3_000

describeFaults('seeds', () => {
  const { hosts, start, attempts } = useHosts({ size: 4 })
  const [a, b, c, d] = hosts as [Host, Host, Host, Host]

  test('twenty dead seeds are dialled slowly, at different times, and cost almost no CPU', async () => {
    // Half of them are hosts that do not exist, and half are closed ports.
    const nowhere = Array.from({ length: DEAD / 2 }, (_, index) => `10.77.0.${101 + index}:7400`)
    const closed = Array.from({ length: DEAD / 2 }, (_, index) => `${d.ip}:${101 + index}`)
    await start(a, { join: [...nowhere, ...closed], mesh: { maxBackoffMs: BACKOFF_MS } })
    const startMs = await a.child.ask('cpuMs')
    for (const where of [...nowhere, ...closed])
      await a.child.waitFor('problem', ({ node }) => node === where)
    // After three dials, the pauses have their full length.
    const early: string[] = []
    await until(
      async () => {
        early.push(...(await attempts()).map(({ to, port }) => `${to}:${port}`))
        return closed.every((where) => early.filter((each) => each === where).length >= 3)
      },
      { what: 'three dials of each closed port' },
    )
    const cpu = await a.child.ask('cpuMs')
    await wait(WATCHED_MS)
    const spent = (await a.child.ask('cpuMs')) - cpu
    print(`CPU of ${DEAD} dead seeds in ${WATCHED_MS} ms`, [spent])
    // The start of the process is the measure, because a slow machine needs more CPU time for both.
    expect(spent).toBeLessThan(startMs)

    const made = await attempts()
    const dials = (where: string): number[] =>
      made.filter(({ to, port }) => `${to}:${port}` === where).map(({ at }) => at)
    for (const where of closed) {
      const times = dials(where)
      // Each pause is between half of `BACKOFF_MS` and all of it.
      expect(times.length, where).toBeGreaterThanOrEqual(WATCHED_MS / BACKOFF_MS - 1)
      expect(times.length, where).toBeLessThanOrEqual((2 * WATCHED_MS) / BACKOFF_MS + 1)
    }
    // All seeds were first dialled at the same time. Random pauses must spread the later dials. A stall of the process can
    // put one round together again, so two are measured.
    const spreads = [0, -1].map((round) => {
      const times = closed.map((where) => dials(where).at(round) ?? 0)
      return Math.max(...times) - Math.min(...times)
    })
    expect(Math.max(...spreads)).toBeGreaterThan(BACKOFF_MS / 10)
    for (const where of nowhere) {
      expect(dials(where.replace(/\d+$/, '0')).length, where).toBeGreaterThanOrEqual(
        WATCHED_MS / (BACKOFF_MS + DIAL_MS) - 1,
      )
    }
    const reported = a.child.events.filter(({ kind }) => kind === 'problem')
    expect(reported.map(({ node }) => node).sort()).toEqual([...nowhere, ...closed].sort())
    await start(b, { join: [a.address] })
    await expectSame([a, b])
  })

  test('seeds with another cluster or secret are refused and reported once, and the node still works', async () => {
    const secret = 'the secret of this cluster'
    await start(a, { secret, mesh: { cluster: 'another' }, join: [] })
    await start(b, { secret: 'quite another secret', join: [] })
    await start(c, { join: [] })
    await attempts()
    const strangers = [a, b, c]
    await start(d, { secret, join: strangers.map(({ address }) => address) })
    const tries = new Map<string, number>()
    await until(
      async () => {
        const tried = (await attempts()).filter(({ from, port }) => from === d.number && port > 0)
        for (const { to } of tried) tries.set(to, (tries.get(to) ?? 0) + 1)
        return [b, c].every(({ ip }) => (tries.get(ip) ?? 0) >= 8)
      },
      { what: () => `eight tries of each: ${JSON.stringify([...tries])}` },
    )
    for (const { address, name } of strangers) {
      await d.child.waitFor(
        'problem',
        ({ node, code }) => node === address && code === 'ROLLCALL_PEER_REFUSED',
      )
      const reported = d.child.events.filter(({ kind, node }) => kind === 'problem' && node === address)
      // A dial to a seed with another secret can time out, or fail before the reason is known. So there can be several
      // problems, but each is reported once.
      const texts = reported.map(({ text }) => text)
      expect(texts, name).toEqual([...new Set(texts)])
    }
    await expectSame([d])
    for (const stranger of strangers) {
      await expectSame([stranger])
      expect(await stranger.child.ask('providersOf', d.name)).toEqual([])
    }
    // A node that gets the right secret can join.
    await c.child.kill()
    await start(c, { secret, join: [] })
    await expectSame([c, d], [c, d], HEALED_MS)
  })
})
