import type { EventEmitter } from 'node:events'
import { register as globalRegister, Gauge, Registry as Register } from 'prom-client'
import { describe, expect, test, vi } from 'vitest'
import { collectMetrics, type MetricsOptions } from '../../src/metrics/index.ts'
import { METRICS } from '../../src/metrics/definitions.ts'
import type { Registry } from '../../src/registry/registry.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../src/testing/index.ts'
import { Monitor } from '../../src/tracker/monitors/monitor.ts'
import { Scrape } from './scrape.ts'

type Nodes = [SimNode, SimNode, SimNode]

/** Runs a scenario with three connected nodes. `scrape` reads the metrics of the first. */
const withThreeNodes = (
  scenario: (scrape: () => Promise<Scrape>, nodes: Nodes, net: SimulatedNetwork) => Promise<void>,
  options: MetricsOptions = {},
): Promise<void> =>
  simulate({ seed: 1, delayMs: [10, 10] }, async (net) => {
    const nodes = (await cluster(3, { net })) as Nodes
    const register = new Register()
    collectMetrics(nodes[0].registry, { register, ...options })
    await scenario(() => Scrape.of(register), nodes, net)
  })

/** Runs a scenario with one node and a new register. */
const withOneNode = (
  scenario: (registry: Registry, register: Register) => Promise<void> | void,
): Promise<void> =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = (await cluster(1, { net })) as [SimNode]
    await scenario(node.registry, new Register())
  })

/** Number of listeners per event, of a registry and its tracker. */
const countListeners = (registry: Registry): object => {
  const counts = (emitter: EventEmitter): object =>
    Object.fromEntries(emitter.eventNames().map((event) => [event, emitter.listenerCount(event)]))
  return [registry, registry.tracker].map((emitter) => counts(emitter as unknown as EventEmitter))
}

const PERIOD_MS = 1_500

