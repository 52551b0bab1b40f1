import { describe, expect, test } from 'vitest'
import type { Check } from '../../../src/registry/health/types.ts'
import { cluster, simulate, type SimNode } from '../../../src/testing/index.ts'
import { sleep } from '../../../src/base/time/waits.ts'

const MAIL = { name: 'Mail', version: '1.0.0' }
const NEVER = new AbortController().signal

/** An exchange with another process. It needs this one to run several times, as a connection and a request do. */
async function exchange({ clock }: SimNode): Promise<void> {
  for (let step = 0; step < 3; step++) await sleep(clock, 100, NEVER)
}

describe.each([950, 4_000, 20_000])('a node that stalls for %i ms', (stallMs) => {
  test('keeps a lease whose renewal waits to be read, and ends one that nobody renews', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [node] = (await cluster(1, { net })) as [SimNode]
      const renewed = node.registry.register(MAIL, { lease: 1_000 })
      const abandoned = node.registry.register(MAIL, { lease: 1_000 })
      node.stall(stallMs)
      const renewal = exchange(node).then(() => renewed.renew())
      await net.run(stallMs + 1_000)
      await renewal
      expect([renewed.active, abandoned.active]).toEqual([true, false])
    })
  })

  test('does not fail a health check that was under way', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [node] = (await cluster(1, { net })) as [SimNode]
      const check: Check = () => exchange(node)
      const liveness = { check, timeoutMs: 1_000, periodMs: 5_000, fall: 1 }
      const handle = node.registry.register(MAIL, { health: { liveness } })
      await net.run(10)
      node.stall(stallMs)
      await net.run(stallMs + 2_000)
      expect(handle.active).toBe(true)
    })
  })

  test('does not cut off the calls that a drain waits for', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [node] = (await cluster(1, { net })) as [SimNode]
      let wasCutOff: boolean | undefined
      const until = async (signal: AbortSignal): Promise<void> => {
        await exchange(node)
        wasCutOff = signal.aborted
      }
      const drained = node.registry.register(MAIL).drain({ graceMs: 1_000, settleMs: 0, until })
      await net.run(10)
      node.stall(stallMs)
      await net.run(stallMs + 1_000)
      await drained
      expect(wasCutOff).toBe(false)
    })
  })

  test('finds the instance that it waits for', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [node] = (await cluster(1, { net })) as [SimNode]
      const found = node.registry.waitFor('Mail', undefined, { timeoutMs: 1_000 })
      node.stall(stallMs)
      void exchange(node).then(() => node.registry.register(MAIL))
      expect(await net.settle(found)).toMatchObject(MAIL)
    })
  })
})
