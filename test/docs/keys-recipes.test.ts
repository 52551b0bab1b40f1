import type { IncomingMessage, ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { sleep } from '../../src/base/time/waits.ts'
import { createClient, serve } from '../../src/service/index.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../src/testing/index.ts'
import { readPage, snippetsOf } from './pages.ts'

const [CARTS, JOB] = snippetsOf(readPage('docs/keys.md')).map(({ code }) => code)
const Carts = { name: 'Carts', version: '1.0.0' }
const IDS = Array.from({ length: 12 }, (_, at) => `cart${at}`)
const AsyncFunction = (async () => {}).constructor as new (
  ...parts: string[]
) => (...values: unknown[]) => Promise<void>

const run = (code: string, scope: Record<string, unknown>) =>
  new AsyncFunction(...Object.keys(scope), code)(...Object.values(scope))

/** Servers that run the recipe on one database. A request adds an item to a cart, and takes 30 ms. */
function shop(net: SimulatedNetwork) {
  const database = { isDown: false, carts: new Map<string, string[]>(), loads: [] as string[], errors: 0 }
  const query = async () => {
    await sleep(net.clock, 20)
    if (database.isDown) throw new Error('the database is down')
  }
  const start = ({ registry, clock }: SimNode, probePeriodMs = 1_000) =>
    run(CARTS, {
      registry,
      Carts,
      console: { error: () => void (database.errors += 1) },
      serve: (...args: [never, never, never]) =>
        serve(...args, {
          health: { readiness: { check: () => !database.isDown, periodMs: probePeriodMs, fall: 1 } },
        }),
      sleep: (ms: number, _?: unknown, options?: { signal: AbortSignal }) =>
        sleep(clock, ms, options?.signal),
      load: async (id: string) => {
        await query()
        database.loads.push(id)
        return [...(database.carts.get(id) ?? [])]
      },
      save: async (id: string, cart: string[]) => {
        const items = [...cart]
        await query()
        database.carts.set(id, items)
      },
      answer: async (cart: string[], request: IncomingMessage, response: ServerResponse) => {
        const item = await text(request)
        await sleep(clock, 30)
        cart.push(item)
        response.end()
      },
    })
  const confirmed = new Map(IDS.map((id) => [id, [] as string[]]))
  const refused: unknown[] = []
  let items = 0
  /** Adds an item to each cart every 50 ms. */
  const buy = async ({ registry }: SimNode, ms: number) => {
    const client = createClient(registry, Carts)
    for (let done = 0; done < ms; done += 50) {
      for (const key of IDS) {
        const body = `item ${items++}`
        client(`/${key}`, { method: 'POST', body, balance: 'owner', key }).then(
          async (response) => (
            await response.text(),
            response.ok ? confirmed.get(key)!.push(body) : refused.push(response.status)
          ),
          (error: unknown) => refused.push(error),
        )
      }
      await net.run(50)
    }
  }
  const stored = () => IDS.map((id) => database.carts.get(id)?.toSorted())
  return {
    database,
    start,
    buy,
    refused,
    stored,
    confirmed: () => IDS.map((id) => confirmed.get(id)!.toSorted()),
  }
}

test('the recipe for an HTTP service has at most 20 lines', () => {
  expect(CARTS.trimEnd().split('\n').length).toBeLessThanOrEqual(20)
})

test('its requests share one load, and a scale-up and a rollout fail none and lose no change', () =>
  simulate({ seed: 1 }, async (net) => {
    const [caller, a, b, c] = await cluster(4, { net, logger: false })
    const { database, start, buy, refused, stored, confirmed } = shop(net)
    await net.settle(start(a))
    await buy(caller, 1_000)
    expect(database.loads.toSorted()).toEqual(IDS.toSorted())
    void start(b)
    await buy(caller, 2_000)
    expect(database.loads.length).toBeGreaterThan(IDS.length)
    void start(c)
    await buy(caller, 500)
    const stopped = a.registry.shutdown()
    await buy(caller, 2_000)
    await net.settle(stopped)
    await net.run(61_000)
    expect(refused).toEqual([])
    expect(stored()).toEqual(confirmed())
    expect(caller.tracker.list('$hold')).toEqual([])
  }))

test('it keeps each hold through an outage that fails the probes out of step, and loses no confirmed change', () =>
  simulate({ seed: 1 }, async (net) => {
    const [caller, ...servers] = await cluster(4, { net, logger: false })
    const { database, start, buy, stored, confirmed } = shop(net)
    await net.settle(Promise.all(servers.map((server, at) => start(server, [500, 2_000, 5_000][at]))))
    await buy(caller, 1_000)
    database.isDown = true
    await buy(caller, 1_000)
    await net.run(20_000)
    expect([caller.tracker.count('$hold'), database.errors > IDS.length]).toEqual([IDS.length, true])
    database.isDown = false
    await buy(caller, 7_000)
    await net.run(1_000)
    await net.settle(Promise.all(servers.map(({ registry }) => registry.shutdown())))
    expect(stored()).toEqual(confirmed())
    expect(Math.min(...confirmed().map(({ length }) => length))).toBeGreaterThan(60)
  }))

test('it answers 503 if a load fails, and loads again for the next request', () =>
  simulate({ seed: 1 }, async (net) => {
    const [caller, server] = await cluster(2, { net, logger: false })
    const { database, start, buy, refused, confirmed } = shop(net)
    await net.settle(start(server, 600_000))
    await net.run(100)
    for (const isDown of [true, false]) {
      database.isDown = isDown
      await buy(caller, 50)
      await net.run(1_000)
    }
    expect([refused, confirmed().flat().length]).toEqual([IDS.map(() => 503), IDS.length])
  }))

test('the sample for a job asks again after an abort, and ends at a stop', () =>
  simulate({ seed: 1 }, async (net) => {
    const { registry, clock } = (await cluster(1, { net }))[0]!
    const instance = registry.register(Carts)
    const signals = new Set<AbortSignal>()
    const runWhenDue = (signal: AbortSignal) => (signals.add(signal), sleep(clock, 100))
    const ended = run(JOB, { registry, Reports: Carts, runWhenDue })
    await net.run(1_000)
    instance.setState('unready')
    await net.run(1_000)
    instance.clearState()
    await net.run(1_000)
    expect([...signals].map(({ aborted }) => aborted)).toEqual([true, false])
    await net.settle(Promise.all([registry.close(), ended]))
  }))
