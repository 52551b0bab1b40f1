import { closeSync, openSync, writeSync } from 'node:fs'
import { setImmediate as turn, setTimeout } from 'node:timers/promises'
import type { RegistrationHandle, Registry, ServicePatch, ServiceSpec, Transport } from '../../src/index.ts'
import type { Load } from '../../src/base/time/load.ts'
import { takeLongestBlockMs } from './longest-block.ts'
import { openNode, type Setup } from './node.ts'
import { pausedMsBetween } from './pauses.ts'
import { monotonicNow, serve, standAlone, reportEvent, waitedForCpuMs } from './child-protocol.ts'

// A registry in a process of its own, for tests that stop, kill and restart it.

const files: number[] = []
const lookups = { all: 0, failed: 0 }
/** What the probe of `registerProbed` finds. */
let isWell = true

let registry: Registry | undefined
let transport: Transport | undefined
let load: Load | undefined
/** The active resources of the process before it has a registry. */
let resourcesBefore: readonly string[] = []
const registrations = new Map<string, RegistrationHandle>()

function opened(): Registry {
  if (registry === undefined) throw new Error('not open')
  return registry
}

/** Keeps the measure of load that the tracker gives to its transport. */
function keepLoad(made: Transport): Transport {
  const start = made.start.bind(made)
  made.start = (events) => {
    load = events.load
    return start(events)
  }
  return made
}

/** Reports every event to the parent. */
function forwardEvents({ tracker, ...rest }: { tracker: Registry['tracker']; registry: Registry }): void {
  const services = rest.registry
  services.on('service_up', ({ instance: { node, name, id } }) =>
    reportEvent('service_up', { node, name, text: id }),
  )
  services.on('service_down', ({ instance: { node, name, id }, reason }) => {
    reportEvent('service_down', { node, name, reason, text: id })
  })
  services.on('service_changed', ({ instance: { node, name, id, metadata, state } }) => {
    reportEvent('service_changed', { node, name, reason: state, text: `${id} ${JSON.stringify(metadata)}` })
  })
  tracker.on('node_purged', ({ node: { id, name, incarnation } }) =>
    reportEvent('node_purged', { node: id, name, incarnation }),
  )
  tracker.on('node_up', ({ node: { id, name, incarnation } }) =>
    reportEvent('node_up', { node: id, name, incarnation }),
  )
  tracker.on('node_down', ({ node: { id, name, incarnation }, reason }) => {
    reportEvent('node_down', { node: id, name, incarnation, reason })
  })
  tracker.on('node_suspected', ({ node: { id }, reason }) =>
    reportEvent('node_suspected', { node: id, reason }),
  )
  tracker.on('node_recovered', ({ node: { id } }) => reportEvent('node_recovered', { node: id }))
  tracker.on('isolated', ({ silent, known }) => reportEvent('isolated', { text: `${silent} of ${known}` }))
  tracker.on('name_conflict', ({ older, newer }) =>
    reportEvent('name_conflict', { node: older.id, text: newer.id }),
  )
  tracker.on('rejected', ({ from, code, message }) =>
    reportEvent('rejected', { node: from, code, text: message }),
  )
  tracker.on('problem', ({ where, error }) =>
    reportEvent('problem', { node: where, code: error.code, text: error.message }),
  )
  tracker.on('error', ({ code, message }) => reportEvent('error', { code, text: message }))
}

