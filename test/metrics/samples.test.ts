import { expect, test, vi } from 'vitest'
import { EventCounters } from '../../src/metrics/event-counters.ts'
import { readSamples, type Samples } from '../../src/metrics/samples.ts'
import { ServiceLabels } from '../../src/metrics/service-labels.ts'
import type { MetricName } from '../../src/metrics/definitions.ts'
import type { RegistryDiagnostics } from '../../src/registry/diagnostics.ts'
import { createRegistry } from '../../src/registry/create-registry.ts'
import type { Registry } from '../../src/registry/registry.ts'
import { REGISTRY_EVENTS, type RegistryEvents } from '../../src/registry/api/events.ts'
import { cluster, simulate, type SimNode } from '../../src/testing/index.ts'
import { RollcallError } from '../../src/base/errors.ts'
import type { NodeDiagnostics } from '../../src/tracker/diagnostics/diagnostics.ts'
import { Emitter } from '../../src/base/emitter.ts'
import { TRACKER_EVENTS, type TrackerEvents } from '../../src/tracker/types.ts'
import { StubTransport } from '../tracker/stub-transport.ts'

/** An emitter whose events are emitted by the test. */
class TestEmitter<Events extends { [Event in keyof Events]: unknown[] }> extends Emitter<Events> {
  fire(event: keyof Events & string, ...payload: unknown[]): void {
    this.dispatch(event, ...(payload as Events[typeof event]))
  }
}

/** Values of a metric, by their label values. */
const valuesOf = (samples: Samples, name: MetricName): Record<string, number> =>
  Object.fromEntries(samples[name].map(({ labels, value }) => [Object.values(labels).join(' '), value]))

/** Samples of a node whose diagnostics are partly replaced. */
async function samplesWith(
  change: (own: RegistryDiagnostics) => Partial<RegistryDiagnostics>,
): Promise<Samples> {
  let samples: Samples | undefined
  await simulate({ seed: 1 }, async (net) => {
    const [{ registry }] = (await cluster(1, { net })) as [SimNode]
    const own = registry.diagnostics()
    vi.spyOn(registry, 'diagnostics').mockReturnValue({ ...own, ...change(own) })
    samples = readSamples(registry, new EventCounters(registry, new ServiceLabels(1)), new ServiceLabels(1))
  })
  return samples!
}

test('syncs, failures and frames are counted by cause', async () => {
  const samples = await samplesWith(({ syncs }) => ({
    syncs: { ...syncs, gap: { begun: 7, failed: 2, frames: 5 }, retry: { begun: 11, failed: 10, frames: 0 } },
  }))
  expect(valuesOf(samples, 'syncs_total')).toMatchObject({ gap: 7, retry: 11, connect: 0 })
  expect(valuesOf(samples, 'sync_failures_total')).toMatchObject({ gap: 2, retry: 10, connect: 0 })
  expect(valuesOf(samples, 'sync_frames_received_total')).toMatchObject({ gap: 5, retry: 0, connect: 0 })
})

test('tick lateness is the longest delay, in seconds', async () => {
  const samples = await samplesWith(() => ({ lateTicks: { lastMs: 12, worstMs: 340, ticks: 64 } }))
  expect(samples.tick_lateness_seconds).toEqual([{ labels: {}, value: 0.34 }])
})

