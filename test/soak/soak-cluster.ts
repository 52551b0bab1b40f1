import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { bundled } from '../support/bundled.ts'
import { Fleet, type Child } from '../processes/fleet.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { Disturbances } from './disturbances.ts'
import { Member, type Life, type MemberSettings } from './member.ts'
import type { SoakCommands } from './worker.ts'

/** The default periods, all shortened, so that a purge takes only seconds. */
export const PERIODS = {
  broadcastPeriodMs: 250,
  downPeriodMs: 3_000,
  permdownPeriodMs: 8_000,
  syncPeriodMs: 3_000,
  probePeriodMs: 500,
  probeTimeoutMs: 500,
  maxLogWrites: 512,
} as const

const MESH = { maxBackoffMs: 500, memberGraceMs: 3_000 } as const

const SETTINGS: readonly MemberSettings[] = [
  { name: 'resident-1', stack: 'default', resident: true, flush: 'period' },
  { name: 'resident-2', stack: 'borrowed', resident: true, flush: 'period' },
  { name: 'guest-1', stack: 'default', resident: false, flush: 'eager' },
  { name: 'guest-2', stack: 'borrowed', resident: false, flush: 'period' },
  { name: 'guest-3', stack: 'default', resident: false, flush: 'eager' },
]

/** A process must end within this time after its registry has closed. */
const END_MS = 15_000

/** A cluster of five members. Two of them, the residents, run until the end. All disturbances are recorded. */
export class SoakCluster {
  readonly members: readonly Member[] = SETTINGS.map((settings) => new Member(settings))
  readonly disturbances = new Disturbances()
  readonly #folder: string
  /** Unique for each run, because a node of another run may take a port that becomes free. */
  readonly #clusterName: string
  readonly #fleet: Fleet<SoakCommands>

  private constructor(folder: string, script: URL) {
    this.#folder = folder
    this.#clusterName = basename(folder)
    this.#fleet = new Fleet<SoakCommands>(script, ['--expose-gc'])
  }

  static async open(): Promise<SoakCluster> {
    const folder = await mkdtemp(join(tmpdir(), 'rollcall-soak-'))
    const script = await bundled(new URL('./worker.ts', import.meta.url))
    const cluster = new SoakCluster(folder, script)
    cluster.#fleet.prepare(SETTINGS.length)
    for (const member of cluster.members)
      await cluster.start(member, { sameIdentity: false, samePort: false })
    return cluster
  }

  get residents(): Member[] {
    return this.members.filter(({ settings }) => settings.resident)
  }

  get guests(): Member[] {
    return this.members.filter(({ settings }) => !settings.resident)
  }

  /** The members whose process runs and can answer. */
  get running(): { readonly member: Member; readonly life: Life }[] {
    return this.members.flatMap((member) =>
      member.running === undefined ? [] : [{ member, life: member.running }],
    )
  }

  async start(
    member: Member,
    { sameIdentity, samePort }: { readonly sameIdentity: boolean; readonly samePort: boolean },
  ): Promise<void> {
    if (!sameIdentity) member.generation++
    const { lastAddress } = member
    const { child, id, address } =
      samePort && lastAddress !== undefined
        ? // Another process of the machine may have taken the port.
          await this.#open(member, lastAddress).catch(() => this.#open(member))
        : await this.#open(member)
    member.life = { child, id, address, services: new Map() }
    member.lastAddress = address
    this.disturbances.end(id)
    // Prepare the next process now, so that a restart is quick.
    if (!member.settings.resident || this.members.every(({ life }) => life !== undefined))
      this.#fleet.prepare(1)
  }

  /** Kills the process of a member with SIGKILL. */
  async kill(member: Member): Promise<void> {
    const { child, id } = this.#remove(member)
    this.disturbances.begin(id)
    await child.kill()
  }

  /** Closes the registry of a member. Its process must then end by itself. */
  async close(member: Member): Promise<void> {
    const { child, id } = this.#remove(member)
    this.disturbances.begin(id)
    await child.ask('close')
    const end = await Promise.race([child.ended, setTimeout(END_MS, undefined, { ref: false })])
    if (end?.code === 0) return
    const how = end === undefined ? `did not end within ${END_MS} ms` : `ended with ${JSON.stringify(end)}`
    throw new Error([`${member.name} was closed and ${how}; printed:`, ...child.lines].join('\n'))
  }

  /** SIGSTOP now, SIGCONT after a time. Returns at once. */
  stop(member: Member, ms: number): void {
    const { life } = member
    if (life === undefined) return
    this.disturbances.begin(life.id)
    life.child.signal('SIGSTOP')
    member.stopped = setTimeout(ms).then(() => {
      life.child.signal('SIGCONT')
      member.stopped = undefined
      this.disturbances.end(life.id)
    })
  }

  /** Breaks all connections of a member, or only those with another. */
  async drop(member: Member, other?: Member): Promise<void> {
    const { running } = member
    if (running === undefined) return
    const peer = other?.life?.id
    this.disturbances.add(running.id)
    await running.child.ask('drop', peer === undefined ? 'all' : [peer])
  }

  /** Splits the cluster until `heal`. All members must run. */
  async cut(side: readonly Member[], others: readonly Member[]): Promise<void> {
    const idsOf = (members: readonly Member[]) => members.flatMap(({ life }) => life?.id ?? [])
    for (const id of [...idsOf(side), ...idsOf(others)]) this.disturbances.begin(id)
    const cutOff = (from: readonly Member[], peers: readonly string[]) =>
      from.map(({ life }) => life?.child.ask('cut', peers))
    await Promise.all([...cutOff(side, idsOf(others)), ...cutOff(others, idsOf(side))])
  }

  async heal(): Promise<void> {
    await Promise.all(this.running.map(({ life }) => life.child.ask('heal')))
    for (const { life } of this.running) this.disturbances.end(life.id)
  }

  /** The members whose process ended by itself. */
  get crashed(): { readonly member: Member; readonly child: Child<SoakCommands> }[] {
    return this.members.flatMap((member) =>
      member.life?.child.end === undefined ? [] : [{ member, child: member.life.child }],
    )
  }

  async end(): Promise<void> {
    await this.#fleet.end()
    await rm(this.#folder, { recursive: true, force: true })
  }

  async #open(member: Member, listen?: string): Promise<Pick<Life, 'child' | 'id' | 'address'>> {
    const { name, stack, flush } = member.settings
    const child = this.#fleet.spawn()
    const opened = await child.ask('open', {
      stack,
      name,
      join: this.residents.flatMap(({ life }) => life?.address ?? []),
      identityFile: join(this.#folder, `${name}-${member.generation}`),
      mesh: { ...MESH, cluster: this.#clusterName },
      tracker: { ...PERIODS, flush },
      ...(listen === undefined ? {} : { listen }),
    })
    return { child, ...opened }
  }

  #remove(member: Member): Life {
    const { life } = member
    if (life === undefined) throw new Error(`${member.name} is dead`)
    member.life = undefined
    return life
  }
}

/** Time since a monotonic time, in ms. */
export const since = (at: number): number => monotonicNow() - at
