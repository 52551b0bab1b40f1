import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { wait } from '../processes/cluster.ts'
import { runTimeMs } from '../processes/run-time.ts'
import { expectConnected, expectDisconnected, expectNobodyDown, expectSame } from './expectations.ts'
import { DIAL_MS, DOWN_MS, HANG_UP_AFTER, PERIOD_MS, PROBE_MS, SLACK_MS, type Host } from './host.ts'
import { useHosts } from './hosts.ts'
import { describeFaults } from './suite.ts'

const MAX_GAP_MS = 2_000
/** Matches the first packet of a connection to a node. */
const DIALS = 'tcp dport 7400 tcp flags & (syn | ack) == syn'
/** Silence takes no node down during a test. */
const PATIENT = { tracker: { downPeriodMs: 20_000, permdownPeriodMs: 60_000 } }

function expectAtMostOneShortGap(observer: Host, host: Host): void {
  const [down, up, ...further] = observer.eventsOf(host, ['node_down', 'node_up'])
  expect(further, `${host.name} on ${observer.name}`).toEqual([])
  if (down !== undefined) expect((up?.at ?? Infinity) - down.at).toBeLessThan(MAX_GAP_MS)
}

describeFaults('firewalls that reject', () => {
  const { hosts, cluster, start, reject, heal, killConnection, freeze, thaw, kill, on } = useHosts({
    size: 3,
  })

  test.each([
    ['a reset', 'with tcp reset'],
    ['an ICMP message', ''],
  ])('a rule between two hosts that answers with %s costs one short gap at most', async (_, answer) => {
    const [a, b, c] = await cluster(PATIENT)
    for (let round = 0; round < 2; round++) {
      await reject(c, `ip saddr ${a.ip}`, 'input', answer)
      await expectDisconnected([a], [c])
      await wait(MAX_GAP_MS)
      await expectSame(hosts)
      await heal()
      await expectConnected(hosts)
    }
    expectAtMostOneShortGap(a, c)
    expectAtMostOneShortGap(c, a)
    expectNobodyDown([b])
  })

  test('a node that rejects all inbound connections stays up during a pause', async () => {
    const [a, b, c] = await cluster(PATIENT)
    await reject(c, DIALS)
    freeze(c)
    // The others give up their connections, and their dials are refused.
    await expectDisconnected([a, b], [c])
    await wait(HANG_UP_AFTER * PROBE_MS)
    for (const host of [a, b]) await host.waitFor('node_suspected', c)
    expectNobodyDown([a, b])
    thaw(c)
    for (const host of [a, b]) await host.waitFor('node_recovered', c)
    expectNobodyDown([a, b])
  })

  test('a node that everybody refused finds the others again after the purge, without a seed', async () => {
    const [a, b, c] = await cluster({ join: [hosts[0]!.address], tracker: { permdownPeriodMs: 2 * DOWN_MS } })
    await kill(a)
    await Promise.all([reject(c, DIALS), reject(c, DIALS, 'output')])
    await killConnection(c, b)
    for (const [one, other] of [
      [b, c],
      [c, b],
    ] as const) {
      await one.waitFor('node_purged', other)
      expect(one.eventsOf(other, ['node_down']).at(-1)?.reason).toBe('refused')
    }
    await wait(2 * DIAL_MS)
    await heal()
    await expectSame([b, c])
  })

  test.each([
    ['keeps', ''],
    ['closes', 'socket.destroy()'],
  ])('a dead process behind a forwarder that %s connections is suspected, then down', async (_, onAccept) => {
    const [a, , c] = hosts as [Host, Host, Host]
    for (const host of hosts) if (host.isRunning) await kill(host)
    const forward = `
      const { createServer, connect } = require('node:net')
      createServer((socket) => {
        const node = connect(7401, '127.0.0.1')
        node.on('connect', () => socket.pipe(node).pipe(socket) && node.on('close', () => socket.destroy()))
        node.on('error', () => { ${onAccept} })
        socket.on('error', () => node.destroy())
      }).listen(7400, () => console.log())`
    const [command, ...words] = on(c)
    const forwarder = spawn(command, [...words, process.execPath, '--eval', forward])
    onTestFinished(() => void forwarder.kill('SIGKILL'))
    await once(forwarder.stdout, 'data')
    await Promise.all([
      start(c, { listen: '/ip4/127.0.0.1/tcp/7401', join: [], mesh: { advertise: c.address } }),
      start(a, { join: [c.address], tracker: { downPeriodMs: 2 * DOWN_MS } }),
    ])
    await expectSame([a, c])
    const at = await kill(c)
    const suspected = await a.waitFor('node_suspected', c)
    expect(suspected.at - at).toBeLessThan(DIAL_MS + 4 * PROBE_MS + SLACK_MS)
    const down = await a.waitFor('node_down', c)
    expect(down.reason).toBe('silent')
    expect(down.at - at).toBeGreaterThan(DOWN_MS)
    expect(await runTimeMs(a.child, at, down)).toBeLessThan(2 * DOWN_MS + PERIOD_MS + SLACK_MS)
  })
})
