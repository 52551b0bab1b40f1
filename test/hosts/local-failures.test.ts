import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { wait } from '../processes/cluster.ts'
import { expectConnected, expectDisconnected, expectNobodyDown } from './expectations.ts'
import { DOWN_MS } from './host.ts'
import { useHosts } from './hosts.ts'
import { describeFaults } from './suite.ts'

describeFaults('a node without file descriptors', () => {
  const { hosts, cluster, killConnection } = useHosts({ size: 3 })

  test('lives on and takes nobody down when it cannot dial a lost neighbour', async () => {
    const [a, , c] = await cluster({ stack: 'default', listen: '/ip4/0.0.0.0/tcp/7400' })
    const limit = (files: number): void =>
      void execFileSync('prlimit', ['--pid', String(c.child.pid), `--nofile=${files}:`])
    // Open descriptors stay, and the one of the lost connection does not become free.
    limit(3)
    await killConnection(c, a)
    await expectDisconnected([c], [a])
    await wait(2 * DOWN_MS)
    expect(await c.child.ask('closed')).toBe(false)
    const { dials } = await c.child.ask('diagnostics')
    expect(dials.map(({ lastFailure }) => lastFailure)).toContainEqual(
      expect.stringMatching(/^unreachable.*EMFILE/),
    )
    limit(1_024)
    await expectConnected(hosts)
    expectNobodyDown(hosts)
  })
})
