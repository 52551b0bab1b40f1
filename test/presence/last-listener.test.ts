import { describe, expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence, type Presence, type StatusEvent } from '../../src/presence/index.ts'
import { cluster, SimNode, simulate, type SimNodeOptions } from '../../src/testing/index.ts'
import { NOTE_TOPICS } from '../../src/tracker/trust/entry-kinds.ts'
import { effort } from '../support/effort.ts'
import { keptLog } from '../support/kept-log.ts'
import { ROOM } from './rooms.ts'
import { SETTLED_MS } from './status-site.ts'
import { Table } from './table.ts'

type Site = Awaited<ReturnType<typeof startSite>>

/** Two gateways have the users, and do not listen. */
async function startSite(net: SimNode['net'], options: SimNodeOptions) {
  const gateways = await cluster(2, { net, ...options })
  const presences = new Map(gateways.map((node): [SimNode, Presence] => [node, createPresence(node.tracker)]))
  const [table, statuses] = [new Table(), [] as StatusEvent[]]
  const note = (status: StatusEvent) => void (table.write(status), statuses.push(status))
  let count = 0
  const listen = (node: SimNode) => {
    presences.getOrInsertComputed(node, () => createPresence(node.tracker)).on('status', note)
    return node
  }
  return {
    ...{ net, gateways, presences, table, statuses, listen },
    start: async () =>
      listen(await SimNode.start({ net, name: `l${count++}`, join: [gateways[0].address], options })),
    enter: (node: SimNode, key: string) => {
      const tab = new Monitor()
      presences.get(node)!.set(tab, ROOM, key)
      net.onEnd(() => tab.close())
      return tab
    },
    offline: () => [...new Set(statuses.flatMap(({ key, online }) => (online ? [] : key)))].sort(),
    reminders: () => gateways[0].tracker.count(NOTE_TOPICS.reminders),
  }
}

const withSite = (work: (site: Site) => Promise<void>, options: SimNodeOptions = {}, seed = 1) =>
  simulate({ seed, loss: seed % 2 === 0 ? 0.1 : 0 }, async (net) => work(await startSite(net, options)))

describe('the last listener', () => {
  test('reports its own users and those who have left, but none of a node that stays up', () =>
    withSite(async ({ net, gateways: [gateway], start, enter, offline }) => {
      const listener = await start()
      for (const key of ['stays', 'both']) enter(gateway, key)
      for (const key of ['own', 'both']) enter(listener, key)
      const tab = enter(gateway, 'left')
      await net.run(8_000)
      tab.close()
      await net.run(2_000)
      await net.settle(listener.close())
      expect(offline()).toEqual(['left', 'own'])
    }))

  test('spares a user who has just returned, although no beat has told of that', () =>
    withSite(async ({ net, gateways: [gateway], start, enter, offline }) => {
      const [listener, tab] = [await start(), enter(gateway, 'ada')]
      await net.run(8_000)
      tab.close()
      gateway.tracker.flush()
      await net.run(20)
      enter(gateway, 'ada')
      await net.settle(listener.close())
      expect(offline()).toEqual([])
    }))

  test('spares the users of its own node if only its presence closes, and the next one reports their leaves', () =>
    withSite(async ({ net, gateways: [gateway], presences, listen, enter, offline }) => {
      const tab = enter(listen(gateway), 'ada')
      enter(gateway, 'bob')
      await net.run(8_000)
      presences.get(gateway)!.close()
      presences.delete(gateway)
      await net.run(2_000)
      tab.close()
      await net.run(SETTLED_MS)
      expect(offline()).toEqual([])
      listen(gateway)
      await net.run(2_000)
      expect(offline()).toEqual(['ada'])
    }))

  test('reports its own users if its node closes right after its presence', () =>
    withSite(async ({ net, gateways: [gateway, other], presences, listen, enter, table }) => {
      enter(listen(gateway), 'ada')
      enter(other, 'bob')
      await net.run(8_000)
      presences.get(gateway)!.close()
      await net.run(500)
      await net.settle(gateway.close())
      expect(table.writes).toEqual(['ada online', 'bob online', 'ada offline'])
    }))

  test('that has missed its successor makes that one correct its reports', () =>
    withSite(async ({ net, gateways, start, enter, table }) => {
      const [first, second] = [await start(), await start()]
      enter(first, 'ada')
      await net.run(8_000)
      // The first one hears nothing, but the others hear it.
      net.oneWay([...gateways, second], first)
      enter(gateways[0], 'ada')
      await net.run(2_000)
      await net.settle(first.close())
      await net.run(SETTLED_MS)
      expect([second.tracker.closed, table.wrong(['ada'])]).toEqual([false, []])
    }))

  test.each([0, 1, 3, 10])('of servers that stop %i ms apart leaves all their users offline', (apartMs) =>
    withSite(async ({ net, gateways, listen, enter, table }) => {
      for (const node of gateways) for (const key of ['both', node.name]) enter(listen(node), key)
      await net.run(8_000)
      const first = gateways[0].close()
      await net.run(apartMs)
      await net.settle(Promise.all([first, gateways[1].close()]))
      expect([table.size, table.wrong([])]).toEqual([3, []])
    }),
  )
})

