import { setImmediate, setTimeout } from 'node:timers/promises'
import type { RegistrationHandle, Registry, Transport } from '../../src/index.ts'
import { SERVICE_TOPIC } from '../../src/registry/definition/instance.ts'
import { openNode, type Setup } from '../../test/processes/node.ts'
import { monotonicNow, serve } from '../../test/processes/child-protocol.ts'
import { collectGarbage, serviceNumber } from '../services.ts'
import { takeBlocks, watchLoop } from './blocks.ts'
import { tap } from './tap.ts'
import { UNSIGNED, withoutSignatures } from './without-signatures.ts'

// A node of the measured cluster. Times are monotonic ms. All processes of a machine share this clock.

/** A `service_up` or `service_down` event, and whether a lookup found the service at that moment. */
export interface Seen {
  readonly at: number
  readonly name: string
  readonly found: boolean
  readonly reason: string | undefined
}

/** What `change` writes into a service. */
interface ChangeMetadata {
  /** The number of the change. */
  readonly change: number
  /** Monotonic ms. */
  readonly changedAt: number
}

let registry: Registry | undefined
let transport: Transport | undefined
let firstConnectedAt: number | undefined
let disconnectedAt: number | undefined
let chunks = 0
/** Number of services of other nodes in the replica, and when it changed. */
let serviceCount = 0
const countHistory: { readonly count: number; readonly at: number }[] = []
let seen: Seen[] = []
const registrations: RegistrationHandle[] = []
/** Number of changes that `change` has made. */
let changes = 0
/** Ms from each change of another node to its event. */
let delays: number[] = []

function opened(): Registry {
  if (registry === undefined) throw new Error('not open')
  return registry
}

function recordEvents(): void {
  opened().on('service_up', ({ instance: { name } }) => {
    seen.push({ at: monotonicNow(), name, found: opened().lookup(name).ok, reason: undefined })
  })
  opened().on('service_down', ({ instance: { name }, reason }) => {
    seen.push({ at: monotonicNow(), name, found: opened().lookup(name).ok, reason })
  })
}

/** Counts the services of other nodes. Uses `diff`, which is one event per frame instead of one per entry. */
function countServices(): void {
  const self = opened().tracker.id
  opened().tracker.on('diff', ({ node, joins, leaves }) => {
    if (node === self) return
    serviceCount += servicesIn(joins) - servicesIn(leaves)
    countHistory.push({ count: serviceCount, at: monotonicNow() })
  })
}

function recordChanges(): void {
  opened().on('service_changed', ({ instance: { metadata } }) => {
    delays.push(monotonicNow() - (metadata as unknown as ChangeMetadata).changedAt)
  })
}

/** Copies nothing, because it runs within the blocks that are measured. */
function servicesIn(entries: readonly { readonly topic: string }[]): number {
  let count = 0
  for (const { topic } of entries) if (topic === SERVICE_TOPIC) count++
  return count
}

const commands = {
  async open(setup: Setup, recording: 'events' | 'changes' | 'counts' | 'none') {
    const node = await openNode({ ...setup, ownTransport: true }, (made) =>
      tap(process.env[UNSIGNED] === undefined ? made : withoutSignatures(made), {
        connected: () => {
          if (firstConnectedAt !== undefined) return
          firstConnectedAt = monotonicNow()
          takeBlocks()
        },
        disconnected: () => {
          disconnectedAt = monotonicNow()
        },
        chunk: () => chunks++,
      }),
    )
    registry = node.registry
    transport = node.transport
    if (recording === 'events') recordEvents()
    if (recording === 'changes') recordChanges()
    if (recording === 'counts') countServices()
    return { id: registry.tracker.id, address: registry.nodes()[0]?.addresses[0] ?? '' }
  },

  /** Registers a service. Returns the time just before. */
  register(name: string): number {
    const at = monotonicNow()
    opened().register({ name, version: '1.0.0', address: '10.0.0.7:4000' })
    return at
  },

  /** Registers `count` services with different names and about 150 bytes of meta each. */
  async registerMany(prefix: string, count: number): Promise<void> {
    for (let index = 0; index < count; index++) {
      registrations.push(opened().register(serviceNumber(prefix, index)))
      if (index % 500 === 0) await setImmediate()
    }
  },

  /** Changes the services of `registerMany` in turn, at an even rate. */
  async change(perSecond: number, seconds: number): Promise<void> {
    const startedAt = monotonicNow()
    const first = changes
    const last = first + perSecond * seconds
    while (changes < last) {
      const due = Math.min(last, first + ((monotonicNow() - startedAt) / 1_000) * perSecond)
      for (; changes < due; changes++) {
        const metadata = { change: changes, changedAt: monotonicNow() } satisfies ChangeMetadata
        registrations[changes % registrations.length]?.update({ metadata })
      }
      await setTimeout(1)
    }
  },

  /** Returns the number of services that have their change number `first` or a later one. */
  changedSince(first: number): number {
    const numbers = opened()
      .services()
      .map(({ metadata }) => (metadata as unknown as Partial<ChangeMetadata>).change ?? -1)
    return numbers.filter((change) => change >= first).length
  },

  /** Returns how long each change took since the last call, ms. */
  takeDelays(): number[] {
    const taken = delays
    delays = []
    return taken
  },

  /** Number of other nodes that are up. */
  othersUp: () =>
    opened()
      .nodes()
      .filter(({ status }) => status === 'up').length - 1,

  neighbours: () => transport?.neighbours().length ?? 0,

  found: (name: string) => opened().lookup(name).ok,

  services: () => opened().tracker.list(SERVICE_TOPIC).length,

  /** Returns the events since the last call. */
  takeSeen(): Seen[] {
    const taken = seen
    seen = []
    return taken
  },

  /** Returns when the last connection to a node was closed. */
  disconnectedAt: () => disconnectedAt,

  /** Returns when the node was first connected, and when it first had `count` services of other nodes. */
  filled: (count: number) => ({
    connectedAt: firstConnectedAt,
    filledAt: countHistory.find((each) => each.count >= count)?.at,
  }),

  watchLoop,

  takeBlocks,

  collect(): void {
    collectGarbage()
  },

  chunks: () => chunks,

  gossipSent: () => opened().diagnostics().traffic.gossip.sent,

  /** Closes the registry. Returns the time just before. */
  async close(): Promise<number> {
    const at = monotonicNow()
    await opened().close()
    return at
  },
}

export type WorkerCommands = typeof commands

serve(commands)
