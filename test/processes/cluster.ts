import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest'
import { bundled } from '../support/bundled.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import type { ChildCommands } from './child.ts'
import { Fleet, until, type Child } from './fleet.ts'
import type { Setup, Stack } from './node.ts'
import type { ChildEvent } from './child-protocol.ts'

export const PERIOD_MS = 200

/** A process that waits for a CPU must not look dead. So only tests of silent nodes use a shorter down period. */
const TRACKER = {
  broadcastPeriodMs: PERIOD_MS,
  downPeriodMs: 30_000,
  permdownPeriodMs: 120_000,
  syncPeriodMs: 1_000,
  // A neighbour that waits for a CPU must still receive the goodbye.
  leaveTimeoutMs: 10_000,
} as const satisfies Setup['tracker']

/** For tests that wait until a silent node is down. */
export const DOWN_MS = 4_000
export const SOON_DOWN = { tracker: { downPeriodMs: DOWN_MS } } as const satisfies Partial<Setup>

/** On a busy machine, a process may wait this long for a CPU. */
export const SLACK_MS = 2_000

/** A process with an open registry. */
export interface Member {
  readonly name: string
  readonly id: string
  readonly address: string
  readonly incarnation: number
  readonly child: Child<ChildCommands>
}

/** The kinds of the first, second, third … node of a cluster with both. Most tests use such a cluster. */
export const MIXED = ['borrowed', 'default'] as const satisfies readonly Stack[]

/** For tests that need each kind on its own as well. */
export const STACKS = [
  { title: 'default nodes', stacks: ['default'] },
  { title: 'borrowed nodes', stacks: ['borrowed'] },
  { title: 'both kinds of node', stacks: MIXED },
] as const satisfies readonly { readonly title: string; readonly stacks: readonly Stack[] }[]

export const stackOf = (stacks: readonly Stack[], index: number): Stack =>
  stacks[index % stacks.length] ?? 'default'

let fleet: Fleet<ChildCommands> | undefined
let folder: string | undefined

function fleetOfTest(): Fleet<ChildCommands> {
  if (fleet === undefined) throw new Error('no test is running')
  return fleet
}

/** Provides processes and a folder for each test, or for all tests of a `describe`, and removes them afterwards. */
export function useProcesses(scope: 'each' | 'all' = 'each'): void {
  const [before, after] = scope === 'each' ? [beforeEach, afterEach] : [beforeAll, afterAll]
  before(async () => {
    fleet = new Fleet(await bundled(new URL('./child.ts', import.meta.url)))
    folder = await mkdtemp(join(tmpdir(), 'rollcall-'))
  })
  after(async () => {
    await fleet?.end()
    await rm(folder ?? '', { recursive: true, force: true })
  })
}

/** A path in the folder of the test. */
export const pathTo = (name: string): string => join(folder ?? '', name)

/** A process without a registry yet. */
export const startProcess = (): Child<ChildCommands> => fleetOfTest().spawn()

/** Starts processes ahead of time, so that later calls of `start` are quick. */
export const prepare = (count: number): void => fleetOfTest().prepare(count)

/** Adds the cluster name and the periods of these tests to a setup. */
export const withDefaults = (setup: Setup): Setup => ({
  ...setup,
  mesh: { cluster: CLUSTER, maxBackoffMs: 500, ...setup.mesh },
  tracker: { ...TRACKER, ...setup.tracker },
})

/** Opens a registry in a new process. */
export async function start(setup: Setup): Promise<Member> {
  return open(startProcess(), setup)
}

/** Opens a registry in a running process. */
export async function open(child: Child<ChildCommands>, setup: Setup): Promise<Member> {
  const { id, addresses, incarnation } = await child.ask('open', withDefaults(setup))
  return { name: setup.name, id, address: addresses[0] ?? '', incarnation, child }
}

/**
 * Starts nodes that join the first of them. Each registers the service `shared` and one with its own name.
 *
 * @param setup - for all nodes, or a function that returns the setup of a node by its index
 */
export async function cluster(
  size: number,
  stacks: readonly Stack[],
  setup: Partial<Setup> | ((index: number) => Partial<Setup>) = {},
): Promise<Member[]> {
  const named = (index: number): Setup => ({
    stack: stackOf(stacks, index),
    name: `n${index}`,
    ownTransport: true,
    ...(typeof setup === 'function' ? setup(index) : setup),
  })
  prepare(size)
  const seed = await start(named(0))
  const others = Array.from({ length: size - 1 }, (_, index) =>
    start({ ...named(index + 1), join: [seed.address] }),
  )
  const members = [seed, ...(await Promise.all(others))]
  // Nodes that are not connected with a killed node notice its death later.
  for (const { child, name } of members) {
    await until(async () => (await child.ask('neighbours'))?.length === size - 1, {
      what: `${name} has ${size - 1} neighbours`,
    })
  }
  for (const { child, name } of members) {
    await child.ask('register', { name: 'shared', version: '1.0.0' })
    await child.ask('register', { name, version: '1.0.0' })
  }
  await allSee(members, 'shared', members)
  for (const each of members) await allSee(members, each.name, [each])
  return members
}

/** Waits until every observer finds exactly these providers of a service. */
export async function allSee(
  observers: readonly Member[],
  service: string,
  providers: readonly Member[],
  deadlineMs?: number,
): Promise<void> {
  const expected = providers.map(({ id }) => id).sort()
  for (const { child, name } of observers) {
    let found: string[] = []
    await until(
      async () => {
        found = (await child.ask('providersOf', service)).sort()
        return JSON.stringify(found) === JSON.stringify(expected)
      },
      {
        what: () =>
          `${name} finds ${service} at ${expected.join(', ')}, but found ${found.join(', ')}; last events:\n` +
          child.events
            .slice(-40)
            .map((each) => JSON.stringify(each))
            .join('\n'),
        ...(deadlineMs === undefined ? {} : { deadlineMs }),
      },
    )
  }
}

/** Registers a service on a member. Returns the id of the instance. */
export const register = ({ child }: Member, name: string): Promise<string> =>
  child.ask('register', { name, version: '1.0.0' })

/** The events of a service that an observer has seen, in order. `since` skips the first ones. */
export const serviceEvents = (observer: Member, service: string, since = 0): ChildEvent[] =>
  observer.child.events
    .slice(since)
    .filter(({ kind, name }) => (kind === 'service_up' || kind === 'service_down') && name === service)

/** Waits for a time in which something must not happen. */
export const wait = (ms: number): Promise<void> => setTimeout(ms)

/** Prints measured times. */
export function print(what: string, timesMs: readonly number[]): void {
  const sorted = [...timesMs].sort((a, b) => a - b)
  const shown = sorted.map((ms) => ms.toFixed(0)).join(', ')
  process.stdout.write(`      ${what}: ${shown} ms\n`)
}