describe('services', () => {
  test('instances are counted by service and state, including states with the value 0', async () => {
    await withThreeNodes(async (scrape, [a, b], net) => {
      a.registry.register({ name: 'Mail', version: '1.0.0' })
      b.registry.register({ name: 'Mail', version: '1.1.0' })
      b.registry.register({ name: 'Mail', version: '2.0.0', state: 'unready' }, { monitor: new Monitor() })
      b.registry.register({ name: 'Bills', version: '1.0.0', state: 'starting' })
      await net.run(2 * PERIOD_MS)
      const scraped = await scrape()
      expect(scraped.value('services')).toBe(2)
      expect(scraped.value('registrations')).toBe(1)
      const rows = scraped
        .samples('instances')
        .map(({ labels, value }) => `${labels['service']} ${labels['state']} ${value}`)
      expect(rows.sort()).toEqual([
        'Bills draining 0',
        'Bills ready 0',
        'Bills starting 1',
        'Bills unready 0',
        'Mail draining 0',
        'Mail ready 2',
        'Mail starting 0',
        'Mail unready 1',
      ])
    })
  })

  test('a service that has gone is reported with 0 instances', async () => {
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register })
      const registration = registry.register({ name: 'Mail', version: '1.0.0' })
      await Scrape.of(register)
      registration.unregister()
      const scraped = await Scrape.of(register)
      expect(scraped.value('services')).toBe(0)
      expect(scraped.samples('instances')).toContainEqual({
        labels: { service: 'Mail', state: 'ready' },
        value: 0,
      })
    })
  })

  test('an unknown state of a later version is counted as other', async () => {
    await withThreeNodes(async (scrape, [, b], net) => {
      const meta = { version: '1.0.0', state: 'future-state' }
      b.registry.register({ name: 'Mail', version: '1.0.0' })
      await net.run(2 * PERIOD_MS)
      const [entry] = b.tracker.entriesOf(b.id).filter(({ key }) => key === 'Mail')
      b.tracker.track(new Monitor(), entry!.topic, 'Mail', { ...(entry!.meta as object), ...meta })
      await net.run(2 * PERIOD_MS)
      const { registry } = b
      expect(
        registry
          .services()
          .map(({ state }) => state)
          .sort(),
      ).toEqual(['future-state', 'ready'])
      expect((await scrape()).by('instances', 'state')).toEqual({ ready: 1, other: 1 })
    })
  })

  test('ups, changes and downs are counted, and downs by reason', async () => {
    await withThreeNodes(async (scrape, [a, b, c], net) => {
      const kept = a.registry.register({ name: 'Kept', version: '1.0.0' })
      const ended = a.registry.register({ name: 'Ended', version: '1.0.0' })
      b.registry.register({ name: 'Crashed', version: '1.0.0' })
      c.registry.register({ name: 'Left', version: '1.0.0' })
      c.registry.register({ name: 'Left too', version: '1.0.0' })
      await net.run(2 * PERIOD_MS)
      kept.update({ weight: 2 })
      kept.update({ weight: 3 })
      ended.unregister()
      b.crash()
      await net.settle(c.close())
      await net.run(2 * PERIOD_MS)
      const scraped = await scrape()
      expect(scraped.value('instance_ups_total')).toBe(5)
      expect(scraped.value('instance_changes_total')).toBe(2)
      expect(scraped.by('instance_downs_total', 'reason')).toEqual({ unregistered: 1, refused: 1, left: 2 })
    })
  })

  test('probe runs are counted by kind and result, with all capabilities together', async () => {
    await withThreeNodes(async (scrape, [a], net) => {
      const health = {
        readiness: () => true,
        liveness: { check: () => false, fall: 100 },
        capabilities: { read: () => true, write: () => true },
      }
      a.registry.register({ name: 'Mail', version: '1.0.0' }, { health })
      await net.run(11_500)
      const runs = (await scrape()).samples('probe_runs_total').filter(({ value }) => value > 0)
      const brief = runs.map(({ labels }) => `${labels['probe']} ${labels['result']}`)
      expect(brief.sort()).toEqual(['capability passed', 'liveness probe-failed', 'readiness passed'])
      const runsOf = (kind: string) => runs.find(({ labels }) => labels['probe'] === kind)!.value
      expect(runsOf('readiness')).toBe(2)
      expect(runsOf('capability')).toBe(4)
    })
  })

  test('an entry that is not a valid service is counted', async () => {
    await withThreeNodes(async (scrape, [a, b], net) => {
      b.registry.register({ name: 'Mail', version: '1.0.0' })
      const { topic } = b.tracker.entriesOf(b.id).find(({ key }) => key === 'Mail')!
      b.tracker.track(new Monitor(), topic, 'Junk', 7)
      await net.run(2 * PERIOD_MS)
      expect(a.registry.rejected).toBe(1)
      expect((await scrape()).value('rejected_services_total')).toBe(1)
    })
  })
})

