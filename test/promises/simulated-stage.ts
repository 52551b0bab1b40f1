import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { createRegistry, type Registry } from '../../src/index.ts'
import { Bandwidth } from '../../src/testing/bandwidth.ts'
import {
  MemoryNetwork,
  memoryTransport,
  SeededRandom,
  VirtualClock,
  type LinkMessage,
  type NodeClock,
} from '../../src/testing/index.ts'
import type { ConnectionEnd } from '../../src/testing/memory/connection.ts'
import { releasedProject } from '../released/project.ts'
import { FaultyClock } from './faulty-clock.ts'
import { addressOf, route, seedsOf } from './layout.ts'
import { Program } from './program.ts'
import type { Story } from './story.ts'
import { RepairTraffic } from './traffic.ts'
import { crosses, LOSS, type LinkFault } from './truth.ts'
import { IDS_WITH_ONE_TAG, type Stage } from './world.ts'

/** Nothing listens at the address of a firewall. */
const WALL = 'wall'
const hostAt = (address: string) => parseInt(address.slice('/memory/'.length))

/** An earlier release runs on the simulated network of this one, so it chooses its connections as this one does. */
async function createEarlier(
  release: string,
  options: Parameters<typeof createRegistry>[0],
): Promise<Registry> {
  const entry = resolve(await releasedProject(release), 'node_modules/rollcall/dist/index.js')
  const released = (await import(pathToFileURL(entry).href)) as { createRegistry: typeof createRegistry }
  return released.createRegistry(options)
}

const SOURCE = { createRegistry, MemoryNetwork, memoryTransport, VirtualClock }

/** The nodes and the simulated network of one version. */
export type Code = typeof SOURCE

interface StageOptions {
  readonly code?: Code
  readonly onStart?: (registry: Registry) => void
  readonly onPacket?: (message: LinkMessage, at: number) => void
}

