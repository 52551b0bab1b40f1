import { setMaxListeners } from 'node:events'
import { isIP } from 'node:net'
import { BoundedMap } from '../../../base/bounded-map.ts'
import { sleep } from '../../../base/time/waits.ts'
import { backgroundClock } from '../../../base/time/system.ts'
import { performance } from '../../../base/timers.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { SeedState } from '../../../tracker/ports.ts'
import { dialStretch, seedTimeoutFactor } from '../../shared/settings.ts'
import { newTarget, type Attempt, type Target } from '../../shared/target.ts'
import { multiaddrOf } from '../addresses.ts'
import { failureText, type DialFailure } from '../dial-result.ts'
import type { PeerBook } from '../dialling/peer-book.ts'
import type { JoinEntry, ResolvedMesh } from '../options.ts'
import { DnsSilence } from './dns-silence.ts'
import { callJoinFunction, type Found } from './join-function.ts'
import { SeedDialler, type Answer } from './seed-dialler.ts'
import { MAJORITY, NOT_OUTVOTED, untilSeedMajority, type Reply } from './seed-majority.ts'
import { findPlaces, hostByHost, inBatches, type Place } from './seed-places.ts'
import { SeedVisits, type Visit } from './seed-visits.ts'
import type { SeedNode } from './seed-node.ts'

/** An entry of the `join` option. */
export interface Seed extends Target {
  readonly address: JoinEntry
  readonly dns: DnsSilence
  /** Where it led at the last attempt. */
  places: readonly Place[]
  /** Where it led at the last attempt whose lookup did not fail. Undefined if there was none. */
  found: readonly Place[] | undefined
  /** The nodes that answered, by the address of their place. This node may be among them. */
  readonly peers: Map<string, NodeId>
  attempts: number
  /** Whether the last attempt has ended, and no other process answered. */
  isSilent: boolean
  /** When that attempt ended, unless a host accepted its dial. */
  closedAt: number | undefined
  /** When it last fell silent. At first, the start of this node. */
  lostAt: number
  /** Whether another process has answered since. */
  isBack: boolean
}

/** No event says that a connected peer has shown its cluster. So a wait looks this often, ms. */
const REPLY_POLL_MS = 20

/** Places whose refusal is remembered. The addresses of a name change without end. */
const MAX_REFUSALS = 1_024

/** The least pause between two attempts at a closed seed, for each of its places, ms. So a range of 256 ports waits 6.4 s. */
const PAUSE_PER_PLACE_MS = 25

/** A seed that restarts is back within this time. One that stays away for longer may be gone for good, ms. */
const RESTART_MS = 60_000

/** Whether an entry always means the same host. */
const isLiteral = (entry: JoinEntry): boolean =>
  'host' in entry && (isIP(entry.host) !== 0 || entry.host === 'localhost')

/** Whether an entry is one IP address with one port. Other entries stand for nodes that come and go. */
const isFixed = (entry: JoinEntry): boolean =>
  'host' in entry && isIP(entry.host) !== 0 && entry.lastPort === entry.port

/** The seed restarted with another node id. The next dial accepts any id. */
const isRestart = (answer: Answer): boolean =>
  !answer.ok && answer.failure === 'other-identity' && answer.place.peer === undefined

function replyOf({ failure, isSlow }: Answer & { readonly ok: false }): Reply {
  if (failure === 'other-secret') return 'refuses'
  return failure === 'unreachable' && isSlow !== true ? 'silent' : 'unclear'
}

/** What one attempt at a seed is for. */
interface Goal {
  /** Whether a node that is not connected needs no dial. */
  isMetBy(peer: NodeId): boolean
  /** The groups of places to dial, one after the other, until a node answers. */
  batches(places: readonly Place[], knownHosts: ReadonlySet<string>, isLowestFirst: boolean): Place[][]
  /** @param last - the node that answered there before */
  dial(place: Place, timeoutMs: number, last: NodeId | undefined): Promise<Answer>
}

/** Dials the seeds and remembers which nodes answered there. */
export class Seeds {
  readonly all: readonly Seed[]
  readonly #node: SeedNode
  readonly #book: PeerBook
  readonly #options: ResolvedMesh
  readonly #isFailing: (peer: NodeId) => boolean
  readonly #dialler: SeedDialler
  readonly #visits: SeedVisits
  /** The addresses of the places whose last answer was a refusal. */
  readonly #refusals = new BoundedMap<string, true>(MAX_REFUSALS)
  readonly #stopped = new AbortController()