describe('nodes', () => {
  test('are counted by status, including this node; ups and downs are counted from the start of the collection', async () => {
    await withThreeNodes(async (scrape, [, b, c], net) => {
      let scraped = await scrape()
      expect(scraped.by('nodes', 'status')).toEqual({ up: 3 })
      expect(scraped.value('neighbours')).toBe(2)
      expect(scraped.value('node_ups_total')).toBe(0)
      b.crash()
      await net.settle(c.close())
      await net.run(2 * PERIOD_MS)
      scraped = await scrape()
      expect(scraped.by('nodes', 'status')).toEqual({ up: 1, down: 1 })
      expect(scraped.by('node_downs_total', 'reason')).toEqual({ refused: 1, left: 1 })
      expect(scraped.value('neighbours')).toBe(0)
      expect(scraped.value('dials_failing')).toBeGreaterThan(0)
      await b.restart()
      await net.run(10 * PERIOD_MS)
      scraped = await scrape()
      expect(scraped.by('nodes', 'status')).toEqual({ up: 2 })
      expect(scraped.value('node_ups_total')).toBe(1)
    })
  })

  test('during a partition, the metrics show silence, then downs and isolation, then purges', async () => {
    await withThreeNodes(async (scrape, [a, b, c], net) => {
      net.partition([a], [b, c])
      await net.run(20_000)
      let scraped = await scrape()
      const silences = a.tracker.nodes().map(({ silentMs }) => silentMs)
      expect(scraped.value('longest_silence_seconds')).toBeCloseTo(Math.max(...silences) / 1_000, 3)
      expect(scraped.value('longest_silence_seconds')).toBeGreaterThan(5)
      expect(scraped.by('degraded', 'reason')).toEqual({})
      await net.run(20_000)
      scraped = await scrape()
      expect(scraped.value('longest_silence_seconds')).toBe(0)
      expect(scraped.by('node_downs_total', 'reason')).toEqual({ silent: 2 })
      expect(scraped.by('degraded', 'reason')).toEqual({ isolated: 1 })
      await net.run(25 * 60_000)
      scraped = await scrape()
      expect(scraped.value('node_purges_total')).toBe(2)
      expect(scraped.by('nodes', 'status')).toEqual({ up: 1 })
    })
  })

  test('a node that hangs is suspected until it continues', async () => {
    await withThreeNodes(async (scrape, [, b], net) => {
      b.stall(8_000)
      await net.run(7_000)
      let scraped = await scrape()
      expect(scraped.by('nodes_suspected', 'reason')).toEqual({ unanswered: 1 })
      await net.run(5_000)
      scraped = await scrape()
      expect(scraped.by('nodes_suspected', 'reason')).toEqual({})
      expect(scraped.by('node_suspicions_total', 'reason')).toEqual({ suspected: 1 })
    })
  })

  test('missing writes are counted until a sync has fetched them', async () => {
    await withThreeNodes(async (scrape, [a, b, c], net) => {
      // The first beats are snapshots, which leave no gaps.
      await net.run(60_000)
      net.oneWay([b, c], [a])
      for (const name of ['X', 'Y', 'Z']) b.registry.register({ name, version: '1.0.0' })
      await net.run(2 * PERIOD_MS)
      net.heal()
      // The next beat announces the writes. The following sync fetches them.
      await net.until(
        'a knows of missing writes',
        60_000,
        () => a.tracker.diagnostics().nodes.some((n) => n.behind),
        1,
      )
      let scraped = await scrape()
      expect(scraped.value('nodes_behind')).toBe(1)
      expect(scraped.value('writes_missing')).toBe(3)
      await net.run(10_000)
      scraped = await scrape()
      expect(scraped.value('nodes_behind')).toBe(0)
      expect(scraped.value('writes_missing')).toBe(0)
      expect(scraped.by('sync_frames_received_total', 'cause')).toMatchObject({ gap: 1 })
      expect(scraped.by('syncs_total', 'cause')).toMatchObject({ gap: 1 })
      expect(scraped.value('gaps_total')).toBe(a.tracker.diagnostics().gaps)
    })
  })

  test('a frozen registry is degraded until it is unfrozen', async () => {
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register })
      registry.freeze()
      expect((await Scrape.of(register)).by('degraded', 'reason')).toEqual({ frozen: 1 })
      registry.unfreeze()
      expect((await Scrape.of(register)).by('degraded', 'reason')).toEqual({})
    })
  })
})