const commands = {
  /** Starts the registry. */
  async open(setup: Setup) {
    resourcesBefore = process.getActiveResourcesInfo()
    const opening = openNode(setup, keepLoad)
    const node = await opening
    registry = node.registry
    transport = node.transport
    forwardEvents({ registry, tracker: registry.tracker })
    standAlone()
    const [self] = registry.nodes()
    return { id: registry.tracker.id, addresses: self?.addresses ?? [], incarnation: self?.incarnation ?? 0 }
  },

  register(spec: ServiceSpec): string {
    const registration = opened().register(spec)
    registrations.set(registration.instance.id, registration)
    return registration.instance.id
  },

  /** Registers a service whose readiness probe succeeds while `isWell`. */
  registerProbed(spec: ServiceSpec, isWellNow: boolean): string {
    isWell = isWellNow
    const readiness = { check: () => isWell, periodMs: 100, timeoutMs: 100, rise: 2 }
    const { instance } = opened().register(spec, { health: { readiness, maxRecoveryDelayMs: 0 } })
    return instance.id
  },

  heal(): void {
    isWell = true
  },

  /** Registers this many services, and closes the registry in the same turn. */
  async burst(count: number): Promise<void> {
    for (let index = 0; index < count; index++)
      opened().register({ name: `burst-${index}`, version: '1.0.0' })
    await opened().close()
  },

  update(id: string, patch: ServicePatch): void {
    registrations.get(id)?.update(patch)
  },

  unregister(id: string): void {
    registrations.get(id)?.unregister()
  },

  lookup: (name: string, requirement?: string) => opened().lookup(name, requirement),

  /** Ids of the nodes that lookups of a service return. */
  returned(name: string): string[] {
    const answers = Array.from({ length: 2 * opened().lookupAll(name).length }, () => opened().lookup(name))
    return [...new Set(answers.flatMap((answer) => (answer.ok ? [answer.service.node] : [])))].sort()
  },

  /** Changes the secret of the running node. */
  changeSecret(secret: readonly string[]): void {
    opened().reload({ secret })
  },

  /** From now on, looks up a service every ms. */
  startLookups(name: string): void {
    setInterval(() => {
      lookups.all++
      if (!opened().lookup(name).ok) lookups.failed++
    }, 1).unref()
  },

  lookups: () => lookups,

  /** Opens files until the process has reached its limit. */
  takeFiles(): void {
    try {
      for (;;) files.push(openSync('/dev/null', 'r'))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EMFILE') throw error
    }
  },

  freeFiles(): void {
    for (const file of files.splice(0)) closeSync(file)
  },

  /** Ids of the nodes that offer a service. */
  providersOf: (name: string): string[] =>
    opened()
      .lookupAll(name)
      .map(({ node }) => node),

  nodes: () => opened().nodes(),

  /** Only the number, because a list of thousands of nodes would block the event loop. */
  nodeCount: (): number => opened().nodes().length,

  diagnostics: () => opened().tracker.diagnostics(),

  examine: (timeoutMs: number) => opened().examine({ timeoutMs }),

  freeze: (isFrozen: boolean): void => (isFrozen ? opened().freeze() : opened().unfreeze()),

  /** From now on, the option `authorize` refuses only this service. */
  refuse(service: string): void {
    opened().reload({ authorize: (_, { name }) => name !== service })
  },

  neighbours: () => transport?.neighbours(),

  /** The factor by which recent delays lengthen the waits of the node. Undefined if the registry created the transport. */
  stretch: () => load?.stretch,

  /** All nodes that are up and all services, one per line. */
  view: (): string[] => [
    ...opened()
      .nodes()
      .filter(({ status }) => status === 'up')
      .map(({ id, name, incarnation }) => `node ${id} ${name} incarnation ${incarnation}`),
    ...opened()
      .services()
      .map(
        ({ id, name, version, node, state, metadata }) =>
          `service ${id} ${name} ${version} of ${node} ${state} ${JSON.stringify(metadata)}`,
      ),
  ],

  /** Ms of CPU that the process has used. */
  cpuMs: (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1_000,

  waitedForCpuMs,

  takeLongestBlockMs,

  /** Memory of the process, bytes. */
  memory: (): number => process.memoryUsage().rss,

  wallNow: (): number => Date.now(),

  closed: () => opened().closed,

  pausedMsBetween,

  /** Closes the registry twice. The process must then end by itself. The last line that it prints contains the time. */
  async close() {
    const began = monotonicNow() - waitedForCpuMs()
    const first = opened().close()
    const same = opened().close() === first
    await first
    const closedAt = monotonicNow()
    const waitedMs = waitedForCpuMs()
    await opened().close()
    return { tookMs: closedAt - waitedMs - began, closedAt, waitedMs, same, left: await resources() }
  },

  /** Opens a registry and closes it at once. */
  async openAndClose(setup: Setup) {
    resourcesBefore = process.getActiveResourcesInfo()
    const node = await openNode(setup, (made) => made)
    standAlone()
    await node.registry.close()
    return { closedAt: monotonicNow(), waitedMs: waitedForCpuMs(), left: await resources() }
  },

  /** From now on, SIGTERM closes the registry. */
  closeOnTerm(): void {
    process.once('SIGTERM', () => void opened().close())
  },

  /** From now on, SIGTERM shuts the registry down. The last call to its services takes `callMs`. */
  shutDownOnTerm({ graceMs, callMs }: { graceMs: number; callMs: number }): void {
    void opened().shutdown({ signals: ['SIGTERM'], graceMs, settleMs: 100, until: () => setTimeout(callMs) })
  },

  /** Adds a listener for SIGTERM that only reports it. */
  listenForTerm(): void {
    process.on('SIGTERM', () => reportEvent('terminated'))
  },

  exit(): void {
    setImmediate(() => process.exit(0))
  },

  /** Throws an error that nothing catches. */
  crash(): void {
    setImmediate(() => {
      throw new Error('crashed on purpose')
    })
  },
}

export type ChildCommands = typeof commands

/**
 * The active resources that are new since the registry was opened, without the pipes to the parent. Resources that are
 * closed stay active until the end of the turn, so this waits for some turns.
 */
async function resources(): Promise<readonly string[]> {
  for (let turns = 0; turns < 3; turns++) await turn()
  const known = [...resourcesBefore]
  return process.getActiveResourcesInfo().filter((each) => {
    if (each === 'PipeWrap') return false
    const at = known.indexOf(each)
    if (at >= 0) known.splice(at, 1)
    return at < 0
  })
}

process.on('exit', () => {
  // Only synchronous writes work at this time.
  writeSync(1, `exit at ${monotonicNow()}, waited ${waitedForCpuMs()}\n`)
})

serve(commands)
