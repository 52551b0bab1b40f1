import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll } from 'vitest'
import { bundled } from '../support/bundled.ts'
import type { ChildCommands } from '../processes/child.ts'
import { stackOf, MIXED } from '../processes/cluster.ts'
import { Fleet, type Child, type Launch } from '../processes/fleet.ts'
import type { Setup } from '../processes/node.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { Host, SHORT, type Five } from './host.ts'
import { clockLibrary, raisePriority, Lab, type Attempt, type NetworkFaults } from './lab.ts'
import { expectSame, expectConnected } from './expectations.ts'

/** A starved process runs only for a part of each such interval. */
const TURN_MS = 200

interface HostsOptions {
  readonly size?: number
  /** Whether wall clocks can be set. */
  readonly clocks?: boolean
  /** Periods that replace those of `SHORT`. */
  readonly periods?: Pick<Setup, 'tracker' | 'mesh'>
}

/**
 * Provides a network of hosts for the tests of a `describe`, which run one after the other. The cluster has nodes of
 * default and borrowed nodes. All faults end with their test. If the test passes and all nodes still run, the next test uses
 * the same cluster.
 */
export function useHosts({ size = 5, clocks = false, periods = {} }: HostsOptions = {}) {
  const hosts = Array.from({ length: size }, (_, index) => new Host(index + 1))
  /** How far the wall clocks of hosts were moved, in ms. */
  const offsets = new Map<Host, number>()
  const starved = new Map<Host, { over: boolean }>()
  let folder = ''
  let lab: Lab
  let fleet: Fleet<ChildCommands>
  let reusable = false
  let settledMs = 0

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'rollcall-hosts-'))
    fleet = new Fleet(await bundled(new URL('../processes/child.ts', import.meta.url)))
    lab = await Lab.open(size)
  })

  afterAll(async () => {
    await fleet.end()
    await lab.close()
    await rm(folder, { recursive: true, force: true })
  })

  afterEach(async ({ task }) => {
    for (const each of starved.values()) each.over = true
    starved.clear()
    for (const host of hosts) if (host.isRunning) host.child.signal('SIGCONT')
    await Promise.all([
      lab.heal(),
      lab.clearFaults(),
      ...[...offsets.keys()].map((host) => jumpClock(host, 0)),
    ])
    reusable &&= task.result?.state === 'pass' && hosts.every(({ isRunning }) => isRunning)
  })

  const numbers = (of: readonly Host[]): number[] => of.map(({ number }) => number)
  const pathTo = (name: string): string => join(folder, name)

  async function end(host: Host): Promise<void> {
    if (host.isRunning) await host.child.kill()
  }

  /** Starts a process on a host ahead of time, so that `start` is quick. */
  async function prepare(host: Host, variables: Launch['env'] = {}): Promise<Child<ChildCommands>> {
    const env = { ...variables }
    if (clocks) {
      await jumpClock(host, offsets.get(host) ?? 0)
      Object.assign(env, {
        LD_PRELOAD: clockLibrary() ?? '',
        FAKETIME_TIMESTAMP_FILE: pathTo(`clock-${host.name}`),
        FAKETIME_NO_CACHE: '1',
        DONT_FAKE_MONOTONIC: '1',
      })
    }
    const child = fleet.spawn({ through: lab.on(host.number), env })
    raisePriority(child.pid)
    // It answers once its code is loaded.
    await child.ask('wallNow')
    return child
  }

  /** Starts the node of a host, with the same identity as before. Replaces a running one. Joins the first two hosts. */
  async function start(
    host: Host,
    setup: Partial<Setup> = {},
    prepared?: Child<ChildCommands>,
  ): Promise<void> {
    const child = prepared ?? (await prepare(host))
    await end(host)
    host.attach(child)
    const seeds = hosts.slice(0, 2).filter((seed) => seed !== host)
    const { id, incarnation } = await child.ask('open', {
      stack: stackOf(MIXED, host.number - 1),
      name: host.name,
      listen: host.address,
      join: seeds.map(({ address }) => address),
      identityFile: pathTo(`key-${host.name}`),
      ownTransport: true,
      ...setup,
      tracker: { ...SHORT.tracker, ...periods.tracker, ...setup.tracker },
      mesh: { ...SHORT.mesh, ...periods.mesh, ...setup.mesh },
    })
    host.id = id
    host.incarnation = incarnation
    host.instance = await child.ask('register', { name: host.name, version: '1.0.0' })
  }

  /** Returns all hosts as one cluster. They are connected and agree, and have no past events. */
  async function cluster(setup?: Partial<Setup>): Promise<Five> {
    if (!(reusable && setup === undefined && (await settles()))) {
      await Promise.all(hosts.map(end))
      const prepared = await Promise.all(hosts.map((host) => prepare(host)))
      // Start the first host alone. Otherwise, the first attempt of the others to join it would fail.
      await start(hosts[0]!, setup, prepared[0])
      await Promise.all(hosts.slice(1).map((host, index) => start(host, setup, prepared[index + 1])))
      const at = monotonicNow()
      await settle()
      settledMs = monotonicNow() - at
    }
    // The next test cannot use a cluster with special settings.
    reusable = setup === undefined
    for (const { child } of hosts) child.events.length = 0
    return hosts as unknown as Five
  }

  const settles = (): Promise<boolean> =>
    settle(10_000).then(
      () => true,
      () => false,
    )

  async function settle(deadlineMs?: number): Promise<void> {
    await expectConnected(hosts, deadlineMs)
    await expectSame(hosts, hosts, deadlineMs)
  }

  /** Sets the wall clock of a host to this offset from the true time. */
  async function jumpClock(host: Host, byMs: number): Promise<void> {
    offsets.set(host, byMs)
    const file = pathTo(`clock-${host.name}`)
    // The process may read the file at any time, so the file must always be complete.
    await writeFile(`${file}.next`, `${byMs < 0 ? '' : '+'}${byMs / 1_000}s\n`)
    await rename(`${file}.next`, file)
  }

  return {
    hosts,
    cluster,
    start,
    prepare,
    jumpClock,
    /** A path in a folder that exists as long as the hosts. */
    pathTo,

    /** Blocks all traffic between two groups. */
    partition: async (ones: readonly Host[], others: readonly Host[]): Promise<void> => {
      await Promise.all([lab.cut(numbers(ones), numbers(others)), lab.cut(numbers(others), numbers(ones))])
    },
    /** Blocks all traffic from the first group to the second, but not back. */
    oneWay: (ones: readonly Host[], others: readonly Host[]) => lab.cut(numbers(ones), numbers(others)),
    /** The firewall of a host rejects the TCP packets that match a condition of nftables, until `heal`. */
    reject: (host: Host, condition: string, hook: 'input' | 'output' = 'input', answer = 'with tcp reset') =>
      lab.addRule(host.number, hook, `${condition} meta l4proto tcp reject ${answer}`),
    heal: () => lab.heal(),
    /** The first words of a command line that runs on a host. */
    on: (host: Host) => lab.on(host.number),

    /** Adds faults to all traffic, or only from the first group to the second. */
    addFaults: (faults: NetworkFaults, ones: readonly Host[] = hosts, others: readonly Host[] = hosts) =>
      lab.addFaults(faults, numbers(ones), numbers(others)),
    clearFaults: () => lab.clearFaults(),

    /** The connection attempts since the last call. */
    attempts: (): Promise<readonly Attempt[]> => lab.attempts(),

    /** Resets the connections between two hosts. Returns how many there were. */
    killConnection: (one: Host, other: Host) => lab.breakConnections(one.number, other.ip),

    /** Stops the process of a host, but not its kernel. Returns the time, in monotonic ms. */
    freeze: (host: Host): number => host.child.signal('SIGSTOP'),
    thaw: (host: Host): number => host.child.signal('SIGCONT'),

    /** From now on, the process of a host gets only this share of a CPU. */
    starve: (host: Host, share: number): void => {
      const state = { over: false }
      starved.set(host, state)
      const { child } = host
      void (async () => {
        while (!state.over && child.end === undefined) {
          child.signal('SIGSTOP')
          await setTimeout((1 - share) * TURN_MS)
          child.signal('SIGCONT')
          await setTimeout(share * TURN_MS)
        }
        child.signal('SIGCONT')
      })()
    },

    /** Ends `starve`. */
    relieve: (host: Host): void => {
      const state = starved.get(host)
      if (state !== undefined) state.over = true
    },

    /** How long the last new cluster took to agree. This shows how busy the machine is. */
    settledMs: (): number => settledMs,

    /** Kills the process of a host with SIGKILL. Returns the time. */
    kill: (host: Host): Promise<number> => host.child.kill(),

    /** How many frames the switch received, and how many of them it dropped. */
    counts: () => lab.counts(),
  }
}
