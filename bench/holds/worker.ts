import { setImmediate } from 'node:timers/promises'
import type * as Rollcall from '../../src/index.ts'
import { monotonicNow, serve } from '../../test/processes/child-protocol.ts'
import { importBuilt } from '../calls/built.ts'

// One node of the cluster, or the client of Redis. Times are monotonic ms.

const DOCS = { name: 'Docs', version: '1.0.0' }
const keyOf = (number: number): string => `document-${number}`

let registry: Rollcall.Registry
let monitor: Rollcall.Monitor
let instance: Rollcall.RegistrationHandle
/** Takes a free key and gives it up. */
let cycle: (key: string) => Promise<void>
let keys: string[] = []
let holds: Rollcall.Hold[] = []
let granted: Promise<number>

const isOwn = (key: string): boolean => {
  const result = registry.lookup('Docs', undefined, { balance: 'owner', key })
  return result.ok && result.service.node === registry.tracker.id
}

/** Works on `atOnce` keys at a time, and lets the event loop turn after each batch. Returns when it began. */
async function inBatches(atOnce: number, work: (key: string) => Promise<void>): Promise<number> {
  const startedAt = monotonicNow()
  for (let at = 0; at < keys.length; at += atOnce) {
    await Promise.all(keys.slice(at, at + atOnce).map(work))
    await setImmediate()
  }
  return startedAt
}

const commands = {
  async open(project: string, options: Rollcall.CreateRegistryOptions): Promise<readonly string[]> {
    const rollcall = await importBuilt(project, 'index')
    registry = await rollcall.createRegistry(options)
    monitor = new rollcall.Monitor()
    cycle = async (key) => (await registry.hold('Docs', key)).release()
    await registry.whenReady()
    return registry.tracker.addresses
  },

  /** Commands of one turn of the event loop share a write, which is the fastest way for many at once. */
  async lockInRedis(port: number, count: number, atOnce: number): Promise<number> {
    const { Redis } = await import('ioredis')
    const redis = new Redis({ host: '127.0.0.1', port, enableAutoPipelining: atOnce > 1 })
    await redis.ping()
    keys = Array.from({ length: count }, (_, at) => keyOf(at))
    const startedAt = await inBatches(atOnce, async (key) => {
      if ((await redis.set(key, 'holder', 'NX')) !== 'OK') throw new Error(`${key} was not free`)
      await redis.del(key)
    })
    const tookMs = monotonicNow() - startedAt
    redis.disconnect()
    return tookMs
  },

  /** Returns the time of one call of `owns`, for keys of this node. */
  owns(): number {
    const [rounds, startedAt] = [20, monotonicNow()]
    for (let round = 0; round < rounds; round++)
      for (const key of keys)
        if (!registry.owns('Docs', undefined, { key })) throw new Error(`${key} is not owned`)
    return (monotonicNow() - startedAt) / (rounds * keys.length)
  },

  register: (): void => void (instance = registry.register(DOCS)),
  unregister: (): void => instance.unregister(),

  /** Sends a mark. The writes of a node arrive in order, so a node that has the mark has all earlier ones. */
  mark(mark: string): void {
    registry.tracker.track(monitor, 'marks', mark, {})
    registry.tracker.flush()
  },

  whenMarked: (mark: string): Promise<number> =>
    new Promise((resolve) => {
      const check = (): void => {
        if (registry.tracker.getByKey('marks', mark).length === 0) return
        registry.tracker.off('diff', check)
        resolve(monotonicNow())
      }
      registry.tracker.on('diff', check)
      check()
    }),

  /** Chooses the first keys that belong here, and waits until it may take them. Returns how many keys it has tried. */
  async chooseKeys(count: number): Promise<number> {
    let tried = 0
    for (keys = []; keys.length < count; tried++) if (isOwn(keyOf(tried))) keys.push(keyOf(tried))
    await cycle(keys[0] ?? '')
    return tried
  },

  cycle: (atOnce: number): Promise<number> => inBatches(atOnce, cycle),

  take: (atOnce: number, releasesOnAbort: boolean): Promise<number> =>
    inBatches(atOnce, async (key) => {
      const hold = await registry.hold('Docs', key)
      holds.push(hold)
      if (releasesOnAbort) hold.signal.addEventListener('abort', hold.release)
    }),

  /** Notes the keys that belong here while the first node has no instance. They return here when that one drains. */
  noteKeys(tried: number): void {
    keys = Array.from({ length: tried }, (_, at) => keyOf(at)).filter(isOwn)
  },

  /** Waits for the noted keys that the first node holds. Returns their number. */
  queue(tried: number): number {
    const wanted = keys.filter((key) => Number(key.split('-')[1]) < tried && !isOwn(key))
    let lastAt = 0
    const waits = wanted.map(async (key) => {
      const hold = await registry.hold('Docs', key, { wait: true })
      if (hold === undefined) throw new Error(`${key} was not granted`)
      if (holds.push(hold) === wanted.length) lastAt = monotonicNow()
    })
    granted = Promise.all(waits).then(() => lastAt)
    return wanted.length
  },

  /** Returns the time of the last grant, or 0 if it waited for no key. */
  whenGranted: (): Promise<number> => granted,

  drain(): number {
    const at = monotonicNow()
    void instance.drain()
    return at
  },

  release(): number {
    const at = monotonicNow()
    for (const hold of holds) hold.release()
    holds = []
    return at
  },
}

export type HoldCommands = typeof commands

serve(commands)
