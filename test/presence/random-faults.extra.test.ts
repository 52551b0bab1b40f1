import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import {
  createPresence,
  type KeySubscription,
  type Presence,
  type PresenceCount,
  type PresenceFetch,
  type PresenceMeta,
  type PresenceState,
} from '../../src/presence/index.ts'
import { cluster, simulate, type SeededRandom, type SimNode } from '../../src/testing/index.ts'
import { effort } from '../support/effort.ts'
import { BrowserState, sorted } from './browser-state.ts'
import { internalsOf } from '../../src/tracker/internals.ts'

const TOPICS = ['room:a', 'room:b']
const KEYS = ['ada', 'grace', 'linus', '__proto__', 'constructor']
const STEPS = 250
const GRACE_MS = 700
const FETCH_TIMEOUT_MS = 4_000

/** Short, so that a split of a few steps takes nodes down. */
const PERIODS = { broadcastPeriodMs: 200, maxSilentPeriods: 2, downPeriodMs: 1_500, syncPeriodMs: 3_000 }

/** The first node has room for the users, but not for the ballast of another node. */
const SMALL = { maxReplicaBytes: 1_000_000 }
const BALLAST = { entries: 60, meta: { text: 'x'.repeat(8_000) } }

interface Tab {
  readonly monitor: Monitor
  readonly topic: string
  readonly key: string
}

/** A page with `keys`, `grace` or both, and a count. */
interface View {
  readonly topic: string
  readonly grace: boolean
  readonly browser: BrowserState
  keys: string[] | undefined
  count?: PresenceCount
}

/** One process of a server, with its users and their browsers. */
class Server {
  readonly presence: Presence
  readonly tabs: Tab[] = []
  readonly browsers: { readonly topic: string; readonly browser: BrowserState }[] = []
  readonly #views: View[] = []
  readonly #graceBrowsers = new Map<string, BrowserState>()
  /** The events for which this server was responsible. */
  readonly duties: string[] = []
  /** Built from the events `online` and `offline`. */
  readonly #online = new Set<string>()
  readonly #faults: string[] = []
  /** Then a user can be online without being listed. */
  hasDropped = false
  ballast: Monitor | undefined

