import type { Registry } from '../../src/index.ts'
import { SeededRandom } from '../../src/testing/index.ts'
import { seedsOf } from './layout.ts'
import type { Report } from './program.ts'
import { periodsOf, type Action, type Options, type Story } from './story.ts'
import type { RepairTraffic } from './traffic.ts'
import { isOverload, Life, Truth, type LinkFault } from './truth.ts'

/** They have the same first tag in the lowest incarnation that a simulation can start with. */
export const IDS_WITH_ONE_TAG = ['t15281', 't57350']

export interface Process {
  /** Only in the simulation. */
  readonly inside?: { readonly registry: Registry; readonly traffic: RepairTraffic }
  offer(service: string, bytes?: number): void
  look(): void
  pause(ms: number, stops?: 'monotonic' | 'both'): void
  kill(): Promise<void> | void
  close(): Promise<void>
  /** Only in the simulation: begins to close, while the story goes on. */
  stop?(): void
  /** Only in the simulation. */
  stepWall?(ms: number): void
}

/** Where a story is played: in the simulation, or on real hosts. */
export interface Stage {
  readonly slackMs: number
  now(): number
  /** When the slow links have delivered all that they hold, and the slow processes have done the work that they have begun. */
  drainedAt?(): number
  run(ms: number): Promise<void>
  /** Processes with the same `identity` have the same node id. */
  start(life: Life, identity: string, report: (report: Report, at: number) => void): Promise<Process>
  setLinks(faults: readonly LinkFault[]): Promise<void> | void
  restartNat?(host: number): void
  end(): Promise<void> | void
}

type Receiver = (observer: Life, report: Report, at: number) => void

/** Does to the stage what the story says, and writes it into the truth. */
export class World {
  readonly story: Story
  readonly #stage: Stage
  readonly truth: Truth
  readonly #receive: Receiver
  readonly #random: SeededRandom
  readonly hosts: { life: Life; process: Process; identity: string; outage?: LinkFault }[] = []
  readonly #agenda: { at: number; act: () => unknown }[] = []
  readonly #reports: Parameters<Receiver>[] = []
  readonly #activeFaults = new Set<LinkFault>()
  #writes = 0

  constructor(story: Story, stage: Stage, receive: Receiver) {
    this.story = story
    this.#stage = stage
    this.truth = new Truth(story)
    this.#receive = receive
    this.#random = new SeededRandom(story.seed).fork('join')
  }

  async startAll(): Promise<void> {
    for (const [host, options] of this.story.options.entries()) await this.#start(host, options, false)
  }