test('each metric reads its own field of the diagnostics', async () => {
  const samples = await samplesWith(({ self }) => ({
    self: { ...self, beat: 30 },
    awareness: 3,
    traffic: {
      gossip: { sent: { messages: 11, bytes: 12 }, received: { messages: 13, bytes: 14 } },
      sync: { sent: { messages: 22, bytes: 23 }, received: { messages: 24, bytes: 25 } },
    },
    watches: { readers: 26, snapshots: 27, coalesced: 28, lateMs: 2_900 },
    gaps: 15,
    disallowed: 31,
    lookups: { found: 16, stale: 17, noservice: 18, noversion: 19, nofunction: 20, noinstance: 21 },
    suspicions: { suspected: 4, flapping: 5 },
    services: { registrations: 6, rejected: 7, unauthorized: 32, outliers: 8 },
    rejected: { ROLLCALL_FRAME_INVALID: 9, ROLLCALL_MESSAGE_UNKNOWN: 10 },
    dials: [
      { where: 'a', failures: 2, nextInMs: 1, lastFailure: null },
      { where: 'b', failures: 0, nextInMs: null, lastFailure: null },
    ],
  }))
  expect(valuesOf(samples, 'awareness')).toEqual({ '': 3 })
  expect(valuesOf(samples, 'beats_total')).toEqual({ '': 30 })
  expect(valuesOf(samples, 'gossip_messages_total')).toEqual({ sent: 11, received: 13 })
  expect(valuesOf(samples, 'gossip_bytes_total')).toEqual({ sent: 12, received: 14 })
  expect(valuesOf(samples, 'sync_messages_total')).toEqual({ sent: 22, received: 24 })
  expect(valuesOf(samples, 'sync_bytes_total')).toEqual({ sent: 23, received: 25 })
  expect(valuesOf(samples, 'watch_readers')).toEqual({ '': 26 })
  expect(valuesOf(samples, 'watch_snapshots_total')).toEqual({ '': 27 })
  expect(valuesOf(samples, 'watch_coalesced_total')).toEqual({ '': 28 })
  expect(valuesOf(samples, 'watch_lag_seconds')).toEqual({ '': 2.9 })
  expect(valuesOf(samples, 'lookups_total')).toEqual({
    found: 16,
    stale: 17,
    noservice: 18,
    noversion: 19,
    nofunction: 20,
    noinstance: 21,
  })
  expect(valuesOf(samples, 'gaps_total')).toEqual({ '': 15 })
  expect(valuesOf(samples, 'disallowed_total')).toEqual({ '': 31 })
  expect(valuesOf(samples, 'unauthorized_services_total')).toEqual({ '': 32 })
  expect(valuesOf(samples, 'node_suspicions_total')).toEqual({ suspected: 4, flapping: 5 })
  expect(valuesOf(samples, 'registrations')).toEqual({ '': 6 })
  expect(valuesOf(samples, 'rejected_services_total')).toEqual({ '': 7 })
  expect(valuesOf(samples, 'outliers')).toEqual({ '': 8 })
  expect(valuesOf(samples, 'rejected_messages_total')).toEqual({
    ROLLCALL_FRAME_INVALID: 9,
    ROLLCALL_MESSAGE_UNKNOWN: 10,
  })
  expect(valuesOf(samples, 'dials_failing')).toEqual({ '': 1 })
})

const node = (fields: Partial<NodeDiagnostics>): NodeDiagnostics => ({
  id: 'x',
  name: 'x',
  status: 'up',
  reason: null,
  silentMs: 0,
  head: { incarnation: 2, version: 5 },
  latest: { incarnation: 2, version: 5 },
  behind: false,
  behindMs: 0,
  neighbour: false,
  peerReport: null,
  suspicion: null,
  probes: null,
  ...fields,
})

test('nodes are counted by status and suspicion, and this node counts as up', async () => {
  const samples = await samplesWith(() => ({
    nodes: [
      node({ neighbour: true, suspicion: 'flapping', silentMs: 1_500 }),
      node({ neighbour: true, suspicion: 'unreachable', silentMs: 2_500 }),
      node({ suspicion: 'unreachable' }),
      node({ status: 'down', silentMs: 90_000 }),
      node({ status: 'down' }),
      node({ status: 'joining', silentMs: 90_000 }),
    ],
  }))
  expect(valuesOf(samples, 'nodes')).toEqual({ up: 4, down: 2, joining: 1 })
  expect(valuesOf(samples, 'nodes_suspected')).toEqual({
    unanswered: 0,
    unreachable: 2,
    flooding: 0,
    flapping: 1,
  })
  expect(valuesOf(samples, 'neighbours')).toEqual({ '': 2 })
  expect(valuesOf(samples, 'longest_silence_seconds')).toEqual({ '': 2.5 })
})

