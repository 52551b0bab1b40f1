import { expect } from 'vitest'
import { internalsOf } from '../../src/tracker/internals.ts'
import { Monitor, type Tracker } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { SeededRandom } from '../../src/testing/index.ts'
import { Table } from '../presence/table.ts'
import { play } from './play.ts'
import { simulatedStage } from './simulated-stage.ts'
import type { Stage } from './world.ts'
import { periodsOf, type Story } from './story.ts'
import { crosses, type LinkFault } from './truth.ts'

/** These users come again and again, also to several servers at once. All others come once. */
const REGULARS = 6

interface Server {
  readonly tracker: Tracker
  readonly tabs: Map<Monitor, string>
  endedAt: number
  wasKilled: boolean
}

const isAlive = ({ endedAt }: Server) => endedAt === Infinity
const hostOf = ({ tracker }: Server) => parseInt(tracker.name.slice(1))

/** Plays a story with users and a listener of `status` on each process. Checks P6 of PROTOCOL.md. */
export class StatusWorld {
  readonly #story: Story
  readonly #stage: Stage
  readonly #random: SeededRandom
  readonly #servers: Server[] = []
  readonly #table = new Table()
  /** For each key, the servers that its last reporter could reach. */
  readonly #sides = new Map<string, Server[]>()
  readonly #leftAt = new Map<string, number>()
  /** The users of running nodes whom a clean stop has reported as offline. */
  readonly #falseLeaves: string[] = []
  readonly #periods: Record<'downMs' | 'purgeMs' | 'graceMs', number>
  #faults: readonly LinkFault[] = []
  #users = 0
  #isBusy = true

  constructor(story: Story) {
    const all = [...story.options, ...story.steps.flatMap((step) => ('options' in step ? step.options : []))]
    const longest = (period: 'downPeriodMs' | 'permdownPeriodMs') =>
      Math.max(...all.map((options) => periodsOf(options)[period]))
    this.#story = story
    this.#random = new SeededRandom(story.seed).fork('users')
    const downMs = longest('downPeriodMs')
    this.#periods = {
      downMs,
      purgeMs: longest('permdownPeriodMs'),
      graceMs: this.#random.pick([0, downMs / 6]),
    }
    this.#stage = simulatedStage(story, { onStart: ({ tracker }) => this.#serve(tracker) })
  }

  async play(): Promise<void> {
    const { downMs, purgeMs, graceMs } = this.#periods
    const settleMs = 2 * (downMs + graceMs) + 2_000
    try {
      // A closing server lives on while it hands over.
      const setLinks: Stage['setLinks'] = (faults) => this.#stage.setLinks((this.#faults = faults))
      const stage = { ...this.#stage, slackMs: 3_000, start: this.#start, setLinks, end: () => undefined }
      const broken = await play(this.#story, stage)
      if (broken !== undefined) throw broken
      this.#isBusy = false
      await this.#stage.run(downMs + settleMs)
      // A server that died out of reach may have reported until its purge.
      const wasOutOfReach = this.#story.steps.some((step) => 'ms' in step || step.do === 'loseHost')
      if (this.#wrong().length > 0 && wasOutOfReach) await this.#stage.run(purgeMs + settleMs)
      expect(this.#table.size).toBeGreaterThan(0)
      expect(this.#wrong(), 'P6').toEqual([])
      expect(this.#falseLeaves, 'R6').toEqual([])
    } finally {
      await this.#stage.end()
    }
  }

  readonly #start: Stage['start'] = async (...rest) => {
    const process = await this.#stage.start(...rest)
    const server = this.#servers.at(-1)!
    const kill = () => {
      server.wasKilled = true
      this.#end(server)
      return process.kill()
    }
    const close = async () => {
      await process.close()
      this.#end(server)
    }
    return { ...process, kill, close }
  }

  #serve(tracker: Tracker): void {
    const { downMs, graceMs } = this.#periods
    const [random, { clock }] = [this.#random, internalsOf(tracker)]
    const server = { tracker, tabs: new Map<Monitor, string>(), endedAt: Infinity, wasKilled: false }
    this.#servers.push(server)
    const presence = createPresence(tracker, { graceMs }).on('status', (status) => {
      if (!isAlive(server)) return
      this.#table.write(status)
      if (tracker.closed && !status.online && this.#isOnRunningNode(tracker, status.key))
        this.#falseLeaves.push(status.key)
      const reached = new Set(tracker.nodes().flatMap(({ name, status }) => (status === 'up' ? name : [])))
      this.#sides.set(
        status.key,
        this.#servers.filter(
          (each) => isAlive(each) && reached.has(each.tracker.name) && !this.#isSplit(server, each),
        ),
      )
    })
    const arrive = () => {
      if (!this.#isBusy || tracker.closed) return
      const key = random.chance(0.5)
        ? `regular${Math.floor(random.between(0, REGULARS))}`
        : `u${this.#users++}`
      const tab = new Monitor()
      presence.set(tab, 'room', key)
      server.tabs.set(tab, key)
      const leave = () => {
        server.tabs.delete(tab)
        this.#leftAt.set(key, this.#stage.now())
        tab.close()
      }
      if (random.chance(0.95)) clock.setTimer(leave, downMs * 1_000 ** -random.next())
      clock.setTimer(arrive, (random.next() * downMs * this.#story.size) / 10)
    }
    clock.setTimer(arrive, 0)
  }

  /** As far as the listener can know that. */
  #isOnRunningNode(listener: Tracker, key: string): boolean {
    const shown = new Set(listener.getByKey('room', key).map(({ node }) => node))
    return this.#servers.some(
      (each) =>
        isAlive(each) &&
        !each.tracker.closed &&
        shown.has(each.tracker.id) &&
        each.tabs.values().toArray().includes(key),
    )
  }

  #isSplit(a: Server, b: Server): boolean {
    return this.#faults.some((fault) => fault.kind === 'split' && crosses(fault, hostOf(a), hostOf(b)))
  }

  #wrong(): string[] {
    const truth = this.#servers.filter(isAlive).flatMap(({ tabs }) => [...tabs.values()])
    return this.#table.wrong(truth).filter((key) => truth.includes(key) || !this.#isForgotten(key))
  }

  /** Whether all who knew of the user died before they had the time to report that the user left. */
  #isForgotten(key: string): boolean {
    const [last] = this.#sides
      .get(key)!
      .toSorted((a, b) => Number(b.endedAt > a.endedAt) - Number(b.endedAt < a.endedAt))
    const { downMs, graceMs } = this.#periods
    return last.wasKilled && last.endedAt < this.#leftAt.get(key)! + 2 * downMs + graceMs
  }

  #end(server: Server): void {
    server.endedAt = this.#stage.now()
    for (const key of server.tabs.values()) this.#leftAt.set(key, server.endedAt)
  }
}