describe('limits', () => {
  test('the first maxServices services get labels, and the others are counted together', async () => {
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register, maxServices: 10 })
      registry.register({ name: 'Zebra', version: '1.0.0' })
      await Scrape.of(register)
      for (let n = 0; n < 9_990; n++) registry.register({ name: `name ${n}`, version: '1.0.0' })
      const scraped = await Scrape.of(register)
      expect(scraped.value('services')).toBe(9_991)
      const byService = scraped.by('instances', 'service')
      expect(Object.keys(byService)).toHaveLength(11)
      expect(byService).toMatchObject({ Zebra: 1, other: 9_981 })
      expect(scraped.samples('instances')).toHaveLength(11 * 4)
      expect(scraped.text.split('\n').length).toBeLessThan(350)
    })
  })

  test('a living service takes the label of the one that has been gone for longest', async () => {
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register, maxServices: 3 })
      for (let n = 0; n < 20; n++) {
        const registration = registry.register({ name: `name ${n}`, version: '1.0.0' })
        await Scrape.of(register)
        registration.unregister()
      }
      const scraped = await Scrape.of(register)
      expect(new Set(scraped.samples('instances').map(({ labels }) => labels['service']))).toEqual(
        new Set(['name 17', 'name 18', 'name 19']),
      )
    })
  })

  test('a service named other shares the label of the remaining services', async () => {
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register, maxServices: 1 })
      for (const name of ['other', 'z', 'zz']) registry.register({ name, version: '1.0.0' })
      expect((await Scrape.of(register)).by('instances', 'service')).toEqual({ z: 1, other: 2 })
    })
  })

  test('maxServices: 0 counts all services together', async () => {
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register, maxServices: 0 })
      for (const name of ['a', 'b']) registry.register({ name, version: '1.0.0' })
      expect((await Scrape.of(register)).by('instances', 'service')).toEqual({ other: 2 })
    })
  })

  test('hostile names are harmless label values', async () => {
    const names = [
      '__proto__',
      'constructor',
      'toString',
      'a"} 1',
      'back\\slash\\n',
      'a,state="ready"',
      'line\u2028end',
      '🦊 # HELP x',
    ]
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register })
      for (const name of names) registry.register({ name, version: '1.0.0' })
      const ready = (await Scrape.of(register)).samples('instances').filter(({ value }) => value === 1)
      expect(ready.map(({ labels }) => labels['service']).sort()).toEqual([...names].sort())
      expect(ready.every(({ labels }) => labels['state'] === 'ready')).toBe(true)
      expect(({} as Record<string, unknown>)['Mail']).toBeUndefined()
    })
  })

  test('no label holds the id or the name of a node', async () => {
    await withThreeNodes(async (scrape, nodes, net) => {
      nodes[1].crash()
      await net.run(60_000)
      const { text } = await scrape()
      for (const { ids } of nodes) for (const id of ids) expect(text).not.toContain(`"${id}"`)
      expect(new Set(Object.values(METRICS).flatMap(({ labels }) => labels))).toEqual(
        new Set([
          'service',
          'state',
          'status',
          'limit',
          'reason',
          'probe',
          'result',
          'code',
          'cause',
          'direction',
          'kind',
        ]),
      )
    })
  })
})

describe('the prom-client register', () => {
  test('contains every defined metric, with its type, help and labels', async () => {
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register })
      const { families } = await Scrape.of(register)
      expect(families.map(({ name, type, help }) => ({ name, type, help }))).toEqual(
        Object.entries(METRICS).map(([name, { type, help }]) => ({
          name: `rollcall_${name}`,
          type: type.toUpperCase(),
          help,
        })),
      )
      for (const { name, metrics } of families) {
        const { labels } = METRICS[name.replace('rollcall_', '') as keyof typeof METRICS]
        if (labels.length === 0) expect(metrics, name).toHaveLength(1)
        for (const metric of metrics) expect(Object.keys(metric.labels ?? {}), name).toEqual([...labels])
      }
    })
  })

  test('metric names follow the Prometheus conventions', () => {
    for (const [name, { type }] of Object.entries(METRICS)) {
      expect(name).toMatch(/^[a-z]+(_[a-z]+)*$/)
      expect(name.endsWith('_total'), name).toBe(type === 'counter')
      expect(name, 'must use base units').not.toMatch(/_(ms|millis|milliseconds|minutes|kb|mb)(_|$)/)
    }
  })

  test('each scrape reads the diagnostics once', async () => {
    await withOneNode(async (registry, register) => {
      collectMetrics(registry, { register })
      const read = vi.spyOn(registry, 'diagnostics')
      await Scrape.of(register)
      expect(read).toHaveBeenCalledTimes(1)
      await Scrape.of(register)
      expect(read).toHaveBeenCalledTimes(2)
    })
  })

  test('is the global one by default, with the prefix rollcall_', async () => {
    await withOneNode((registry) => {
      {
        using _metrics = collectMetrics(registry)
        expect(globalRegister.getSingleMetric('rollcall_services')).toBeDefined()
      }
      expect(globalRegister.getMetricsAsArray()).toEqual([])
    })
  })

  test('can hold two registries with different prefixes, but not with the same prefix', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, b] = (await cluster(2, { net })) as [SimNode, SimNode]
      const register = new Register()
      a.registry.register({ name: 'Mail', version: '1.0.0' })
      collectMetrics(a.registry, { register })
      const listeners = countListeners(b.registry)
      expect(() => collectMetrics(b.registry, { register })).toThrow(
        expect.objectContaining({
          code: 'ROLLCALL_INVALID_ARGUMENT',
          message:
            'The option prefix is "rollcall_": must be different, because the register already has a metric rollcall_services',
        }),
      )
      expect(countListeners(b.registry)).toEqual(listeners)
      collectMetrics(b.registry, { register, prefix: 'b_' })
      const text = await register.metrics()
      expect(text).toContain('\nrollcall_registrations 1\n')
      expect(text).toContain('\nb_registrations 0\n')
    })
  })
})