export function simulatedStage(
  story: Story,
  { code = SOURCE, onStart, onPacket }: StageOptions = {},
): Stage & { messages(): number } {
  const clock = new code.VirtualClock()
  const random = new SeededRandom(story.seed).fork('stage')
  const kills: (() => void)[] = []
  let faults: readonly LinkFault[] = []
  const hosts = new Map<number, { clock: NodeClock; traffic: RepairTraffic }>()
  const traffics: RepairTraffic[] = []
  const links = new Map<string, Bandwidth>()
  let drainedAt = 0
  const shareOf = (host: number) =>
    Math.min(...faults.map(({ side, share = Infinity }) => (side.includes(host) ? share : Infinity)))
  const limitCpu = (host: number) => {
    if (story.steps.some((step) => step.do === 'slowCpu')) hosts.get(host)!.clock.limitCpu(shareOf(host))
  }
  const network = new code.MemoryNetwork({
    clock,
    realistic: true,
    redialMaxMs: story.maxBackoffMs,
    policy: (message) => {
      const { from, to } = message
      onPacket?.(message, clock.now())
      if (story.wall === 'drops' && to.endsWith(WALL)) return []
      let delayMs = random.between(1, 5)
      for (const fault of faults) {
        if (!crosses(fault, hostAt(from), hostAt(to))) continue
        const { kind, side } = fault
        if (kind === 'split' || (kind === 'cutOneWay' && side.includes(hostAt(from)))) return []
        if (kind === 'loss' && random.chance(LOSS)) return []
        delayMs += fault.delayMs ?? 0
        if (fault.bytesPerSecond === undefined) continue
        const link = links.get(from + to) ?? new Bandwidth()
        links.set(from + to, link)
        delayMs += link.delayMs(message, fault.bytesPerSecond, clock.now())
        drainedAt = Math.max(drainedAt, clock.now() + delayMs)
      }
      return [delayMs]
    },
  })
  const dial = network.dial.bind(network)
  network.dial = (attempt) => {
    hosts.get(hostAt(attempt.from.address))!.traffic.count('dials')
    return dial(attempt)
  }
  const ends = new Set<ConnectionEnd>()
  const listen = network.listen.bind(network)
  network.listen = (listener) => {
    const opened = listener.opened.bind(listener)
    listener.opened = (end) => {
      ends.add(end)
      opened(end)
    }
    listen(listener)
  }
  return {
    slackMs: 20,
    messages: () => traffics.reduce((sum, { counts }) => sum + counts.beats + counts.hints, 0),
    restartNat: (host) => {
      for (const end of ends)
        if ([end.local, end.remote].some(({ address }) => hostAt(address) === host)) end.receive = () => {}
    },
    drainedAt: () => drainedAt,
    now: () => clock.now(),
    run: (ms) => clock.advance(ms),
    setLinks: (active) => {
      faults = active
      for (const host of hosts.keys()) limitCpu(host)
    },
    end: () => kills.forEach((kill) => kill()),
    async start(life, id, report) {
      const { name, host, options } = life
      const own = { clock: clock.node(), random: random.fork(name) }
      const join = (life.seeds ?? seedsOf(story, host)).map((seed) => `/memory/${seed}`)
      const transport = code.memoryTransport(network, { ...own, id, address: `/memory/${host}`, join })
      const traffic = new RepairTraffic(
        life,
        story.size,
        () => clock.now(),
        (text) => report({ is: 'excess', text }, clock.now()),
      )
      traffics.push(traffic)
      traffic.watch(transport)
      hosts.set(host, { clock: own.clock, traffic })
      limitCpu(host)
      // Work that has begun under a limit keeps its slow pace after the limit has ended.
      const spend = own.clock.spend.bind(own.clock)
      let busyUntil = 0
      own.clock.spend = (cpuMs) => {
        busyUntil = Math.max(busyUntil, clock.now()) + cpuMs / shareOf(host)
        drainedAt = Math.max(drainedAt, busyUntil)
        for (const fault of faults)
          if (fault.share !== undefined && fault.side.includes(host))
            (fault.busyUntil ??= new Map()).set(host, busyUntil)
        spend(cpuMs)
      }
      const learn = transport.learn.bind(transport)
      const leadsTo = (address: string) =>
        `/memory/${route(story, host, addressOf(story, hostAt(address))) ?? `${hostAt(address)}${WALL}`}`
      transport.learn = (peer, addresses) => learn(peer, addresses.map(leadsTo))
      transport.addresses = () => [`/memory/${addressOf(story, host)}`]
      const faulty = story.speeds && new FaultyClock(own.clock, story.speeds[host]!)
      // The first random number is the last digit of the incarnation.
      const firstNumbers = IDS_WITH_ONE_TAG.includes(id) ? [0] : []
      const next = () => firstNumbers.pop() ?? own.random.next()
      const all = { ...options, clock: faulty ?? own.clock, random: { next }, name, transport }
      const registry = await (story.earlier?.hosts.includes(host) === true
        ? createEarlier(story.earlier.release, all)
        : code.createRegistry(all))
      const program = new Program(registry, (each) => report(each, clock.now()))
      const kill = () => {
        transport.crash()
        own.clock.kill()
        void registry.close()
      }
      kills.push(kill)
      onStart?.(registry)
      return {
        kill,
        inside: { registry, traffic },
        offer: (service, bytes) => program.offer(service, bytes),
        look: () => program.look(transport.neighbours()),
        pause: (ms, stops) => {
          own.clock.stall(ms)
          if (stops !== undefined) faulty!.stop(ms, stops)
        },
        stop: () => void registry.close(),
        stepWall: (ms) => own.clock.jumpWall(ms),
        close: async () => {
          const closing = { isDone: false }
          void registry.close().then(() => (closing.isDone = true))
          do await clock.advance(1)
          while (!closing.isDone)
        },
      }
    },
  }
}
