import { expect, test } from 'vitest'
import type { Hold, RollcallError } from '../../../src/index.ts'
import { cluster, simulate, type SimNode } from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { heapGrowth } from '../../support/heap-used.ts'
import { DOCS, routeOf } from './fleet.ts'

/** Bytes: about 10 for each round, or 70 in a quick run. */
const LIMIT = effort(1024 * 1024, 210_000)
const COUNT = effort(100_000, 3_000)
const BATCH = 500

interface Parts {
  readonly a: SimNode
  readonly b: SimNode
  /** Returns keys that were never used, and that belong to this node. */
  readonly keysOf: (node: SimNode) => string[]
}

/** All requests share it, as they would share the signal of a server. */
const { signal } = new AbortController()
const takeAll = ({ net, registry }: SimNode, keys: string[]): Promise<Hold[]> =>
  net.settle(Promise.all(keys.map((key) => registry.hold(DOCS, key, { signal }))))

let services = 0

/** Each takes its path `BATCH` times, and returns how often that had the expected result. */
const PATHS: Record<string, (parts: Parts) => Promise<number>> = {
  'holds that are released': async ({ a, keysOf }) => {
    const holds = await takeAll(a, keysOf(a))
    await a.net.run(100)
    for (const hold of holds) hold.release()
    return holds.length
  },

  refusals: async ({ a, b, keysOf }) => {
    const codeOf = (key: string) =>
      a.registry.hold(DOCS, key, { signal }).catch((error: unknown) => (error as RollcallError).code)
    const codes = Promise.all(keysOf(b).map(codeOf))
    await a.net.run(600)
    return (await codes).filter((code) => code === 'ROLLCALL_NOT_OWNER').length
  },

  'waits that are aborted': async ({ a, b, keysOf }) => {
    const reasons = keysOf(b).map((key) => {
      const patience = new AbortController()
      const request = a.registry.hold(DOCS, key, { wait: true, signal: patience.signal })
      patience.abort('tired')
      return request.catch((reason: unknown) => reason)
    })
    return (await Promise.all(reasons)).filter((reason) => reason === 'tired').length
  },

  'holds that a drain aborts': async ({ a, keysOf }) => {
    const leaving = a.registry.register({ ...DOCS, weight: 1e6 })
    const isOfLeaving = (key: string) => {
      const result = a.registry.lookup('Docs', undefined, { balance: 'owner', key })
      return result.ok && result.service.id === leaving.instance.id
    }
    const keys = [...keysOf(a), ...keysOf(a)].filter(isOfLeaving).slice(0, BATCH)
    const holds = await takeAll(a, keys)
    for (const hold of holds) hold.signal.addEventListener('abort', hold.release)
    await a.net.settle(leaving.drain())
    return holds.filter((hold) => hold.signal.aborted).length
  },

  'holds that move': async ({ a, b, keysOf }) => {
    const keys = keysOf(a)
    const holds = await a.net.settle(
      Promise.all(keys.map((key) => a.registry.hold(DOCS, key, { movable: true }))),
    )
    for (const hold of holds)
      hold.signal.addEventListener('abort', () => a.net.clock.setTimer(hold.release, 1))
    const target = b.registry.register({ ...DOCS, weight: 1e6 })
    await a.net.run(1_000)
    // The hash leaves about one key in a million where it is.
    const right = holds.filter((hold) => hold.signal.aborted === (routeOf(a, hold.key, 'hash') === b.id))
    target.unregister()
    for (const hold of holds) hold.release()
    await a.net.run(1_000)
    return right.length
  },

  'long waits': async ({ a, b, keysOf }) => {
    const patience = new AbortController()
    const requests = keysOf(b).map((key) =>
      a.registry.hold(DOCS, key, { wait: true, signal: patience.signal }),
    )
    await a.net.run(11_000)
    patience.abort()
    return (await Promise.allSettled(requests)).filter(({ status }) => status === 'rejected').length
  },

  'services that come and go': async ({ a }) => {
    let aborted = 0
    for (let round = 0; round < BATCH; round++) {
      const name = `Service${services++}`
      const instance = a.registry.register({ name, version: '1.0.0' })
      const request = a.registry.hold(name, 'k', { signal })
      const hold = await a.net.settle(request)
      instance.unregister()
      aborted += Number(hold.signal.aborted)
      hold.release()
    }
    return aborted
  },
}

test.each(Object.keys(PATHS))('%s leave nothing behind', (path) =>
  simulate({ seed: 1, record: [], logLimit: 1 }, async (net) => {
    const count = path.startsWith('services') ? 1 : 2
    const [a, b = a] = await cluster(count, { net, profile: 'lan', maxLogWrites: 100, logger: false })
    for (const node of new Set([a, b])) node.registry.register(DOCS)
    await net.run(5_000)
    let next = 0
    const keysOf = (node: SimNode) => {
      const keys: string[] = []
      while (keys.length < BATCH) if (routeOf(a, `doc ${++next}`) === node.id) keys.push(`doc ${next}`)
      return keys
    }
    const repeat = async (times: number) => {
      for (let done = 0; done < times; done += BATCH) expect(await PATHS[path]({ a, b, keysOf })).toBe(BATCH)
      await net.run(5_000)
    }
    // This fills the tables that have a limit.
    await repeat(1_500)
    expect(await heapGrowth(LIMIT, () => repeat(COUNT))).toBeLessThan(LIMIT)
  }),
)
