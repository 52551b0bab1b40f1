import { describe, expect, test } from 'vitest'
import { createRegistry, createTracker } from '../../src/node/create.ts'
import type { RollcallError } from '../../src/base/errors.ts'
import type { Tracker } from '../../src/tracker/tracker.ts'
import { cluster, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'

const SEED = '/memory/seed'

/** The options of a node with the address `/memory/x` that joins `SEED`. */
function nodeOf(net: SimulatedNetwork) {
  const clock = net.clock.node()
  const transport = net.transport({ id: 'x', address: '/memory/x', join: [SEED], clock })
  return { transport, clock, random: net.random }
}

const rejection = (work: Promise<unknown>): Promise<RollcallError> =>
  work.then(
    () => Promise.reject(new Error('the promise did not reject')),
    (error: unknown) => error as RollcallError,
  )

describe('joinTimeoutMs', () => {
  test('the promise resolves when another node is up, and the services of that node can be found', async () => {
    await simulate({ seed: 1, delayMs: [1, 5] }, async (net) => {
      let registry: Awaited<ReturnType<typeof createRegistry>> | undefined
      const creating = createRegistry({ ...nodeOf(net), joinTimeoutMs: 10_000 }).then((made) => {
        registry = made
        return made.lookupAll('S').map(({ nodeName }) => nodeName)
      })
      await net.run(3_000)
      expect(registry).toBeUndefined()
      const [seed] = await cluster(1, { net, names: ['seed'], seeds: 0 })
      seed!.registry.register({ name: 'S', version: '1.0.0' })
      expect(await net.settle(creating)).toEqual(['seed'])
      expect(net.clock.now()).toBeLessThan(10_000)
      await net.settle(registry!.close())
    })
  })

  test('the promise rejects after this time with the failure of each address, and the node closes', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const options = nodeOf(net)
      const creating = rejection(createTracker({ ...options, joinTimeoutMs: 5_000 }))
      await net.run(4_999)
      expect(options.transport.addresses()).toEqual(['/memory/x'])
      const error = await net.settle(creating)
      expect(error.code).toBe('ROLLCALL_JOIN_TIMEOUT')
      expect(error.message).toBe(`no other node was up within 5000 ms: ${SEED} (refused)`)
      // The address is free again.
      const again = await createTracker({ ...nodeOf(net) })
      await net.settle(again.close())
    })
  })

  test('problems during the wait are logged once', async () => {
    await simulate({ seed: 1, delayMs: [1, 5] }, async (net) => {
      const warnings: string[] = []
      const ignore = (): void => undefined
      const logger = {
        debug: ignore,
        info: ignore,
        warn: (line: string) => warnings.push(line),
        error: ignore,
      }
      const creating = createRegistry({ ...nodeOf(net), logger, joinTimeoutMs: 60_000 })
      await net.run(11_000)
      await cluster(1, { net, names: ['seed'], seeds: 0 })
      const registry = await net.settle(creating, 50_000)
      await net.run(1)
      expect(warnings.filter((line) => line.startsWith(`cannot connect to ${SEED}`))).toHaveLength(1)
      await net.settle(registry.close())
    })
  })

  test('without it, the promise resolves at once', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const tracker: Tracker = await createTracker(nodeOf(net))
      expect(net.clock.now()).toBe(0)
      await net.settle(tracker.close())
    })
  })

  test.each([
    ['without join', { joinTimeoutMs: 1_000 }, /joinTimeoutMs needs join/],
    ['with an empty join', { joinTimeoutMs: 1_000, join: [] }, /joinTimeoutMs needs join/],
    ['0', { joinTimeoutMs: 0, join: 'a:1' }, /joinTimeoutMs must be a whole number from 1/],
    ['text', { joinTimeoutMs: '5 s' as never, join: 'a:1' }, /joinTimeoutMs must be a whole number from 1/],
  ])('is refused: %s', async (_name, options, message) => {
    for (const create of [createRegistry, createTracker]) {
      const error = await rejection(create(options))
      expect(error.code).toBe('ROLLCALL_INVALID_OPTION')
      expect(error.message).toMatch(message)
    }
  })
})

test('secret: undefined is refused, because it would open the cluster to everyone', async () => {
  for (const create of [createRegistry, createTracker]) {
    const error = await rejection(create({ name: undefined, secret: undefined }))
    expect(error.code).toBe('ROLLCALL_INVALID_OPTION')
    expect(error.message).toMatch(/^option secret is undefined: set it, or leave the option out/)
  }
})