  async playSteps(): Promise<void> {
    const { story } = this
    for (const step of story.steps) this.#after(step.atMs, () => this.act(step))
    while (this.#agenda.length > 0) await this.step()
    // Without their seeds, the others may have no way to each other.
    for (const seed of new Set(story.options.flatMap((_, host) => seedsOf(story, host))))
      if (this.hosts[seed]!.life.diedAt < Infinity) await this.#start(seed, story.options[seed]!, false)
  }

  now(): number {
    return this.#stage.now()
  }

  async run(ms: number): Promise<void> {
    const end = { isReached: false }
    this.#after(ms, () => (end.isReached = true))
    while (!end.isReached) await this.step()
  }

  /** Runs until the next action, but at most for a quarter of a down period. Then each program reports what it sees. */
  async step(): Promise<void> {
    const stepMs = Math.min(...this.story.options.map((options) => periodsOf(options).downPeriodMs)) / 4
    const untilNextMs = (this.#agenda[0]?.at ?? Infinity) - this.#stage.now()
    await this.#stage.run(Math.max(0, Math.min(stepMs, untilNextMs)))
    for (const { life, process } of Object.values(this.hosts)) if (this.#runs(life)) process.look()
    for (const report of this.#reports.splice(0)) this.#receive(...report)
    if (untilNextMs <= stepMs) await this.#agenda.shift()!.act()
  }

  #after(ms: number, act: () => unknown): void {
    this.#agenda.push({ at: this.#stage.now() + ms, act })
    this.#agenda.sort((a, b) => a.at - b.at)
  }

  #runs({ diedAt, pauses }: Life): boolean {
    return diedAt === Infinity && (pauses.at(-1)?.to ?? -1) < this.#stage.now()
  }

  async act(action: Action): Promise<void> {
    const now = this.#stage.now()
    if ('side' in action) {
      const fault = { ...action, kind: action.do, from: now, to: now + action.ms }
      this.#after(action.ms, () => this.#endFault(fault))
      return this.#beginFault(fault)
    }
    if (action.do === 'start') return this.#start(action.host, action.options, false)
    if (action.do === 'stepWall') {
      for (const each of action.hosts) this.hosts[each]?.process.stepWall!(action.byMs)
      return
    }
    const host = this.hosts[action.host]
    // A shortened story may lack its start.
    if (host === undefined) return
    const { life, process } = host
    if (action.do === 'failWithNeighbours') {
      const lost = this.truth.living.filter((each) => each === life || life.wasConnected(each, now))
      // Somebody must be left to watch.
      if (lost.length < this.truth.living.length)
        for (const each of lost) await this.act({ do: action.how, host: each.host })
      return
    }
    if (action.do === 'restartNat') {
      life.natRestarts.push(now)
      this.#stage.restartNat!(action.host)
      return
    }
    const end = async (how: 'kill' | 'close') => {
      if (life.diedAt < Infinity) return
      life.diedAt = this.#stage.now()
      life.end = host.outage === undefined ? how : 'loseHost'
      await process[how]()
    }
    if (action.do === 'stop' && this.#runs(life)) {
      life.diedAt = now
      life.end = 'close'
      process.stop!()
    } else if ('options' in action) {
      await end(action.do === 'replace' && this.#runs(life) ? 'close' : 'kill')
      await this.#start(action.host, action.options, action.keepsId)
    } else if ('ms' in action) {
      if (!this.#runs(life)) return
      const ms = action.do === 'pause' ? action.ms : action.ms + this.#stage.slackMs
      life.pauses.push({ from: now, to: now + ms })
      process.pause(ms, action.stops)
      this.#after(action.ms, () => action.do === 'hangAndKill' && end('kill'))
    } else if (action.do !== 'write') {
      if (action.do === 'loseHost' && host.outage === undefined)
        await this.#beginFault(
          (host.outage = { kind: 'split', side: [action.host], from: now, to: Infinity }),
        )
      await end(action.do === 'close' && this.#runs(life) ? 'close' : 'kill')
    } else if (this.#runs(life)) this.#write(life, process, action.bytes)
  }

  #write(life: Life, process: Process, bytes?: number): void {
    life.service = `${life.name}-${++this.#writes}`
    process.offer(life.service, bytes)
  }

  async #start(host: number, options: Options, keepsId: boolean): Promise<void> {
    const before = this.hosts[host]
    if (before?.outage !== undefined) await this.#endFault(before.outage)
    const life = new Life(`h${host}p${this.truth.lives.size}`, host, options, this.#stage.now())
    if (this.story.joins !== undefined) life.seeds = this.#drawSeeds(host, this.story.joins)
    this.truth.lives.set(life.name, life)
    const twin =
      before === undefined ? IDS_WITH_ONE_TAG[this.story.equalTags?.indexOf(host) ?? -1] : undefined
    const identity = keepsId ? before!.identity : (twin ?? life.name)
    life.id = identity
    const process = await this.#stage.start(life, identity, (report, at) =>
      this.#reports.push([life, report, at]),
    )
    this.hosts[host] = { life, process, identity }
    this.#write(life, process)
  }

  #drawSeeds(host: number, count: number): number[] {
    const running = this.truth.living
      .filter((life) => life.host !== host && this.#runs(life))
      .map((life) => life.host)
    const take = () => running.splice(Math.floor(this.#random.next() * running.length), 1)[0]!
    return Array.from({ length: Math.min(count, running.length) }, take)
  }

  async #beginFault(fault: LinkFault): Promise<void> {
    this.truth.linkFaults.push(fault)
    await this.#stage.setLinks([...this.#activeFaults.add(fault)])
  }

  async #endFault(fault: LinkFault): Promise<void> {
    this.#activeFaults.delete(fault)
    await this.#stage.setLinks([...this.#activeFaults])
    fault.to = Math.max(this.#stage.now(), isOverload(fault) ? this.#stage.drainedAt!() : 0)
  }
}
