import { describe, expect, test } from 'vitest'
import { SeedNetwork } from './seed-network.ts'

const REPORT = expect.stringMatching(
  /^ROLLCALL_DNS_FAILED seeds: DNS does not answer for seeds,.*name servers/,
) as string

describe.each(['hang', 'fail'] as const)('lookups that %s', (kind) => {
  /** Returns a function that ends the fault. */
  function breakDns(net: SeedNetwork): () => void {
    const { promise, resolve } = Promise.withResolvers<undefined>()
    net.dnsFault = kind === 'hang' ? promise : 'EAI_AGAIN'
    return () => {
      net.dnsFault = undefined
      resolve(undefined)
    }
  }
  function start(): { readonly net: SeedNetwork; readonly repair: () => void } {
    const net = new SeedNetwork({ join: 'seeds:7400', maxBackoffMs: 1_000 })
    net.names.set('seeds', ['10.0.0.2'])
    net.nodes.set('10.0.0.2:7400', 'b')
    return { net, repair: breakDns(net) }
  }

  test('are reported once for each outage, and the seed is not blamed', async () => {
    const { net, repair } = start()
    await net.run(9_000)
    expect(net.problems).toEqual([REPORT])
    expect(net.mesh.seeds.states()).toMatchObject([{ dnsFailure: 'DNS does not answer for seeds' }])
    await net.run(60_000)
    repair()
    await net.run(60_000)
    expect([net.problems, net.neighbours]).toEqual([[REPORT], new Set(['b'])])
    expect(net.mesh.seeds.states()[0]).not.toHaveProperty('dnsFailure')
    breakDns(net)
    await net.run(60_000)
    expect(net.problems).toEqual([REPORT, REPORT])
  })

  test.each(['DNS is back', 'the node stops'])('are not reported if %s after 6 s', async (event) => {
    const { net, repair } = start()
    await net.run(6_000)
    if (event === 'DNS is back') repair()
    else net.mesh.stop()
    await net.run(60_000)
    expect(net.problems).toEqual([])
  })
})

test('a name that does not exist is no failure of DNS', async () => {
  const net = new SeedNetwork({ join: 'seeds:7400' })
  await net.run(60_000)
  expect(net.problems).toEqual([expect.stringContaining('ROLLCALL_PEER_UNREACHABLE seeds:7400')])
})

test('the report for a function names one of its names, and no IP address', async () => {
  const net = new SeedNetwork({ join: () => ['10.0.0.2:7400', 'one:7400', 'two:7400'] })
  net.dnsFault = new Promise(() => undefined)
  await net.run(9_000)
  expect(net.problems).toEqual([
    expect.stringContaining('DNS does not answer for one or another name of this seed,'),
  ])
})
