import { expect, test } from 'vitest'
import type { Hold, Logger, RegistrationHandle } from '../../../src/index.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { keptLog } from '../../support/kept-log.ts'

const DOCS = { name: 'Docs', version: '1.0.0' }
/** So a node whose gossip is lost is not suspected within 5 s. */
const RARE_BEATS = { broadcastPeriodMs: 20_000, downPeriodMs: 200_000 }

/** Four nodes in a chain. Only gossip connects its ends. */
async function chain(net: SimulatedNetwork, logger: Logger | false, options = {}) {
  const nodes = await cluster(4, { net, logger, ...options })
  const [a, p, q, b] = nodes
  net.limitLinks([
    [a, p],
    [p, q],
    [q, b],
  ])
  await net.run(120_000)
  const holds: Hold[] = []
  const ask = ({ registry }: SimNode, key = 'key') => {
    const registration = registry.register(DOCS)
    void registry.hold(DOCS, key, { wait: true }).then((hold) => {
      if (hold === undefined) return
      holds.push(hold)
      net.onEnd(() => hold.release())
    })
    return registration
  }
  return { nodes, ask, open: () => holds.filter(({ signal }) => !signal.aborted).length }
}

const beatsOf = ({ tracker }: SimNode) => tracker.diagnostics().self.beat

test.each([300, 600, 1_200].flatMap((delayMs) => [0, 400].map((apartMs) => ({ delayMs, apartMs }))))(
  'the first two instances of a service never both hold a key, however slow the gossip: %o',
  ({ delayMs, apartMs }) =>
    simulate({ seed: 1 }, async (net) => {
      const { nodes, ask, open } = await chain(net, false)
      const [a, p, q, b] = nodes
      net.setFaults(p, q, { delayMs: [delayMs, delayMs] })
      await net.run(20_000)
      ask(a)
      await net.run(apartMs)
      ask(b)
      for (let ms = 0; ms < 10_000; ms += 10) {
        await net.run(10)
        expect(open()).toBeLessThan(2)
      }
      expect(open()).toBe(1)
    }),
)

test('a first instance takes its key as soon as all nodes have answered', () =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, warnings } = keptLog()
    const { nodes, ask, open } = await chain(net, logger)
    ask(nodes[0])
    await net.until('it holds the key', 700, () => open() === 1)
    expect(warnings.filter((line) => line.includes('takes keys'))).toEqual([])
  }))

test('after 5 s, it goes on without a node that does not answer, and logs its name', () =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, warnings } = keptLog()
    const { nodes, ask, open } = await chain(net, logger, RARE_BEATS)
    net.setFaults(nodes[2], nodes[3], { gossipLoss: 1 })
    ask(nodes[0])
    await net.run(4_900)
    expect(open()).toBe(0)
    await net.run(200)
    expect(open()).toBe(1)
    expect(warnings.filter((line) => line.includes('takes keys'))).toEqual([
      expect.stringMatching(/keys of "Docs", although some nodes have not answered within 5 s: d\./),
    ])
  }))

test('the nodes are asked once: not for a new weight, and not for an instance that another one confirms', () =>
  simulate({ seed: 1 }, async (net) => {
    const { nodes, ask } = await chain(net, false)
    const [a, p, , b] = nodes
    const answers = async (work: () => unknown) => {
      const before = beatsOf(p)
      work()
      await net.run(1_500)
      const count = beatsOf(p) - before
      await net.run(30_000)
      return count
    }
    const usual = await answers(() => undefined)
    let registration: RegistrationHandle
    expect(await answers(() => (registration = ask(a)))).toBeGreaterThan(usual)
    expect(await answers(() => registration.update({ weight: 2 }))).toBe(usual)
    expect(await answers(() => ask(b, 'other'))).toBe(usual)
  }))