test('missing writes are counted from the known version, or from 0 for an unknown incarnation', async () => {
  const samples = await samplesWith(() => ({
    nodes: [
      node({}),
      node({ behind: true, behindMs: 400, latest: { incarnation: 2, version: 8 } }),
      node({ behind: true, behindMs: 1_500, latest: { incarnation: 3, version: 10 } }),
      node({ behind: true, latest: { incarnation: 3, version: 100 }, head: null }),
    ],
  }))
  expect(valuesOf(samples, 'writes_missing')).toEqual({ '': 3 + 10 + 100 })
  expect(valuesOf(samples, 'nodes_behind')).toEqual({ '': 3 })
  expect(valuesOf(samples, 'convergence_lag_seconds')).toEqual({ '': 1.5 })
})

test('a problem counts although it came before the metrics, because it is not reported again', async () => {
  const transport = new StubTransport()
  const registry = await createRegistry({ transport })
  for (const where of ['a', 'b']) transport.events?.problem(where, new RollcallError('ROLLCALL_STATE_FILE'))
  const samples = readSamples(
    registry,
    new EventCounters(registry, new ServiceLabels(1)),
    new ServiceLabels(1),
  )
  await registry.close()
  expect(valuesOf(samples, 'problems_total')).toEqual({ ROLLCALL_STATE_FILE: 2 })
})

test('every event is counted until stop', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const [{ registry }] = (await cluster(1, { net })) as [SimNode]
    const services = new TestEmitter<RegistryEvents>(REGISTRY_EVENTS)
    const nodes = new TestEmitter<TrackerEvents>(TRACKER_EVENTS)
    const labels = new ServiceLabels(1)
    const counters = new EventCounters(
      Object.assign(services, { tracker: nodes }) as unknown as Registry,
      labels,
    )
    const times = (n: number, fire: () => void): void => {
      for (let time = 0; time < n; time++) fire()
    }
    const fireAll = (): void => {
      times(1, () => services.fire('service_up', {}))
      times(2, () => services.fire('service_changed', {}))
      times(3, () => services.fire('service_stale', {}))
      times(4, () => services.fire('service_down', { reason: 'expired' }))
      times(5, () => nodes.fire('node_up', {}))
      times(6, () => nodes.fire('node_down', { reason: 'replaced' }))
      times(7, () => nodes.fire('node_purged'))
      times(8, () => nodes.fire('name_conflict'))
      for (const probe of ['startup', 'liveness', 'readiness', 'capabilities.write', 'capabilities.startup'])
        services.fire('service_probed', {
          instance: { name: probe === 'startup' ? 'Mail' : probe },
          run: { probe, result: 'probe-timeout' },
        })
    }
    fireAll()
    counters.stop()
    fireAll()
    const samples = readSamples(registry, counters, labels)
    expect(valuesOf(samples, 'instance_ups_total')).toEqual({ '': 1 })
    expect(valuesOf(samples, 'instance_changes_total')).toEqual({ '': 2 })
    expect(valuesOf(samples, 'stale_services_total')).toEqual({ '': 3 })
    expect(valuesOf(samples, 'instance_downs_total')).toMatchObject({ expired: 4, left: 0 })
    expect(valuesOf(samples, 'node_ups_total')).toEqual({ '': 5 })
    expect(valuesOf(samples, 'node_downs_total')).toMatchObject({ silent: 0, replaced: 6 })
    expect(valuesOf(samples, 'node_purges_total')).toEqual({ '': 7 })
    expect(valuesOf(samples, 'name_conflicts_total')).toEqual({ '': 8 })
    expect(samples.probe_runs_total.filter(({ value }) => value > 0)).toEqual([
      { labels: { service: 'Mail', probe: 'startup', result: 'probe-timeout' }, value: 1 },
      { labels: { service: 'other', probe: 'liveness', result: 'probe-timeout' }, value: 1 },
      { labels: { service: 'other', probe: 'readiness', result: 'probe-timeout' }, value: 1 },
      { labels: { service: 'other', probe: 'capability', result: 'probe-timeout' }, value: 2 },
    ])
  })
})
