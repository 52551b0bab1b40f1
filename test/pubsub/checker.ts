import { expect } from 'vitest'
import { createPubSub, type PubSub } from '../../src/pubsub/index.ts'
import { cluster, SimNode, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'
import { slowDown } from './members.ts'
import { giveSockets, silence } from './simulated-sockets.ts'

// Plays random faults on members that publish all the time, and compares what each one got with M1 to M5 of PROTOCOL.md.

export interface Story {
  readonly seed: number
  readonly nodes: number
  readonly realistic: boolean
  /** Only what must lose nothing: clean stops, broken connections, silent sockets, short pauses and slow turns. */
  readonly isGentle: boolean
}

interface Sent {
  readonly life: number
  readonly number: number
  readonly at: number
  readonly to: string | undefined
  readonly topic: string
  /** Its place among all that happens in the story, also within one moment. */
  readonly step: number
}

/** A subscription to one of `ROOMS`. */
interface Visit {
  readonly topic: string
  readonly from: number
  /** The step from which the promises hold: at once, or with `subscribedOnly` after a flush. */
  countsFrom: number
  /** The number of the last message of each life that had arrived before it. */
  readonly arrived: ReadonlyMap<number, number>
  until: number
  readonly got: Sent[]
}

/** A node that publishes one message and ends. */
interface Job {
  id?: string
  endedAt?: number
  readonly startedAt: number
  /** Whether its seed is one that no fault touches. */
  readonly hasSeed: boolean
  /** A member that is stopping may still confirm a message, although its subscribers get no more. */
  readonly isSeedStopping: boolean
  /** The indexes of the lives that have got its message, once for each delivery. */
  readonly reached: number[]
  readonly warnings: readonly string[]
  dropped?: number
}

/** One pubsub, from its creation to its end. */
interface Life {
  readonly index: number
  readonly id: string
  readonly pubsub: PubSub
  readonly subscribedOnly: boolean
  /** The number of the last message of each life that one of its listeners has had. */
  readonly arrived: Map<number, number>
  /** How its node lists it. */
  readonly listing: string
  /** The listings that its node has shown. */
  readonly known: Set<string>
  readonly sent: Sent[]
  readonly log: ({ readonly at: number } & (
    | { readonly gap: string }
    | { readonly got: Sent; readonly node: string }
  ))[]
  readonly visits: Visit[]
  readonly sockets: ReturnType<typeof giveSockets>
  readonly startedAt: number
  readyAt: number
  endedAt: number
  isOver: boolean
}

/** No fault touches the first two nodes, or the link between them. */
const SPARED = 2
const STEP_MS = 250
/** Their subscriptions come and go, so a member with `subscribedOnly` sends interests all the time. */
const ROOMS = ['red', 'green', 'blue']
/** M4: an exchange with a frozen neighbour takes up to 10 s, and the wait for a stream 5 s. */
const LONGEST_WAIT_MS = 20_000
/** A silent socket takes up to 4 s to be replaced, and a short pause 1 s. */
const DELAY_MS = 5_000
/** The longest delay of a link, if nothing is lost. */
const LINK_MS = 5
/** P5, with the default options. */
const HEALING_MS = 200_000
const PERMDOWN_MS = 90_000

class World {
  readonly lives: Life[] = []
  readonly jobs: Job[] = []
  readonly #net: SimulatedNetwork
  readonly #nodes: readonly SimNode[]
  readonly #isGentle: boolean
  readonly #current = new Map<SimNode, Life>()
  /** Until when a node is frozen, or is busy with a stop. */
  readonly #busyUntil = new Map<SimNode, number>()
  readonly #flushes = new Set<{ readonly at: number }>()
  #healAt = Infinity
  #step = 0

  constructor(net: SimulatedNetwork, nodes: readonly SimNode[], isGentle: boolean) {
    this.#net = net
    this.#nodes = nodes
    this.#isGentle = isGentle
    for (const node of nodes) this.#begin(node)
  }

  get #now(): number {
    return this.#net.clock.now()
  }

  async play(ms: number, hasFaults: boolean): Promise<void> {
    for (const end = this.#now + ms; this.#now < end;) {
      if (this.#now >= this.#healAt || (!hasFaults && this.#healAt < Infinity)) {
        this.#net.heal()
        this.#healAt = Infinity
      }
      for (const node of this.#nodes.filter((each) => this.#isFree(each))) {
        if (!node.alive && this.#chance(0.1)) await node.restart({ sameIdentity: this.#chance(0.5) })
        if (node.alive && !this.#current.has(node)) this.#begin(node)
        if (node.alive && this.#chance(0.3)) this.#publish(node, hasFaults)
        if (node.alive && this.#chance(0.1)) this.#visit(node)
      }
      if (hasFaults && this.#chance(0.01)) await this.#startJob()
      if (hasFaults && this.#chance(0.08)) this.#fault()
      await this.#net.run(this.#net.random.next() * 2 * STEP_MS)
      const waits = Array.from(this.#flushes, ({ at }) => this.#now - at)
      expect(Math.max(0, ...waits), 'M4: flush').toBeLessThan(LONGEST_WAIT_MS)
    }
  }

  #isFree(node: SimNode): boolean {
    return this.#now >= (this.#busyUntil.get(node) ?? 0)
  }

  #chance(share: number): boolean {
    return this.#net.random.next() < share
  }

  #pick<Item>(items: readonly Item[]): Item | undefined {
    return items[Math.floor(this.#net.random.next() * items.length)]
  }

  #begin(node: SimNode): void {
    const isTight = !this.#isGentle && this.#nodes.indexOf(node) >= SPARED && this.#chance(0.5)
    const { tracker } = node
    // The two spared members are of different kinds.
    const subscribedOnly = this.lives.length < SPARED ? this.lives.length === 1 : this.#chance(0.5)
    const pubsub = createPubSub(tracker, { subscribedOnly, maxQueueBytes: isTight ? 20_000 : undefined })
    const listingsOf = (id?: string): string[] =>
      tracker
        .list('$node')
        .filter((entry) => id === undefined || entry.node === id)
        .flatMap(({ meta }) => (meta as { pubsubs?: { id: string; role: string }[] }).pubsubs ?? [])
        .flatMap((end) => (end.role === 'sender' ? end.id : []))
    const listing = listingsOf(node.id).at(-1)!
    const life: Life = {
      index: this.lives.length,
      id: node.id,
      pubsub,
      subscribedOnly,
      arrived: new Map(),
      listing,
      known: new Set(),
      sent: [],
      log: [],
      visits: [],
      sockets: giveSockets(node),
      startedAt: this.#now,
      readyAt: Infinity,
      endedAt: Infinity,
      isOver: false,
    }
    pubsub.watchMembers(() => listingsOf().forEach((each) => life.readyAt < Infinity && life.known.add(each)))
    pubsub.on('gap', ({ node: gap }) => life.log.push({ at: this.#now, gap }))
    pubsub.subscribe('all', ({ payload, node: from }) => {
      life.log.push({ at: this.#now, got: this.#arrive(life, payload), node: from })
    })
    pubsub.subscribe('job', ({ payload }) => this.jobs[payload as number]!.reached.push(life.index))
    void pubsub.whenReady().then((isReady) => isReady && (life.readyAt = this.#now))
    this.lives.push(life)
    this.#current.set(node, life)
  }

  #arrive(life: Life, payload: unknown): Sent {
    const [sender, number] = payload as [number, number]
    life.arrived.set(sender, number)
    return this.lives[sender]!.sent[number]!
  }

  /** @param turnStep - the step at which its turn began */
  #visit(node: SimNode, turnStep = this.#step): void {
    const topic = this.#pick(ROOMS)!
    const life = this.#current.get(node)!
    const { pubsub, visits, subscribedOnly } = life
    const arrived = new Map(life.arrived)
    const visit: Visit = { topic, from: this.#now, countsFrom: Infinity, arrived, until: Infinity, got: [] }
    const end = pubsub.subscribe(topic, ({ payload }) => visit.got.push(this.#arrive(life, payload)))
    visits.push(visit)
    const count = (): void => {
      visit.countsFrom = subscribedOnly ? this.#step : turnStep
      // The message that is most likely to be left out.
      const other = this.#pick(
        this.#nodes.filter((each) => each.alive && this.#isFree(each) && this.#current.has(each)),
      )
      if (other !== undefined) this.#send(this.#current.get(other)!, topic, undefined, 100)
    }
    if (subscribedOnly) this.#flush(pubsub, count)
    else count()
    this.#net.clock.setTimer(
      () => {
        visit.until = this.#now
        end()
      },
      this.#pick([100, 1_500, 15_000])!,
    )
  }

  /** Its seed may be stopped, frozen, or just restarted. */
  async #startJob(): Promise<void> {
    const seed = this.#pick(this.#nodes)!
    const { logger, warnings } = keptLog()
    const hasSeed = this.#nodes.indexOf(seed) < SPARED
    const isSeedStopping = this.#busyUntil.get(seed) === Infinity
    const job: Job = { startedAt: this.#now, hasSeed, isSeedStopping, reached: [], warnings }
    const number = this.jobs.push(job) - 1
    const setup = { net: this.#net, name: `job${number}`, join: [seed.address], options: { logger } }
    const node = await SimNode.start(setup)
    const { tracker } = node
    job.id = node.id
    createPubSub(tracker, { publishOnly: this.#chance(0.5) }).publish('job', number)
    void node.close().then(() => {
      job.dropped = tracker.diagnostics().pubsub.dropped
      job.endedAt = this.#now
    })
  }

  /** @param mayOverflow - it may publish more at once than a tight queue holds */
  #publish(node: SimNode, mayOverflow: boolean, life = this.#current.get(node)!): void {
    for (let left = mayOverflow && this.#chance(0.05) ? 50 : 2; left > 0; left--) {
      const to = this.#chance(0.2) ? this.#pick(this.#nodes)!.id : undefined
      const topic = this.#chance(0.5) ? 'all' : this.#pick(ROOMS)!
      this.#send(life, topic, to, mayOverflow && this.#chance(0.01) ? 40_000 : 100)
    }
    if (life.index < SPARED) this.#flush(life.pubsub)
  }

  #send(life: Life, topic: string, to: string | undefined, bytes: number): void {
    const number = life.sent.length
    life.sent.push({ life: life.index, number, at: this.#now, to, topic, step: this.#step++ })
    life.pubsub.publish(topic, [life.index, number, 'x'.repeat(bytes)], { to })
  }

  /** Only the members that no fault touches must end it in time. */
  #flush(pubsub: PubSub, then?: () => void): void {
    const wait = { at: this.#now }
    if (this.lives.slice(0, SPARED).some((life) => life.pubsub === pubsub)) this.#flushes.add(wait)
    void pubsub.flush().then(() => {
      this.#flushes.delete(wait)
      then?.()
    })
  }

  #fault(): void {
    const node = this.#pick(this.#nodes.slice(SPARED).filter((each) => each.alive && this.#isFree(each)))
    if (node === undefined) return
    const net = this.#net
    const life = this.#current.get(node)!
    const freeze = (ms: number): void => {
      node.stall(ms)
      this.#busyUntil.set(node, this.#now + ms)
    }
    const end = (stop: () => unknown): void => {
      this.#publish(node, true)
      life.isOver = true
      life.endedAt = this.#now
      this.#current.delete(node)
      this.#busyUntil.set(node, Infinity)
      const wait = { at: this.#now }
      this.#flushes.add(wait)
      void Promise.resolve(stop()).then(() => {
        this.#busyUntil.delete(node)
        this.#flushes.delete(wait)
      })
    }
    const withBacklog = (stop: () => unknown) => (): unknown => {
      slowDown({ node, pubsub: life.pubsub }, 'slow')
      for (let count = 0; count < 200; count++) life.pubsub.publish('slow', 0, { to: life.id })
      this.#publish(node, false, life)
      return stop()
    }
    /** It reads a state, is busy, and subscribes, all in one turn. What was published meanwhile must reach that subscription. */
    const slowTurn = (): void => {
      const [ms, step] = [300 + net.random.next() * 700, this.#step]
      freeze(ms)
      net.clock.setTimer(() => this.#visit(node, step), ms - 1)
    }
    const socket = this.#pick(life.sockets.opened.slice(-this.#nodes.length))
    const gentle = [
      () => end(withBacklog(() => node.close())),
      () => socket?.abort(new Error('reset')),
      () => socket && silence(socket),
      () => end(() => node.close()),
      () => end(() => life.pubsub.close()),
      () => node.transport.sever(this.#pick(this.#nodes)!.id),
      () => freeze(net.random.next() * 1_000),
      slowTurn,
    ]
    const harsh = [
      () => end(() => node.crash()),
      () => freeze(this.#pick([4_000, 12_000, 60_000, 2 * PERMDOWN_MS])!),
      () => {
        const side = this.#nodes.slice(SPARED).filter((each) => each === node || this.#chance(0.3))
        const rest = this.#nodes.filter((each) => !side.includes(each))
        net.partition(side, rest)
        this.#healAt = Math.min(
          this.#healAt,
          this.#now + this.#pick([3_000, 15_000, 50_000, 2 * PERMDOWN_MS])!,
        )
      },
    ]
    this.#pick(this.#isGentle ? gentle : [...gentle, ...harsh])!()
  }
}

/** @param calmAt - from then on, nothing may be lost */
function checkPair(sender: Life, receiver: Life, calmAt: number): void {
  const pair = `from ${sender.id} (${sender.index}) to ${receiver.id} (${receiver.index})`
  const isForIt = ({ to }: Sent): boolean => to === undefined || to === receiver.id
  const due = sender.sent.filter(
    (sent) => sent.topic === 'all' && isForIt(sent) && sent.at > receiver.readyAt,
  )
  let [last, gapAt] = [-1, -Infinity]
  const checkMissed = (end: number): void => {
    const missed = due.findLast(({ number }) => number > last && number < end)
    if (missed === undefined) return
    expect(missed.at, `M1, M2: message ${missed.number} ${pair} was lost`).toBeLessThan(calmAt)
    // Of a sender that never returns, nobody knows when it published last.
    const earliest = end === Infinity && sender.isOver ? 0 : missed.at
    expect(gapAt, `M3: message ${missed.number} ${pair} was lost without a gap`).toBeGreaterThanOrEqual(
      earliest,
    )
  }
  for (const event of receiver.log) {
    if ('gap' in event) {
      if (event.gap !== sender.id) continue
      expect(event.at, `M3: a gap ${pair} has no cause`).toBeLessThan(calmAt)
      gapAt = event.at
    } else if (event.got.life === sender.index) {
      const { number } = event.got
      if (number <= last) expect.fail(`M1: message ${number} ${pair} came after ${last}`)
      if (event.node !== sender.id || !isForIt(event.got))
        expect.fail(`M5: message ${number} ${pair} went astray`)
      if (number > last + 1) checkMissed(number)
      ;[last, gapAt] = [number, -Infinity]
    }
  }
  // A sender can come and die without a trace, for example on the other side of a split.
  const isKnown = !sender.isOver || last >= 0 || calmAt === 0 || receiver.known.has(sender.listing)
  if (!receiver.isOver && isKnown) checkMissed(Infinity)
}

/**
 * M1 to M3 for subscriptions that come and go. A message has `DELAY_MS` to arrive before its subscription ends.
 *
 * @param delayMs - the longest time that a message needs between these two
 */
function checkVisits(sender: Life, receiver: Life, calmAt: number, delayMs: number): void {
  const gaps = receiver.log.filter((event) => 'gap' in event && event.gap === sender.id)
  for (const { topic, from, countsFrom, arrived, until, got } of receiver.visits) {
    const visit = `${topic} from ${sender.id} (${sender.index}) to ${receiver.id} (${receiver.index}) at ${from}`
    const ofSender = got.filter(({ life }) => life === sender.index)
    const numbers = ofSender.map(({ number }) => number)
    expect(numbers, `M1: ${visit}`).toEqual([...new Set(numbers)].sort((a, b) => a - b))
    const hadArrived = ({ number, at }: Sent): boolean =>
      number <= (arrived.get(sender.index) ?? -1) || (at > receiver.readyAt && at < from - delayMs)
    expect(ofSender.filter(hadArrived), `M2: old messages for ${visit}`).toEqual([])
    const end = Math.min(until, receiver.endedAt) - DELAY_MS
    const isDue = ({ to = receiver.id, at, step, ...sent }: Sent): boolean =>
      sent.topic === topic && to === receiver.id && step >= countsFrom && at > receiver.readyAt && at < end
    const missed = sender.sent.filter((sent) => isDue(sent) && !ofSender.includes(sent))
    expect(
      missed.filter(({ at }) => at > calmAt),
      `M2: ${visit}`,
    ).toEqual([])
    // A message that is late may have found its subscription gone. But it is lost if a later one has passed it.
    const lost = missed.findLast(({ number }) => number < (numbers.at(-1) ?? -1))
    if (lost !== undefined)
      expect(gaps.at(-1)?.at ?? -1, `M3: message ${lost.number} for ${visit}`).toBeGreaterThanOrEqual(lost.at)
  }
}

function checkJob(given: Job, lives: readonly Life[]): void {
  const { startedAt, hasSeed, isSeedStopping, reached, warnings, dropped } = given
  const job = `the job at ${startedAt}`
  expect(dropped, `M4: ${job} ends`).toBeDefined()
  expect(reached, `M1: ${job}`).toEqual([...new Set(reached)])
  const spared = lives.slice(0, SPARED).filter(({ readyAt }) => readyAt < startedAt)
  if (hasSeed) for (const { index } of spared) expect(reached, `M1: ${job}`).toContain(index)
  if (reached.length > 0 || isSeedStopping) return
  expect(dropped, `M3: ${job} counts its loss`).toBeGreaterThan(0)
  expect(warnings.join(), `M3: ${job} logs its loss`).toContain('pubsub')
}

/** Returns the numbers of deliveries and gaps, so that a test can see that the story had some. */
export async function checkStory({ seed, nodes: count, realistic, isGentle }: Story) {
  const totals = { deliveries: 0, gaps: 0 }
  await simulate({ seed, realistic, loss: isGentle ? 0 : 0.02, record: ['node_down'] }, async (net) => {
    const nodes = await cluster(count, {
      net,
      permdownPeriodMs: PERMDOWN_MS,
      logger: false,
      formWithinMs: 60_000,
    })
    const world = new World(net, nodes, isGentle)
    await world.play(isGentle ? 60_000 : 240_000, true)
    await world.play(isGentle ? 0 : 2 * PERMDOWN_MS + HEALING_MS, false)
    const calmAt = isGentle ? 0 : net.clock.now()
    await world.play(5_000, false)
    await net.run(30_000)
    for (const receiver of world.lives) {
      if (!receiver.isOver) expect(receiver.readyAt, `M2: ${receiver.id} is ready`).toBeLessThan(Infinity)
      for (const sender of world.lives) {
        const isSpared = sender.index < SPARED && receiver.index < SPARED
        checkPair(sender, receiver, isSpared ? 0 : calmAt)
        // A message may need a few trips, because it waits for a receipt or for the change to a socket.
        const delayMs = isSpared && isGentle && !realistic ? 10 * LINK_MS : Infinity
        checkVisits(sender, receiver, isSpared ? 0 : calmAt, delayMs)
      }
      for (const { got } of receiver.visits) totals.deliveries += got.length
      // A paused node may pass on the beat of a job to a member that started after it. That member cannot tell that it has missed nothing.
      const earlier = world.jobs
        .filter(({ endedAt = Infinity }) => endedAt < receiver.startedAt)
        .map(({ id }) => id)
      for (const event of receiver.log)
        if ('got' in event) totals.deliveries++
        else if (!earlier.includes(event.gap)) totals.gaps++
    }
    for (const job of world.jobs) checkJob(job, world.lives)
    for (const [index, { log }] of world.lives.slice(0, SPARED).entries()) {
      const isWarm = (sent: Sent): boolean => sent.life < SPARED && sent.at > world.lives[index]!.readyAt
      const delays = log.map((event) => ('got' in event && isWarm(event.got) ? event.at - event.got.at : 0))
      expect(Math.max(...delays), 'M4: the delay between healthy members').toBeLessThan(3_000)
      const downs = nodes[index]!.events('node_down').filter(({ about }) => about === nodes[1 - index]!.id)
      expect(downs, 'M5').toEqual([])
    }
  })
  return totals
}
