import { Monitor, type Registry } from '../../src/index.ts'
import { createPresence, type Presence } from '../../src/presence/index.ts'
import { cluster, SimulatedNetwork } from '../../src/testing/index.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { collectGarbage, expectEqual } from '../services.ts'
import { cpuMsSince } from '../simulation/cluster.ts'

interface Server {
  readonly registry: Registry
  readonly presence: Presence
}

/** With less work, the compiler takes so much of the CPU that it hides the growth. */
const SIZES = [15_000, 150_000] as const
const RUNS = 3
const times = <Item>(length: number, make: (at: number) => Item): Item[] =>
  Array.from({ length }, (_, at) => make(at))
const ignore = (): void => undefined

function enter(presence: Presence, topic: string, key: string): Monitor {
  const tab = new Monitor()
  presence.track(tab, topic, key)
  return tab
}

const register = (registry: Registry, name: string) => registry.register({ name, version: '1.0.0' })

/** `count` things stay while one more comes and goes as often. `add` returns the function that removes one. */
function churn(count: number, add: (name: string) => () => void): void {
  const removals = times(count, (at) => add(`n${at}`))
  for (let round = 0; round < count; round++) add('restless')()
  for (const remove of removals) remove()
}

const closing = (tab: Monitor) => (): void => tab.close()

const CASES: Readonly<Record<string, (server: Server, count: number) => void>> = {
  'users leave inside a listener'({ presence, registry }, count) {
    const tabs = times(count, (at) => enter(presence, 'room', `n${at}`))
    registry.tracker.once('diff', () => tabs.forEach((tab) => tab.close()))
    tabs[0]?.close()
  },
  'tabs of one user': ({ presence }, count) => churn(count, () => closing(enter(presence, 'room', 'user'))),
  'users of a room, of whom one keeps rejoining': ({ presence }, count) =>
    churn(count, (name) => closing(enter(presence, 'room', name))),
  'rooms, of which one keeps emptying'({ presence }, count) {
    presence.topicsOf('user')
    churn(count, (name) => closing(enter(presence, name, 'user')))
  },
  'keys of one monitor'({ presence }, count) {
    const monitor = new Monitor()
    churn(count, (name) => {
      presence.track(monitor, 'room', name)
      return () => presence.untrack(monitor, 'room', name)
    })
  },
  'subscriptions of rooms': ({ presence }, count) => churn(count, (name) => presence.subscribe(name, ignore)),
  'services, each looked up'({ registry }, count) {
    churn(count, (name) => {
      const service = register(registry, name)
      registry.lookup(name)
      return () => service.unregister()
    })
  },
  'instances of one service, changed and removed singly'({ registry }, count) {
    const services = times(count, () => register(registry, 'Chat'))
    registry.lookup('Chat')
    for (const service of services) service.update({ weight: 2 })
    for (const service of services) service.unregister()
  },
  '… with a lookup after each change'({ registry }, count) {
    const services = times(count, () => register(registry, 'Chat'))
    for (const service of services) {
      service.unregister()
      registry.lookup('Chat')
    }
  },
}

async function cpuMsOf(work: (typeof CASES)[string], count: number): Promise<number> {
  using net = new SimulatedNetwork({ seed: 1, record: [], logLimit: 10 })
  const [node] = await cluster(1, { net })
  if (node === undefined) throw new Error('the node did not start')
  const { registry, tracker } = node
  const presence = createPresence(tracker)
  collectGarbage()
  const before = process.cpuUsage()
  work({ registry, presence }, count)
  const ms = cpuMsSince(before)
  expectEqual('entries that are left', tracker.nodes()[0]?.entries, 0)
  return ms
}

/** Compares the CPU of some work with that of ten times as much, in turns. */
export async function growth(): Promise<string> {
  const rows: string[][] = []
  for (const [name, work] of Object.entries(CASES)) {
    const runs: number[][] = SIZES.map(() => [])
    for (let run = 0; run < RUNS; run++)
      for (const [at, size] of SIZES.entries()) runs[at]?.push(await cpuMsOf(work, size))
    const [small = NaN, large = NaN] = runs.map((all) => all.sort((a, b) => a - b)[RUNS >> 1])
    rows.push([name, formatTime(small), formatTime(large), (large / small).toFixed(1)])
  }
  return markdownTable(['CPU, median of 3', ...SIZES.map((size) => size.toLocaleString('en')), 'ratio'], rows)
}