describe('while nobody listens', () => {
  test('a node keeps each leave with its time, until some time after the next listener has come', () =>
    withSite(async ({ net, gateways: [a, b], start, enter, statuses, offline, reminders }) => {
      const listener = await start()
      const [early, late, returns, moves] = ['early', 'late', 'returns', 'moves'].map((key) => enter(a, key))
      await net.run(8_000)
      early.close()
      await net.settle(listener.close())
      await net.run(SETTLED_MS)
      const leftAt = Math.floor(a.clock.wallNow())
      for (const tab of [late, returns, moves]) tab.close()
      enter(a, 'returns')
      enter(b, 'moves')
      await net.run(SETTLED_MS)
      expect(reminders()).toBe(3)
      await start()
      await net.run(SETTLED_MS)
      expect([offline(), reminders()]).toEqual([['early', 'late'], 0])
      expect(statuses.findLast(({ key }) => key === 'late')?.since).toBe(leftAt)
    }))

  test('a user has one reminder, which outlasts a listener that is killed soon after its start', () =>
    withSite(async ({ net, gateways: [a], start, enter, reminders }) => {
      const first = await start()
      const tabs = [enter(a, 'ada'), enter(a, 'ada')]
      await net.run(8_000)
      await net.settle(first.close())
      await net.run(2_000)
      for (const tab of tabs) tab.close()
      expect(reminders()).toBe(1)
      await net.run(SETTLED_MS)
      const second = await start()
      await net.run(20_000)
      second.crash()
      await net.run(SETTLED_MS)
      expect(reminders()).toBe(1)
    }))

  test('a node that was cut off while the listener was replaced tells the new one of its leaves', () =>
    withSite(async ({ net, gateways: [, b], start, enter, offline }) => {
      const [first, tab] = [await start(), enter(b, 'ada')]
      await net.run(SETTLED_MS)
      net.isolate(b)
      tab.close()
      await net.settle(first.close())
      await net.run(1_000)
      const second = await start()
      net.heal()
      await net.until('it sees the new listener', 20_000, () => b.tracker.entriesOf(second.id).length > 1)
      await net.run(SETTLED_MS)
      expect(offline()).toEqual(['ada'])
    }))

  test('a user who leaves just after the next listener has come is reported, although that one never saw the user', () =>
    withSite(async ({ net, gateways: [a, b], start, enter, offline }) => {
      const [first, tab] = [await start(), enter(a, 'ada')]
      await net.run(8_000)
      await net.settle(first.close())
      await net.run(2_000)
      // It stands for the claim of the next one, which arrives before its node has the entries of this one.
      b.tracker.track(new Monitor(), 'rollcall/presence/status', 'listener', {
        audience: 'listeners',
        isFull: true,
      })
      await net.run(2_000)
      tab.close()
      await net.run(2_000)
      await start()
      await net.run(SETTLED_MS)
      expect(offline()).toEqual(['ada'])
    }))

  test('a node writes no more reminders after permdownPeriodMs', () =>
    withSite(
      async ({ net, gateways: [a], start, enter, reminders }) => {
        const listener = await start()
        await net.run(8_000)
        await net.settle(listener.close())
        await net.run(122_000)
        enter(a, 'ada').close()
        expect(reminders()).toBe(0)
      },
      { permdownPeriodMs: 120_000 },
    ))

  test('a node keeps a leave for permdownPeriodMs', () =>
    withSite(
      async ({ net, gateways: [a], start, enter, reminders }) => {
        const listener = await start()
        await net.run(8_000)
        await net.settle(listener.close())
        enter(a, 'ada').close()
        await net.run(118_000)
        expect(reminders()).toBe(1)
        await net.run(4_000)
        expect(reminders()).toBe(0)
      },
      { permdownPeriodMs: 120_000 },
    ))

  test('a node without room for further leaves says so once', () => {
    const { logger, warnings } = keptLog()
    return withSite(
      async ({ net, gateways: [a], start, enter, reminders }) => {
        const listener = await start()
        await net.run(8_000)
        await net.settle(listener.close())
        for (let user = 0; user < 700; user++) {
          enter(a, `user ${user}`).close()
          await net.run(100)
        }
        await net.run(SETTLED_MS)
        expect(reminders()).toBe(375)
        expect(warnings).toEqual([expect.stringContaining('no room for further users who leave')])
      },
      { logger, maxEntriesPerNode: 100 },
    )
  })

  test.each([false, true])(
    'nothing is written if there never was a listener, or still is one: %s',
    (listens) =>
      withSite(async ({ net, gateways: [a], start, enter, reminders }) => {
        if (listens) await start()
        await net.run(8_000)
        enter(a, 'ada').close()
        await net.run(2_000)
        expect(reminders()).toBe(0)
      }),
  )
})

