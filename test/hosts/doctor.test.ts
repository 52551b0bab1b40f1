import { test } from 'vitest'
import type { Finding, FindingCode } from '../../src/index.ts'
import { wait } from '../processes/cluster.ts'
import { until } from '../processes/fleet.ts'
import { expectSame } from './expectations.ts'
import type { Host } from './host.ts'
import { useHosts } from './hosts.ts'
import { describeFaults } from './suite.ts'

/** Waits until the doctor of a host has one finding for each code, each with these nodes. */
async function expectOnly(
  { child }: Host,
  codes: FindingCode | FindingCode[] = [],
  ...about: readonly Host[]
): Promise<void> {
  const expected = [codes]
    .flat()
    .flatMap((code) => [code, ...about.map(({ id }) => id).sort()])
    .join()
  let findings: readonly Finding[] = []
  await until(
    async () => {
      findings = (await child.ask('examine', 5_000)).findings
      return findings.flatMap((finding) => [finding.code, ...finding.nodes.toSorted()]).join() === expected
    },
    { what: () => `only "${expected}" is found, not ${JSON.stringify(findings)}`, deadlineMs: 60_000 },
  )
}

const moduleOf = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`

/** A loader hook that gives the bundled library another version. */
const OTHER_VERSION = moduleOf(`export async function load(url, context, next) {
  const { source, ...rest } = await next(url, context)
  return { ...rest, source: source && String(source).replace(/LIBRARY_VERSION = "[^"]+"/, 'LIBRARY_VERSION = "99.0.0"') }
}`)

describeFaults('the doctor', () => {
  const { hosts, cluster, start, prepare, jumpClock, partition, oneWay, freeze, thaw } = useHosts({
    size: 3,
    clocks: true,
    // No node is purged, and the restarts of these tests are no flapping.
    periods: { tracker: { permdownPeriodMs: 600_000, flapLimit: 100 } },
  })
  const [a, b, c] = hosts as [Host, Host, Host]

  test('finds nothing in a healthy cluster', async () => {
    await cluster()
    await expectOnly(a)
  })

  test('clock-offset', async () => {
    await cluster()
    await jumpClock(b, 60_000)
    await expectOnly(a, 'clock-offset', b)
  })

  test('node-frozen', async () => {
    await cluster()
    await b.child.ask('freeze', true)
    await expectOnly(a, 'node-frozen', b)
    await b.child.ask('freeze', false)
  })

  test('no-ready-instance', async () => {
    await cluster()
    await b.child.ask('update', b.instance, { state: 'unready' })
    await expectOnly(a, 'no-ready-instance')
    await b.child.ask('update', b.instance, { state: 'ready' })
  })

  test('zones-disagree', async () => {
    await cluster()
    await c.child.ask('refuse', 'b')
    await expectOnly(a, 'zones-disagree', c)
    await c.child.ask('refuse', '')
  })

  test('node-isolated, and no-answer on the other side', async () => {
    await cluster()
    await partition([a], [b, c])
    await expectOnly(a, 'node-isolated', a)
    // The service of the lost node is missing too, unless another node offers it.
    await b.child.ask('register', { name: 'a', version: '1.0.0' })
    await expectOnly(b, 'no-answer', a)
  })

  test('one-way-link', async () => {
    await cluster()
    await oneWay([b], [c])
    await expectOnly(a, 'one-way-link', b, c)
    // The request of b must travel through a.
    await expectOnly(b, 'one-way-link', b, c)
  })

  // Each further test restarts c. That ends the fault of the test before.
  test('node-blocked', async () => {
    await cluster()
    freeze(c)
    await wait(1_500)
    thaw(c)
    await expectOnly(a, 'node-blocked', c)
  })

  test.each([
    ['options-conflict', { tracker: { maxKeyBytes: 128 } }, [c]],
    ['options-conflict', { tracker: { permdownPeriodMs: 700_000 } }, [c]],
    ['name-conflict', { name: 'b' }, [b, c]],
    ['address-unreachable', { mesh: { advertise: '127.0.0.1:7400' } }, [c]],
  ] as const)('%s', async (code, setup, about) => {
    await cluster()
    await start(c, setup)
    await expectOnly(a, code, ...about)
  })

  test('options-conflict: one node has left out a step of the rotation of a secret', async () => {
    const [old, next] = ['the secret of last year', 'the secret of next year']
    // Only a libp2p node that rollcall has made tells its secrets.
    await cluster({ stack: 'default', secret: old })
    await c.child.ask('changeSecret', [old, next])
    await expectOnly(a)
    await c.child.ask('changeSecret', [next, old])
    await expectOnly(a, 'options-conflict', c)
  })

  test('library-versions', async () => {
    await cluster()
    const register = moduleOf(
      `import { register } from "node:module"; register(${JSON.stringify(OTHER_VERSION)})`,
    )
    await start(c, {}, await prepare(c, { NODE_OPTIONS: `--import=${register}` }))
    await expectOnly(a, 'library-versions', c)
  })

  test('node-refused and heads-differ', async () => {
    await cluster()
    await start(c, { tracker: { maxReplicaBytes: 40_000 } })
    await expectSame(hosts)
    await b.child.ask('update', b.instance, { metadata: { text: 'x'.repeat(15_000) } })
    await expectOnly(a, ['node-refused', 'heads-differ'], b, c)
    await b.child.ask('update', b.instance, { metadata: {} })
  })

  test('node-flapping', async () => {
    await cluster()
    await start(a, { tracker: { flapLimit: 1 } })
    for (let count = 0; count < 2; count++) {
      await expectSame(hosts)
      await start(c)
    }
    await expectOnly(a, 'node-flapping', c)
  })
})
