import { Registry as Register, type RegistryContentType } from 'prom-client'
import { expect, test } from 'vitest'
import { collectMetrics, type MetricsOptions } from '../../src/metrics/index.ts'
import { cluster, SimulatedNetwork, type SimNode } from '../../src/testing/index.ts'
import type { Three, Two } from '../cluster/scenario.ts'
import { Scrape } from './scrape.ts'

const MAIL = { name: 'Mail', version: '1.0.0' }

function scraperOf({ registry }: SimNode, options: MetricsOptions = {}): () => Promise<Scrape> {
  const register = new Register()
  collectMetrics(registry, { register, ...options })
  return () => Scrape.of(register)
}

test('the time without a ready instance rises, and returns to 0; shared labels have the longest', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(2, { net })) as Two
  const scrape = scraperOf(a, { maxServices: 1 })
  const handles = ['A', 'B', 'C'].map((name) => a.registry.register({ ...MAIL, name }))
  for (const handle of handles) {
    handle.update({ state: 'unready' })
    await net.run(1_000)
  }
  expect((await scrape()).by('service_unavailable_seconds', 'service')).toEqual({ A: 3, other: 2 })
  for (const handle of handles) handle.update({ state: 'ready' })
  expect((await scrape()).samples('service_unavailable_seconds').map(({ value }) => value)).toEqual([0, 0])
})

test('nodes have the same digest, except while the cluster is split into equal halves', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const nodes = await cluster(4, { net })
  const scrapers = nodes.map((node) => scraperOf(node))
  const views = async (): Promise<number> =>
    new Set(await Promise.all(scrapers.map(async (scrape) => (await scrape()).value('membership_digest'))))
      .size
  expect(await views()).toBe(1)
  net.partition(nodes.slice(0, 2), nodes.slice(2))
  await net.run(60_000)
  expect(await views()).toBe(2)
  net.heal()
  await net.run(120_000)
  expect(await views()).toBe(1)
})

test('calls are counted by their reported result, and levers by kind', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(2, { net })) as Two
  const scrape = scraperOf(a)
  a.registry.register(MAIL)
  for (const outcome of ['ok', 'error', 'ok'] as const) a.registry.acquire('Mail').report(outcome)
  a.registry.acquire('Mail').release()
  a.registry.levers.pull({ kind: 'freeze', reason: 'test', forMs: 5_000, scope: 'node' })
  expect((await scrape()).by('calls_total', 'result')).toEqual({ ok: 2, error: 1 })
  expect((await scrape()).by('levers', 'kind')).toEqual({ freeze: 1 })
  await net.run(6_000)
  expect((await scrape()).by('levers', 'kind')).toEqual({})
})

test('calls are counted by service, with a limit in the node and one for the labels', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(2, { net })) as Two
  // The first ten go, and leave their places to others.
  for (let at = 0; at < 1_040; at++) {
    const handle = a.registry.register({ ...MAIL, name: `s${at}` })
    a.registry.acquire(`s${at}`).report('error')
    if (at < 10) handle.unregister()
  }
  const { calls } = a.registry.diagnostics()
  expect([Object.keys(calls).length, calls['other']]).toEqual([1_025, { ok: 0, error: 6 }])
  const samples = (await scraperOf(a, { maxServices: 1_031 })()).samples('calls_total')
  expect(samples).toHaveLength(2 * 1_025)
  const few = (await scraperOf(a, { maxServices: 1 })())
    .samples('calls_total')
    .filter(({ value }) => value > 0)
  expect(few.map(({ value }) => value).sort()).toEqual([1, 1_029])
})

test('no count of calls moves to another label when a service takes the label of one that is gone', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(2, { net })) as Two
  const scrape = scraperOf(a, { maxServices: 1 })
  const [first] = ['A', 'B'].map((name) => a.registry.register({ ...MAIL, name }))
  for (const name of ['A', 'B', 'B', 'B']) a.registry.acquire(name).report('ok')
  expect((await scrape()).by('calls_total', 'service')).toEqual({ A: 1, other: 3 })
  first!.unregister()
  a.registry.acquire('B').report('ok')
  expect((await scrape()).by('calls_total', 'service')).toEqual({ B: 1, other: 3 })
})

test('a service keeps its label during an outage, also if others wait for one', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(1, { net })) as Two
  const scrape = scraperOf(a, { maxServices: 1 })
  const labels = async () =>
    [...new Set((await scrape()).samples('instances').map((each) => each.labels['service']))]
      .map(String)
      .sort()
  const [first] = ['A', 'B', 'C'].map((name) => a.registry.register({ ...MAIL, name }))
  expect(await labels()).toEqual(['A', 'other'])
  first!.unregister()
  await net.run(14 * 60_000)
  expect(await labels()).toEqual(['A', 'other'])
  await net.run(2 * 60_000)
  expect(await labels()).toEqual(['B', 'other'])
})

test('the resolver age is that of the oldest answer, for at least a minute and at most two', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(2, { net })) as Two
  const scrape = scraperOf(a)
  const mail = a.registry.register(MAIL)
  const [slow, fast] = [30_000, 5_000].map((ttlMs) => a.registry.cachedResolver('Mail', { ttlMs }))
  slow?.resolve()
  await net.run(20_000)
  mail.unregister()
  for (const resolver of [slow, fast, fast]) resolver?.resolve()
  await net.run(60_000)
  expect((await scrape()).value('resolver_age_seconds')).toBe(20)
  expect((await scrape()).value('resolver_stale_answers_total')).toBe(1)
  await net.run(60_000)
  expect((await scrape()).value('resolver_age_seconds')).toBe(0)
})

test('in OpenMetrics, an exemplar has the revision and the incarnation of the record in the journal', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b, c] = (await cluster(3, { net })) as Three
  const register = new Register<RegistryContentType>()
  register.setContentType(Register.OPENMETRICS_CONTENT_TYPE)
  collectMetrics(a.registry, { register })
  const plain = scraperOf(a)
  b.registry.register(MAIL)
  await net.run(5_000)
  b.crash()
  await net.run(5_000)
  c.registry.register({ ...MAIL, name: 'Later' })
  await net.run(5_000)
  const { revision, incarnation } = a.registry.history('Mail').at(-1)!
  const text = await register.metrics()
  for (const name of ['instance_downs_total', 'node_downs_total']) {
    expect(text).toContain(
      `${name}{reason="refused"} 1 # {revision="${revision}",incarnation="${incarnation}"} 1 `,
    )
    expect(text).toContain(`${name}{reason="left"} 0\n`)
  }
  expect((await plain()).text).not.toContain('revision=')
})