test.each(Array.from({ length: effort(30, 2) }, (_, at) => at + 1))(
  'P6 holds through deployments of the only listener, with loss and short cuts, and no connected user goes offline, seed %i',
  (seed) =>
    withSite(
      async ({ net, gateways, start, enter, table, offline }) => {
        const random = net.random.fork('users')
        const tabs = new Map<string, Monitor>()
        for (const node of gateways) enter(node, `steady ${node.name}`)
        const churn = async (ms: number) => {
          for (const end = net.clock.now() + ms; net.clock.now() < end;) {
            await net.run(random.between(0, 400))
            const key = `user ${Math.floor(random.between(0, 20))}`
            const tab = tabs.get(key)
            tab?.close()
            if (tab === undefined) tabs.set(key, enter(random.pick(gateways), key))
            else tabs.delete(key)
          }
        }
        let listener = await start()
        // The gateways must have seen a listener, or they keep nothing.
        await churn(5_000)
        for (let round = 0; round < 6; round++) {
          if (random.next() < 0.4) net.isolate(gateways[1])
          await churn(random.pick([0, 100, 1_500]))
          const next = random.next() < 0.3 ? await start() : undefined
          await net.settle(listener.close())
          await churn(random.pick([0, 1_000]))
          net.heal()
          await churn(random.pick([0, 1_000, 60_000]))
          listener = next ?? (await start())
          await churn(random.pick([0, 10_000, 60_000]))
        }
        await net.run(SETTLED_MS)
        expect(table.wrong([...tabs.keys(), 'steady a', 'steady b'])).toEqual([])
        expect(offline().filter((key) => key.startsWith('steady'))).toEqual([])
      },
      {},
      seed,
    ),
)