  /** A connection to any node of the seed. */
  readonly #connection: Goal = {
    isMetBy: () => false,
    batches: (places, _, isLowestFirst) => inBatches(places, this.#options.largeDegree, isLowestFirst),
    dial: (place, timeoutMs, last) =>
      this.#dialler.connect(place, timeoutMs, place.peer ?? (last === this.#node.id ? undefined : last)),
  }

  /** Nodes that the cluster does not list. To connect to all nodes of a name would give a large cluster too many connections. */
  readonly #strangers: Goal = {
    isMetBy: (peer) => peer === this.#node.id || this.#isListed(peer),
    batches: hostByHost,
    dial: (place, timeoutMs) =>
      place.peer === undefined
        ? this.#dialler.ask(place, timeoutMs, this.#isKnown)
        : this.#dialler.connect(place, timeoutMs, place.peer),
  }

  /** @param isFailing - whether the last dial of a known peer failed */
  constructor(node: SeedNode, book: PeerBook, options: ResolvedMesh, isFailing: (peer: NodeId) => boolean) {
    this.#node = node
    this.#book = book
    this.#options = options
    this.#isFailing = isFailing
    this.#dialler = new SeedDialler(node)
    const nodeCount = (): number => book.learnedPeers().length + 1
    this.#visits = new SeedVisits(options, nodeCount, () => this.#visit())
    setMaxListeners(0, this.#stopped.signal)
    this.all = options.join.map((address) => {
      const target = newTarget('seed', address.text, () => this.#dial(seed))
      const seed: Seed = {
        ...target,
        address,
        dns: new DnsSilence(node.reports),
        places: [],
        found: undefined,
        peers: new Map(),
        attempts: 0,
        isSilent: false,
        closedAt: undefined,
        lostAt: performance.now(),
        isBack: false,
      }
      return seed
    })
  }

  start(): void {
    if (this.all.length > 0) this.#visits.start()
  }

  stop(): void {
    this.#visits.stop()
    this.#stopped.abort()
    for (const { dns } of this.all) dns.end()
  }

  states(): readonly SeedState[] {
    return this.all.map(({ address, dns, places, peers, isOwn = false, isSilent, failures, lastFailure }) => {
      // Only a literal address of this node counts as its own. A name, a function or a load balancer should lead to
      // other nodes too, so it counts as a failure if it leads only here.
      const isAddressOfThisNode = isOwn && isLiteral(address) && places.some(({ own }) => own === 'listening')
      const why = isOwn ? 'it leads only to this node' : lastFailure
      const isPending = failures === 0 && ![...peers.values()].some((peer) => this.#node.isNeighbour(peer))
      return {
        where: address.text,
        isOwn: isAddressOfThisNode,
        lastFailure: isAddressOfThisNode || failures === 0 ? undefined : why,
        ...(isPending && { isPending }),
        ...(dns.failure !== undefined && { dnsFailure: dns.failure }),
        ...(isSilent && { found: isOwn ? 'self' : 'nothing' }),
      }
    })
  }

  /**
   * The seeds at which nothing listens, and which may be dialled again now. A function in `join` is never among them,
   * because it may call an API with a quota. While another seed answers, or this node is one, it leaves out those that have been silent for long.
   */
  closed(): readonly Seed[] {
    const now = performance.now()
    const isOtherOpen =
      this.#node.hasNeighbours() && this.all.some(({ isSilent, isOwn }) => !isSilent || isOwn === true)
    const lostSince = isOtherOpen ? now - RESTART_MS : -Infinity
    return this.all.filter(
      ({ address, closedAt = Infinity, lostAt, isOwn, places }) =>
        'host' in address &&
        isOwn !== true &&
        lostAt >= lostSince &&
        now >= closedAt + places.length * PAUSE_PER_PLACE_MS,
    )
  }

  /** Whether a seed is at this multiaddr, or led there at its last attempt. */
  has(address: string): boolean {
    return this.all.some(
      (seed) =>
        ('host' in seed.address && multiaddrOf(seed.address) === address) ||
        seed.places.some(({ routes }) => routes.includes(address)),
    )
  }

  /** The seeds at which a peer answered. */
  seedsOf(peer: NodeId): readonly Seed[] {
    return this.all.filter(({ peers }) => [...peers.values()].includes(peer))
  }

  /** The addresses at which a peer answered, as reports name them. */
  addressesOf(peer: NodeId): readonly string[] {
    return this.all.flatMap(({ places, peers }) =>
      places.flatMap(({ address, where }) => (peers.get(address) === peer ? [where] : [])),
    )
  }

  /** A peer belongs to another cluster. That shows only after its dial has succeeded. */
  refusedBy(peer: NodeId): void {
    for (const { peers } of this.all)
      for (const [address, found] of peers) if (found === peer) this.#refusals.set(address, true)
  }

  /** Whether a seed at one of these multiaddrs is being dialled. */
  isDialling(addresses: readonly string[]): boolean {
    return addresses.some((address) => this.#dialler.isDialling(address))
  }

  /** Resolves when enough nodes at the seeds accept this one, or when it stops. */
  untilMajority(): Promise<void> {
    return untilSeedMajority(
      {
        clock: backgroundClock,
        firstBatch: this.#options.largeDegree,
        places: (isUrgent) => (isUrgent || this.#isLookedUp() ? this.#placesOfOthers() : undefined),
        memberAddresses: () => {
          const listed = [...this.#book.byAddress()].filter(([, peers]) => peers.some(this.#isMember))
          const answered = this.all
            .flatMap(({ peers }) => [...peers])
            .filter(([, peer]) => this.#isMember(peer))
          return new Set([...listed, ...answered].map(([address]) => address))
        },
        ask: async (place) => this.#noteReply(place, await this.#replyAt(place)),
        hasRefused: ({ address }) => this.#refusals.has(address),
        outvoted: (accepting, refusing) => this.#node.reports.outvoted(accepting, refusing),
      },
      this.#stopped.signal,
      this.#options.requireSeedMajority ? MAJORITY : NOT_OUTVOTED,
    ).catch(() => undefined)
  }

  #isLookedUp(): boolean {
    if (this.all.some(({ attempts, failures }) => attempts + failures === 0)) return false
    // If all lookups have failed, nodes that refuse this one may be hidden behind them. One successful lookup is
    // enough, because one name among several may have no address yet.
    return this.all.length === 0 || this.all.some(({ found }) => found !== undefined)
  }

  #placesOfOthers(): readonly Place[] {
    const others = this.all.flatMap(({ found = [] }) => found).filter(({ own }) => own !== 'listening')
    return [...new Map(others.map((place) => [place.address, place])).values()]
  }

  readonly #isMember = (peer: NodeId): boolean =>
    this.#node.isNeighbour(peer) || (this.#isListed(peer) && this.#book.absenceOf(peer) === undefined)

  /** A refusal stands until the place gives another clear answer. */
  #noteReply({ address }: Place, reply: Reply): Reply {
    if (reply === 'refuses') this.#refusals.set(address, true)
    else if (reply !== 'unclear') this.#refusals.delete(address)
    return this.#refusals.has(address) ? 'refuses' : reply
  }

  async #replyAt(place: Place): Promise<Reply> {
    const answer = await this.#strangers.dial(place, this.#patientMs(0), undefined)
    if (!answer.ok) return replyOf(answer)
    const { peer } = answer
    if (peer === this.#node.id) return 'silent'
    const endsAt = performance.now() + this.#options.memberGraceMs
    while (!this.#node.isNeighbour(peer) && !this.#isListed(peer)) {
      if (this.#node.isOfOtherCluster(peer)) return 'refuses'
      if (!this.#node.isConnected(peer) || performance.now() > endsAt) return 'unclear'
      await sleep(backgroundClock, REPLY_POLL_MS, this.#stopped.signal)
    }
    return 'accepts'
  }

  /** Finds out where a seed leads now, and dials some of the nodes there. Never rejects. */
  async #dial(seed: Seed): Promise<Attempt> {
    const { address: entry } = seed
    const { addresses, fault } = await this.#addressesIn(seed)
    const whereabouts = this.#node.whereabouts()
    seed.dns.begin(addresses)
    const { places, unresolved, hasDnsFailed } = await findPlaces(addresses, this.#node, whereabouts)
    if (!hasDnsFailed) seed.dns.end()
    if (this.#stopped.signal.aborted) return { outcome: 'failed' }
    if (fault !== undefined) this.#node.reports.joinFailed(entry.text, fault.cause, fault.message)
    if (places.length > 0 || (fault ?? unresolved) === undefined) seed.found = places
    if (addresses.length === 0) {
      seed.isSilent = true
      return { outcome: 'failed', failure: `the function ${fault?.message ?? 'returned no address'}` }
    }
    this.#moveTo(seed, places)

    const goal = this.#node.hasNeighbours() && !isFixed(entry) ? this.#strangers : this.#connection
    const { found, answers } = await this.#search(seed, goal)
    const hasNode = found.length > 0
    seed.isSilent = !hasNode && answers.every((answer) => answer.ok || answer.failure === 'unreachable')
    // A seed that was slow to answer may be busy, and needs the back-off.
    const isSlow = answers.some((answer) => !answer.ok && answer.isSlow === true)
    seed.closedAt = seed.isSilent && !isSlow ? performance.now() : undefined
    if (seed.isBack && seed.isSilent) seed.lostAt = performance.now()
    seed.isBack = !seed.isSilent
    const { hasFailed, failure } = this.#reportFailures(seed, answers, hasNode, whereabouts.interfaces)
    const hasRestarted = answers.some(isRestart)

    if (hasNode) {
      // The failures of a seed usually end when its node becomes a neighbour. If that node was a neighbour already, no
      // such event comes, so they end here.
      const works = found.some((peer) => this.#node.isNeighbour(peer) || goal.isMetBy(peer))
      if (works && fault === undefined) this.#node.clearProblems(entry.text)
      return { outcome: isFixed(entry) ? 'settled' : 'again', failure, endsFailures: works || hasRestarted }
    }
    if (hasFailed) return { outcome: 'failed', failure, endsFailures: hasRestarted }
    if (unresolved === undefined) return { outcome: 'own' }
    // `DnsSilence` reports that, because the advice for a seed that does not answer would mislead.
    if (hasDnsFailed) return { outcome: 'failed', failure: `DNS does not answer (${unresolved})` }
    return { outcome: 'failed', failure: this.#report(entry.text, 'unreachable', unresolved) }
  }

  #addressesIn({ address: entry, failures }: Seed): Promise<Found> | Found {
    if ('host' in entry) return { addresses: [entry] }
    return callJoinFunction(entry.find, this.#patientMs(failures), this.#stopped.signal)
  }

  #patientMs(failures: number): number {
    return dialStretch(seedTimeoutFactor(failures), this.#node.load()) * this.#options.dialTimeoutMs
  }

  #moveTo(seed: Seed, places: readonly Place[]): void {
    seed.places = places
    const current = new Set(places.map(({ address }) => address))
    for (const address of seed.peers.keys()) if (!current.has(address)) seed.peers.delete(address)
    this.#node.seedResolved(places)
  }

  /**
   * Whether the cluster lists a peer, so that the mesh connects to it if it needs to. After a restart, a node may have
   * another id at the same address. Then dials of the old id fail.
   */
  #isListed(peer: NodeId): boolean {
    return this.#book.isLearned(peer) && !this.#isFailing(peer)
  }

  readonly #isKnown = (peer: NodeId): boolean => this.#node.isConnected(peer) || this.#isListed(peer)

  /** Dials the places without a known node. `found` has the other nodes at the seed, known or new. */
  async #search(seed: Seed, goal: Goal): Promise<{ found: NodeId[]; answers: Answer[] }> {
    const others = seed.places.filter(({ own }) => own !== 'listening')
    const known = this.#knownAt(seed, others, (peer) => goal.isMetBy(peer))
    const unknown = others.filter(({ address }) => !known.has(address))
    const knownHosts = new Set(others.flatMap(({ address, host }) => (known.has(address) ? host : [])))
    // Every other attempt ignores the order of the ports. Otherwise dead ones could hide the rest for ever.
    const batches = goal.batches(unknown, knownHosts, seed.attempts++ % 2 === 0)
    const answers = await this.#dialBatches(seed, batches, async (place, timeoutMs) =>
      this.#remember(seed, await goal.dial(place, timeoutMs, seed.peers.get(place.address))),
    )
    const found = [...known.values(), ...answers.flatMap((answer) => (answer.ok ? [answer.peer] : []))]
    return { found: found.filter((peer) => peer !== this.#node.id), answers }
  }

  /** The nodes that need no dial, by the address of their place. */
  #knownAt(
    seed: Seed,
    places: readonly Place[],
    needsNoDial: (peer: NodeId) => boolean,
  ): ReadonlyMap<string, NodeId> {
    const listed = this.#book.byAddress()
    const known = new Map<string, NodeId>()
    for (const { address, routes } of places) {
      const peers = [
        ...routes.flatMap((route) => listed.get(route) ?? []),
        seed.peers.get(address) ?? [],
      ].flat()
      const peer = peers.find((each) => this.#node.isConnected(each)) ?? peers.findLast(needsNoDial)
      if (peer === undefined) continue
      known.set(address, peer)
      seed.peers.set(address, peer)
    }
    return known
  }

  /** Dials one batch after the other, until a node answers. */
  async #dialBatches(
    seed: Seed,
    batches: readonly Place[][],
    dial: (place: Place, timeoutMs: number) => Promise<Answer>,
  ): Promise<Answer[]> {
    const timeoutMs = this.#patientMs(this.#node.hasNeighbours() ? 0 : seed.failures)
    // Then names are resolved again. One batch that gets no answer must not end the attempt: the next may have the other IP version.
    const endsAt = performance.now() + 1.5 * timeoutMs
    const answers: Answer[] = []
    for (const batch of batches) {
      const dials = batch.map((place) => dial(place, timeoutMs))
      answers.push(...(await Promise.all(dials)))
      const hasNode = answers.some((answer) => answer.ok && answer.peer !== this.#node.id)
      if (hasNode || performance.now() > endsAt || this.#stopped.signal.aborted) break
    }
    return answers
  }

  #remember(seed: Seed, answer: Answer): Answer {
    const { place } = answer
    if (!answer.ok) this.#noteReply(place, replyOf(answer))
    if (answer.ok) seed.peers.set(place.address, answer.peer)
    else if (isRestart(answer)) seed.peers.delete(place.address)
    return answer
  }

  /**
   * Reports the failed dials that matter, and returns the most telling one. Silence at one place does not matter if a
   * node is at another one. Nor does it matter on the host of this node, if this node is itself among the places: these
   * are the unused ports of a range, or the other addresses of its name.
   */
  #reportFailures(
    seed: Seed,
    answers: readonly Answer[],
    hasNode: boolean,
    interfaces: readonly string[],
  ): { readonly hasFailed: boolean; readonly failure: string | undefined } {
    const own = seed.places.filter(
      (place) => place.own !== undefined || seed.peers.get(place.address) === this.#node.id,
    )
    const ownHosts = new Set([...own.map(({ host }) => host), ...(own.length > 0 ? interfaces : [])])
    const failures = answers
      .filter((answer) => !answer.ok)
      .filter(({ failure, place }) => failure !== 'unreachable' || !(hasNode || ownHosts.has(place.host)))
    const silence = failures.find(({ failure }) => failure === 'unreachable')
    let last = silence && this.#report(seed.address.text, 'unreachable', silence.message)
    for (const answer of failures) {
      const { failure, message, place } = answer
      if (failure === 'self') last = message
      else if (failure !== 'unreachable' && !isRestart(answer))
        last = this.#report(place.where, failure, message)
    }
    return { hasFailed: failures.length > 0, failure: last }
  }

  /** Reports a failed dial, and returns its text. */
  #report(where: string, failure: DialFailure, message: string): string {
    this.#node.dialFailed(where, failure, message)
    return failureText(failure, message)
  }

  /** Asks again who answers at a place that is not the own address of the node that answered there. */
  async #visit(): Promise<Visit> {
    const indirect = this.all.flatMap(({ places, peers }) =>
      places.filter(({ address, peer: expected, own }) => {
        const peer = peers.get(address)
        if (peer === undefined || expected !== undefined) return false
        return own === 'advertised' || !this.#book.addresses(peer).includes(address)
      }),
    )
    const place = indirect[Math.floor(Math.random() * indirect.length)]
    if (place === undefined || !this.#node.hasNeighbours()) return 'skipped'
    const answer = await this.#dialler.ask(place, this.#options.dialTimeoutMs, this.#isKnown)
    if (!answer.ok || answer.peer === this.#node.id || this.#node.isNeighbour(answer.peer))
      return 'nothing-new'
    if (!this.#isListed(answer.peer)) return 'stranger'
    return this.#node.isConnected(answer.peer) ? 'connected' : 'nothing-new'
  }
}