describe('stop', () => {
  test('removes all metrics and listeners, and is idempotent', async () => {
    await withOneNode((registry, register) => {
      const before = countListeners(registry)
      const metrics = collectMetrics(registry, { register })
      expect(countListeners(registry)).not.toEqual(before)
      metrics.stop()
      expect(countListeners(registry)).toEqual(before)
      expect(register.getMetricsAsArray()).toEqual([])
      metrics.stop()
    })
  })

  test('keeps metrics that it has not created', async () => {
    await withOneNode((registry, register) => {
      new Gauge({ name: 'mine', help: 'Mine.', registers: [register] })
      const first = collectMetrics(registry, { register })
      first.stop()
      collectMetrics(registry, { register })
      const count = register.getMetricsAsArray().length
      first.stop()
      expect(register.getMetricsAsArray()).toHaveLength(count)
      expect(register.getSingleMetric('mine')).toBeDefined()
    })
  })

  test('is called when the registry closes, and a closed registry is rejected', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const nodes = (await cluster(2, { net })) as [SimNode, SimNode]
      const [collected, plain] = [nodes[0].registry, nodes[1].registry]
      const register = new Register()
      collectMetrics(collected, { register })
      for (const node of nodes) await net.settle(node.close())
      expect(register.getMetricsAsArray()).toEqual([])
      expect(countListeners(collected)).toEqual(countListeners(plain))
      expect(() => collectMetrics(collected, { register })).toThrow(
        expect.objectContaining({ code: 'ROLLCALL_CLOSED' }),
      )
    })
  })
})

test.each([
  [{ register: {} }, 'The option register is an object: must be a Registry from prom-client'],
  [{ register: null }, 'The option register is null: must be a Registry from prom-client'],
  [
    { prefix: '' },
    'The option prefix is "": must be a valid start of a Prometheus metric name: letters, digits, _ and :, not a digit first',
  ],
  [
    { prefix: '1_' },
    'The option prefix is "1_": must be a valid start of a Prometheus metric name: letters, digits, _ and :, not a digit first',
  ],
  [
    { prefix: 'a-b' },
    'The option prefix is "a-b": must be a valid start of a Prometheus metric name: letters, digits, _ and :, not a digit first',
  ],
  [
    { prefix: 7 },
    'The option prefix is 7: must be a valid start of a Prometheus metric name: letters, digits, _ and :, not a digit first',
  ],
  [{ maxServices: -1 }, 'The option maxServices is -1: must be a whole number of at least 0'],
  [{ maxServices: 1.5 }, 'The option maxServices is 1.5: must be a whole number of at least 0'],
  [{ maxService: 1 }, 'there is no option "maxService". The options are register, prefix, maxServices'],
])('an invalid option is rejected: %o', async (options, message) => {
  await withOneNode((registry) => {
    expect(() => collectMetrics(registry, options as MetricsOptions)).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT', message }),
    )
  })
})

test('anything that is not a registry is rejected', () => {
  for (const registry of [undefined, {}, { tracker: {} }]) {
    expect(() => collectMetrics(registry as Registry, { register: new Register() })).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT' }),
    )
  }
})
