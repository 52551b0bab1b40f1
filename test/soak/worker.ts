import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setImmediate as turn } from 'node:timers/promises'
import { Monitor, type RegistrationHandle, type Registry, type Transport } from '../../src/index.ts'
import type { Setup } from '../processes/node.ts'
import { serve, standAlone, reportEvent } from '../processes/child-protocol.ts'
import { Feed, openCaller } from './caller.ts'
import { openNode, type OpenNode } from './node.ts'
import {
  lineOf,
  type Counts,
  type Reading,
  type Sample,
  type InstanceEvent,
  type View,
  type Write,
} from './messages.ts'
import { sample } from './resources.ts'
import { EventChecker } from './event-checker.ts'

// A node of the soak test. It runs commands and checks the events that it gets.

/** Longer pauses of the event loop are reported, because they can explain what others see. */
const LAG_MS = 250
const LAG_PROBE_MS = 20
const LOOKUPS_PER_TURN = 500

interface CheckedNode extends OpenNode {
  readonly checker: EventChecker
}

let current: CheckedNode | undefined
const cut = new Set<string>()
const registrations = new Map<number, RegistrationHandle>()
const monitors = new Map<number, Monitor>()
const traffic = { published: 0, received: 0, syncs: 0 }
let broadcasts: Moment[] | undefined
let worstLagMs = 0
const feed = new Feed()
let caller: ReturnType<typeof openCaller> | undefined

interface Moment {
  readonly at: number
  /** How long the main thread has waited for a CPU so far. */
  readonly waitedMs: number
}

const moment = (): Moment => ({ at: performance.now(), waitedMs: waited() })

function waited(): number {
  try {
    return Number(readFileSync('/proc/self/schedstat', 'utf8').split(' ')[1]) / 1e6
  } catch {
    // Only Linux has this file.
    return 0
  }
}

function opened(): CheckedNode {
  if (current === undefined) throw new Error('not open')
  return current
}

/** Counts the messages of a transport. */
function countTraffic(transport: Transport): void {
  const publish = transport.publish.bind(transport)
  const open = transport.open.bind(transport)
  const start = transport.start.bind(transport)
  transport.publish = (message) => {
    traffic.published++
    broadcasts?.push(moment())
    return publish(message)
  }
  transport.open = (peer, purpose, signal) => {
    if (purpose === 'sync') traffic.syncs++
    return open(peer, purpose, signal)
  }
  transport.start = (events) =>
    start({
      ...events,
      gossip: (author, via, message) => {
        traffic.received++
        return events.gossip(author, via, message)
      },
    })
}

function watchLag(): void {
  let last = performance.now()
  setInterval(() => {
    const now = performance.now()
    const lagMs = now - last - LAG_PROBE_MS
    last = now
    worstLagMs = Math.max(worstLagMs, lagMs)
    if (lagMs > LAG_MS) reportEvent('lagged', { text: lagMs.toFixed(0) })
  }, LAG_PROBE_MS).unref()
}

function breakConnections(peers: readonly string[] | 'all'): void {
  for (const connection of opened().libp2p.getConnections()) {
    if (peers === 'all' || peers.includes(connection.remotePeer.toString())) {
      connection.abort(new Error('dropped on purpose'))
    }
  }
}

const visible = (): string[] => opened().registry.services().map(lineOf).sort()

function write(registry: Registry, each: Write): string {
  switch (each.kind) {
    case 'register': {
      const { name, version, metadata } = each
      const monitor = each.monitor === undefined ? undefined : monitorOf(each.monitor)
      const registration = registry.register({ name, version, metadata }, { monitor })
      registrations.set(each.key, registration)
      return registration.instance.id
    }
    case 'update':
      registrations.get(each.key)?.update({ metadata: each.metadata })
      return ''
    case 'unregister':
      registrations.get(each.key)?.unregister()
      registrations.delete(each.key)
      return ''
    case 'close monitor':
      monitors.get(each.monitor)?.close()
      monitors.delete(each.monitor)
      for (const [key, { active }] of registrations) if (!active) registrations.delete(key)
      return ''
    case 'end all':
      for (const registration of registrations.values()) registration.unregister()
      for (const monitor of monitors.values()) monitor.close()
      registrations.clear()
      monitors.clear()
      return ''
  }
}

function monitorOf(key: number): Monitor {
  const monitor = monitors.get(key) ?? new Monitor()
  monitors.set(key, monitor)
  return monitor
}

const quantile = (sorted: Float64Array, at: number): number =>
  sorted[Math.min(sorted.length - 1, Math.floor(at * sorted.length))] ?? 0

