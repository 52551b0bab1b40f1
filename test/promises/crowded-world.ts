import { isDeepStrictEqual } from 'node:util'
import { expect } from 'vitest'
import type { Tracker } from '../../src/index.ts'
import { SeededRandom } from '../../src/testing/index.ts'
import { internalsOf } from '../../src/tracker/internals.ts'
import { bytesOf, Crowd, SEATS } from './crowd.ts'
import { play } from './play.ts'
import { simulatedStage } from './simulated-stage.ts'
import type { Stage } from './world.ts'
import { periodsOf, type Options, type Story } from './story.ts'

const LIMIT = 160_000
/** Enough for the services of all. */
const SMALL_LIMIT = 12_000
/** More than the service of a process takes. */
const SERVICE_BYTES = 1_000
/** The bound of C3: the pause after a try in vain, and the longest pauses between two further tries. */
const RETURN_MS = 90_000

/** Plays a story with users on each process. Checks C1 to C5 of `src/core/capacity.ts`, besides the promises of liveness. */
export class CrowdedWorld {
  readonly #story: Story
  readonly #stage: Stage
  readonly #random: SeededRandom
  readonly #crowds: Crowd[] = []
  /** What events have shown. A listener cannot throw it. */
  readonly #faults: string[] = []
  readonly #small: readonly number[]
  #fullness: number

  /**
   * @param fullness - what the users of all other nodes ask for, as a share of `maxReplicaBytes`
   * @param small - hosts that never have room for the users of another one
   */
  constructor(story: Story, fullness: number, small: readonly number[] = []) {
    const limited = (options: Options, host: number) => ({
      ...options,
      maxReplicaBytes: small.includes(host) ? SMALL_LIMIT : LIMIT,
      maxEntriesPerNode: SEATS,
    })
    const steps = story.steps.map((step) =>
      'options' in step ? { ...step, options: limited(step.options, step.host) } : step,
    )
    this.#story = { ...story, options: story.options.map(limited), steps }
    this.#fullness = fullness
    this.#small = small
    this.#random = new SeededRandom(story.seed).fork('crowds')
    this.#stage = simulatedStage(this.#story, {
      onStart: ({ tracker }) => this.#crowds.push(new Crowd(tracker, this.#random)),
    })
  }

  get #living(): Crowd[] {
    return this.#crowds.filter(({ tracker }) => !tracker.closed)
  }

  get #bytesEach(): number {
    return Math.max(0, (this.#fullness * LIMIT) / Math.max(4, this.#story.size - 1) - SERVICE_BYTES)
  }

  async play(): Promise<void> {
    try {
      const broken = await play(this.#story, { ...this.#stage, start: this.#start, end: () => undefined })
      if (broken !== undefined) throw broken
      await this.#allComesBack()
      expect(this.#faults).toEqual([])
    } finally {
      await this.#stage.end()
    }
  }

  readonly #start: Stage['start'] = async (life, ...rest) => {
    const process = await this.#stage.start(life, ...rest)
    const crowd = this.#crowds.at(-1)!
    this.#watchMembers(crowd.tracker, life.options)
    this.#change(crowd)
    const look = () => {
      process.look()
      this.#checkCopies(crowd.tracker)
      if (this.#random.chance(0.3)) this.#change(crowd)
    }
    return { ...process, look }
  }

  #watchMembers(tracker: Tracker, options: Options): void {
    const { permdownPeriodMs } = periodsOf(options)
    tracker.on('node_suspected', ({ node, reason }) => {
      if (reason === 'flooding') this.#faults.push(`C1: ${tracker.name} suspects ${node.name}`)
    })
    tracker.on('node_purged', ({ node: { name, reason, silentMs } }) => {
      if ((reason === 'silent' || reason === 'refused') && silentMs < permdownPeriodMs)
        this.#faults.push(`C1: ${tracker.name} purged ${name} after ${silentMs} ms`)
    })
  }

  #change(crowd: Crowd): void {
    crowd.change(this.#bytesEach * this.#random.pick([0.3, 1, 1, 1]))
    // After a restart, the users of the dead count until it is down.
    const hasRoom = this.#fullness <= 1 && this.#crowds.length <= this.#story.size
    if (hasRoom) expect(crowd.refusals, 'C4: a load that fits is taken').toBe(0)
  }

  #checkCopies(observer: Tracker): void {
    const ofOthers = observer.list('room').filter(({ node }) => node !== observer.id)
    expect(bytesOf(ofOthers), 'C3: the memory is bounded').toBeLessThanOrEqual(1.25 * LIMIT)
    for (const { name, status, head, leftOut } of observer.diagnostics().nodes) {
      const owner = this.#living.find(({ tracker }) => tracker.name === name)
      if (owner === undefined || status !== 'up') continue
      const { incarnation, version } = internalsOf(owner.tracker).progress.headOf(owner.tracker.id)
      if (!isDeepStrictEqual(head, { incarnation, version })) continue
      const topics = observer.entriesOf(owner.tracker.id).map(({ topic }) => topic)
      expect(topics, 'C2: the library has room').toContain('rollcall/presence/online')
      const counted = owner.seenBy(observer).length + (leftOut ?? 0)
      expect(counted, 'C5: a node says what it lacks').toBe(owner.seenBy(owner.tracker).length)
    }
  }

  async #allComesBack(): Promise<void> {
    this.#fullness = Math.min(this.#fullness, this.#small.length > 0 ? 0 : 0.9)
    const living = this.#living
    for (const crowd of living) crowd.change(this.#bytesEach)
    const lacks = () =>
      living.flatMap(({ tracker }) =>
        living
          .filter((owner) => !isDeepStrictEqual(owner.seenBy(tracker), owner.seenBy(owner.tracker)))
          .map((owner) => `${tracker.name} of ${owner.tracker.name}`),
      )
    for (let ms = 0; ms < RETURN_MS && lacks().length > 0; ms += 1_000) await this.#stage.run(1_000)
    expect(lacks(), 'C3: all comes back').toEqual([])
  }
}