  constructor(node: SimNode, fetch: PresenceFetch | undefined) {
    this.presence = createPresence(node.tracker, {
      fetch,
      fetchTimeoutMs: FETCH_TIMEOUT_MS,
      graceMs: GRACE_MS,
    })
    for (const topic of TOPICS) {
      for (const key of this.presence.online(topic)) this.#online.add(`${topic} ${key}`)
      this.subscribe(topic)
      this.#graceBrowsers.set(topic, this.#addView(topic, true, undefined).browser)
    }
    for (const event of ['online', 'offline'] as const) {
      this.presence.on(event, ({ key, responsible }) => responsible && this.duties.push(`${event} ${key}`))
    }
    this.presence.on('problem', () => undefined)
    node.tracker.on('diff', ({ node: owner }) => {
      if (internalsOf(node.tracker).progress.lacksEntriesOf(owner)) this.hasDropped = true
    })
    this.presence.on('online', ({ topic, key }) => {
      if (this.#online.has(`${topic} ${key}`)) this.#faults.push(`${key} is online twice`)
      this.#online.add(`${topic} ${key}`)
    })
    this.presence.on('offline', ({ topic, key }) => {
      if (!this.#online.delete(`${topic} ${key}`)) this.#faults.push(`${key} is offline twice`)
      if (this.presence.getByKey(topic, key) !== undefined) this.#faults.push(`${key} is offline, but listed`)
    })
  }

  subscribe(topic: string): void {
    this.browsers.push({ topic, browser: new BrowserState(this.presence, topic) })
  }

  follow(random: SeededRandom): void {
    const someKeys = () => KEYS.filter(() => random.chance(0.5))
    for (const view of this.#views.filter(({ keys }) => keys !== undefined && random.chance(0.5))) {
      const { setKeys } = view.browser.unsubscribe as KeySubscription
      setKeys((view.keys = someKeys()))
    }
    if (this.#views.length > 7) return
    const [topic, grace] = [random.pick(TOPICS), random.chance(0.6)]
    this.#addView(topic, grace, grace && random.chance(0.5) ? undefined : someKeys())
  }

  #addView(topic: string, grace: boolean, keys: string[] | undefined): View {
    const view: View = {
      topic,
      grace,
      keys,
      browser: new BrowserState(this.presence, topic, { keys, grace }),
    }
    this.presence.subscribeCount(topic, ({ payload }) => (view.count = payload), { grace })
    this.#views.push(view)
    return view
  }

  #expectViewsToEqualList(): void {
    const { presence } = this
    const refsOf = (state: PresenceState, key: string) =>
      state[key]?.metas.map((meta) => meta.phx_ref).toSorted()
    for (const { topic, grace, keys = KEYS, browser, count } of this.#views) {
      const list = presence.list(topic)
      // One page says which of the unlisted users are in their grace. The count and the other pages must agree.
      const isShown = (key: string) =>
        !this.hasDropped || key in list || key in this.#graceBrowsers.get(topic)!.state
      const all = grace ? presence.online(topic).filter(isShown) : Object.keys(list)
      const refs = all.map((key) => [key, refsOf(list, key) ?? [expect.any(String) as string]] as const)
      const shown = new Map(Object.keys(browser.state).map((key) => [key, refsOf(browser.state, key)]))
      expect(shown).toEqual(new Map(refs.filter(([key]) => keys.includes(key))))
      expect(count).toEqual({ keys: all.length, metas: refs.flatMap(([, each]) => each).length })
    }
    for (const key of KEYS) {
      expect(presence.topicsOf(key).toSorted()).toEqual(
        TOPICS.filter((topic) => presence.getByKey(topic, key) !== undefined),
      )
    }
  }

  expectBrowsersToEqualList(): void {
    this.#expectViewsToEqualList()
    const lists = new Map(TOPICS.map((topic) => [topic, sorted(this.presence.list(topic))]))
    for (const { topic, browser } of this.browsers) expect(sorted(browser.state)).toEqual(lists.get(topic))
  }

  /** No meta joins and leaves in one diff, and the meta that an update replaces leaves in the same diff. */
  expectClearDiffs(): void {
    const metasOf = (state: PresenceState) => Object.values(state).flatMap(({ metas }) => metas)
    for (const { event, payload } of this.browsers.flatMap(({ browser }) => browser.messages)) {
      if (event !== 'presence_diff') continue
      const left = new Set(metasOf(payload.leaves).map((meta) => meta.phx_ref))
      const isUnclear = ({ phx_ref: ref, phx_ref_prev: previous }: PresenceMeta): boolean =>
        left.has(ref) || (previous !== undefined && !left.has(previous))
      expect(metasOf(payload.joins).filter(isUnclear)).toEqual([])
    }
  }

  expectEventsToEqualList(): void {
    const listed = TOPICS.flatMap((topic) =>
      Object.keys(this.presence.list(topic)).map((key) => `${topic} ${key}`),
    )
    expect([this.#faults, this.#online]).toEqual([[], new Set(listed)])
  }
}

/** Is quick, slow, too slow or broken. It adds no data, so that a browser has exactly the list. */
const unreliableFetch =
  ({ clock }: SimNode, random: SeededRandom): PresenceFetch =>
  (_topic, presences) =>
    new Promise((resolve, reject) => {
      const end = random.chance(0.1) ? () => reject(new Error('no database')) : () => resolve(presences)
      clock.setTimer(end, random.pick([0, 10, 300, 3_000, 2 * FETCH_TIMEOUT_MS]))
    })

const seeds = Array.from({ length: effort(10, 3) }, (_, index) => index + 1)

test.each(seeds.flatMap((seed) => ['roomy', 'full'].map((kind) => [kind, seed] as const)))(
  'under joins, updates, leaves, short visits, kills and splits, the pages of a %s node have the list: seed %i',
  (kind, seed) =>
    simulate({ seed, loss: 0.05 }, async (net) => {
      const random = net.random.fork('users')
      const nodes = await cluster(3, {
        net,
        ...PERIODS,
        each: (at) => (kind === 'full' && at === 0 ? SMALL : {}),
      })
      // Only the first node has no `fetch`. So its browsers must be right after every step.
      const serve = (node: SimNode): Server =>
        new Server(node, node === nodes[0] ? undefined : unreliableFetch(node, random))
      const servers = new Map(nodes.map((node) => [node, serve(node)]))

      const join = ({ presence, tabs }: Server): void => {
        const tab = { monitor: new Monitor(), topic: random.pick(TOPICS), key: random.pick(KEYS) }
        presence.track(tab.monitor, tab.topic, tab.key, { status: 0 })
        tabs.push(tab)
      }
      const update = ({ presence, tabs }: Server): void => {
        if (tabs.length === 0) return
        const { monitor, topic, key } = random.pick(tabs)
        presence.update(monitor, topic, key, { status: random.uint32() })
      }
      const leave = ({ tabs }: Server): void =>
        tabs.splice(random.uint32() % (tabs.length + 1), 1)[0]?.monitor.close()
      const visit = ({ presence }: Server): void => {
        using tab = new Monitor()
        presence.track(tab, random.pick(TOPICS), random.pick(KEYS), { status: 0 })
      }
      const toggleBallast = (node: SimNode): void => {
        const server = servers.get(node)!
        server.ballast?.close()
        server.ballast = server.ballast === undefined ? new Monitor() : undefined
        for (let at = 0; server.ballast !== undefined && at < BALLAST.entries; at++)
          node.tracker.track(server.ballast, 'ballast', String(at), BALLAST.meta)
      }
      let hasDropped = false
      const subscribe = (server: Server): void => {
        if (server.browsers.length > 4) server.browsers.pop()?.browser.unsubscribe()
        server.subscribe(random.pick(TOPICS))
        server.follow(random)
      }

      for (let step = 0; step < STEPS; step++) {
        const node = random.pick(nodes)
        do random.pick([join, join, update, update, leave, leave, visit, subscribe])(servers.get(node)!)
        while (random.chance(0.5))
        if (random.chance(0.03)) {
          if (random.chance(0.3)) await net.settle(node.close())
          await node.restart({ sameIdentity: random.chance(0.5) })
          servers.set(node, serve(node))
        }
        if (kind === 'full' && node !== nodes[0] && random.chance(0.05)) toggleBallast(node)
        if (random.chance(0.04)) net.isolate([node])
        if (random.chance(0.08)) net.heal()
        await net.run(random.pick([0, 1, 50, 300, 700]))
        const first = servers.get(nodes[0]!)!
        hasDropped ||= first.hasDropped
        // After a restart, the first state waits for the first sync.
        if (first.browsers[0]!.browser.messages.length > 0) first.expectBrowsersToEqualList()
      }

      expect(hasDropped).toBe(kind === 'full')
      for (const { ballast } of servers.values()) ballast?.close()
      net.heal()
      await net.run(60_000)
      const tabs = [...servers.values()].flatMap((server) =>
        server.tabs.map(({ topic, key }) => `${topic} ${key}`),
      )
      for (const server of servers.values()) {
        server.hasDropped = false
        server.expectBrowsersToEqualList()
        server.expectClearDiffs()
        server.expectEventsToEqualList()
        const listed = TOPICS.flatMap((topic) =>
          Object.entries(server.presence.list(topic)).flatMap(([key, { metas }]) =>
            metas.map(() => `${topic} ${key}`),
          ),
        )
        expect(listed.toSorted()).toEqual(tabs.toSorted())
        server.duties.length = 0
      }

      const victim = random.pick(nodes)
      using tab = new Monitor()
      servers.get(victim)!.presence.track(tab, 'room:c', 'last')
      await net.run(5_000)
      victim.crash()
      await net.run(5_000)
      const duties = [...servers.values()].flatMap((server) => server.duties)
      expect(duties.filter((duty) => duty.endsWith('last')).toSorted()).toEqual([
        'offline last',
        'online last',
      ])
    }),
)