const commands = {
  async open(setup: Setup): Promise<{ id: string; address: string }> {
    const node = await openNode(setup, cut, countTraffic)
    const checker = new EventChecker(node.registry)
    current = { ...node, checker }
    process.on('warning', ({ name, message }) => {
      if (name !== 'ExperimentalWarning' && name !== 'DeprecationWarning')
        checker.fault(`${name}: ${message}`)
    })
    watchLag()
    standAlone()
    return { id: node.registry.tracker.id, address: node.libp2p.getMultiaddrs()[0]?.toString() ?? '' }
  },

  /** Makes all changes in one turn. Returns the id of each registered instance, and '' for other changes. */
  apply: (writes: readonly Write[]): string[] => writes.map((each) => write(opened().registry, each)),

  view(): View {
    const { registry, transport, checker } = opened()
    checker.compare()
    const nodes = registry.nodes()
    const rejected = Object.values(registry.tracker.rejected).reduce((sum, each) => sum + each, 0)
    return {
      id: registry.tracker.id,
      incarnation: nodes[0]?.incarnation ?? 0,
      neighbours: transport.neighbours().length,
      digest: createHash('sha256').update(visible().join('\n')).digest('hex'),
      nodes: nodes.map(({ id, incarnation, status, suspicion: suspect }) => ({
        id,
        incarnation,
        status,
        suspect,
      })),
      rejected: rejected + registry.rejected,
      faults: checker.faults,
    }
  },

  /** All visible instances, as lines. */
  visible,

  /** Breaks all connections, or those with some peers. */
  drop: (peers: readonly string[] | 'all'): void => breakConnections(peers),

  /** Blocks these peers until `heal`. */
  cut(peers: readonly string[]): void {
    for (const peer of peers) cut.add(peer)
    breakConnections(peers)
  },

  heal(): void {
    cut.clear()
  },

  record: (): void => opened().checker.record(),

  recorded: (): InstanceEvent[] => opened().checker.recorded(),

  /** Measures lookups of these names. Meanwhile, the node has something to send in every period. */
  async read(names: readonly string[], ms: number): Promise<Reading> {
    const { registry, checker } = opened()
    const changedBefore = checker.events['service_changed'] ?? 0
    const busy = registry.register({ name: `reader-${process.pid}`, version: '1.0.0' })
    const times: number[] = []
    broadcasts = []
    const first = moment()
    const startedAt = first.at
    let own = 0
    for (let index = 0, now = startedAt; now < startedAt + ms; now = performance.now()) {
      for (let each = 0; each < LOOKUPS_PER_TURN; each++, index++) {
        const before = performance.now()
        registry.lookup(names[index % names.length] ?? '')
        times.push(performance.now() - before)
      }
      busy.update({ metadata: { own: ++own } })
      await turn()
    }
    const published = [first, ...broadcasts, moment()]
    const gaps = published.slice(1).map(({ at, waitedMs }, index) => {
      const before = published[index] ?? first
      return { ms: at - before.at, ownMs: at - before.at - (waitedMs - before.waitedMs) }
    })
    broadcasts = undefined
    busy.unregister()
    const sorted = Float64Array.from(times).sort()
    const changes = (checker.events['service_changed'] ?? 0) - changedBefore - own
    return {
      lookups: times.length,
      medianUs: 1_000 * quantile(sorted, 0.5),
      p99Us: 1_000 * quantile(sorted, 0.99),
      changes,
      longestGapMs: Math.max(...gaps.map(({ ms: gapMs }) => gapMs)),
      longestOwnGapMs: Math.max(...gaps.map(({ ownMs }) => ownMs)),
    }
  },

  /** Updates these registrations in turn, `perSecond` times a second, in a burst every 10 ms. */
  async churn(keys: readonly number[], perSecond: number, ms: number): Promise<number> {
    const startedAt = performance.now()
    let done = 0
    for (let elapsed = 0; elapsed < ms; elapsed = performance.now() - startedAt) {
      for (const due = Math.floor((elapsed * perSecond) / 1_000); done < due; done++) {
        registrations.get(keys[done % keys.length] ?? -1)?.update({ metadata: { churn: done } })
      }
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
    return done
  },

  offer: (): Promise<void> => feed.offer(opened().registry),

  openResponses: (): number => feed.open,

  withdraw: (): void => feed.withdraw(),

  call: async (times: number): Promise<number> => (await (caller ??= openCaller(opened().registry)))(times),

  collect: (): void => globalThis.gc?.(),

  async sample(): Promise<Sample> {
    const { registry, transport, libp2p } = opened()
    const lagBefore = worstLagMs
    const taken = await sample(registry, libp2p, transport.neighbours().length)
    // Measuring blocks the event loop, which does not count.
    worstLagMs = lagBefore
    return taken
  },

  counts: (): Counts => ({ ...traffic, events: opened().checker.events, worstLagMs }),

  async close(): Promise<void> {
    await opened().registry.close()
  },
}

export type SoakCommands = typeof commands

serve(commands)
