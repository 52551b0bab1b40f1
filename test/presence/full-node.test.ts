import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { cluster, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import type { Two } from '../cluster/scenario.ts'

const META = { text: 'x'.repeat(700) }

/** About 950 users of `chat` fit into `small`. */
async function createSite(net: SimulatedNetwork) {
  const [small, chat] = (await cluster(2, {
    net,
    each: (at) => (at === 0 ? { maxReplicaBytes: 4_000_000 } : {}),
  })) as Two
  const reader = createPresence(small.tracker, { graceMs: 5_000 })
  const writer = createPresence(chat.tracker)
  const events: string[] = []
  for (const event of ['online', 'offline'] as const)
    reader.on(event, ({ key }) => events.push(`${event} ${key}`))
  reader.on('status', ({ key, online }) => events.push(`status ${key} ${online}`))
  const enter = async (name: string, count: number) => {
    const monitor = new Monitor()
    for (let n = 0; n < count; n++) writer.track(monitor, 'room', `${name}${n}`, META)
    await net.run(20_000)
    return monitor
  }
  return { small, chat, reader, events, enter, isWhole: () => small.tracker.count('room') > 0 }
}

test('users who stay cause no event when they are dropped and fetched again, and those who left meanwhile go offline', () =>
  simulate({ seed: 1 }, async (net) => {
    const { reader, events, enter, isWhole } = await createSite(net)
    await enter('user', 500)
    const leaver = await enter('leaver', 1)
    events.length = 0
    const visitors = await enter('visitor', 500)
    expect(isWhole()).toBe(false)
    leaver.close()
    await net.run(60_000)
    expect(events.filter((event) => !event.includes('visitor'))).toEqual([])
    expect(reader.online('room')).toContain('user0')
    visitors.close()
    await net.run(60_000)
    expect(isWhole()).toBe(true)
    expect(events.filter((event) => !event.includes('visitor'))).toEqual([
      'offline leaver0',
      'status leaver0 false',
    ])
    expect(reader.online('room')).toHaveLength(500)
  }))

test('dropped users go offline when their server dies, except one who has come back elsewhere', () =>
  simulate({ seed: 1 }, async (net) => {
    const { chat, reader, events, enter } = await createSite(net)
    await enter('user', 900)
    await enter('visitor', 100)
    const tab = new Monitor()
    reader.track(tab, 'room', 'user1')
    tab.close()
    await net.run(20_000)
    expect(events).not.toContain('offline user1')
    chat.crash()
    await net.run(4_000)
    reader.track(new Monitor(), 'room', 'user0')
    await net.run(11_000)
    expect(reader.online('room')).toEqual(['user0'])
    expect(events.filter((event) => event.startsWith('offline user'))).toHaveLength(899)
  }))

test('a copy that moves around its limit is fetched at once after its first drop, and ten minutes after its second', () =>
  simulate({ seed: 1 }, async (net) => {
    const { enter, isWhole } = await createSite(net)
    await enter('user', 900)
    expect(isWhole()).toBe(true)
    for (let round = 0; round < 10; round++) {
      const visitors = await enter(`visitor${round}-`, 100)
      visitors.close()
      await net.run(40_000)
      expect(isWhole()).toBe(round === 0)
    }
    await net.until('it is whole', 90_000, isWhole, 1_000)
  }))

test('the last listener spares the users that it has dropped when it closes', () =>
  simulate({ seed: 1 }, async (net) => {
    const { small, events, enter } = await createSite(net)
    await enter('user', 900)
    await enter('visitor', 100)
    await net.settle(small.close())
    expect(events.filter((event) => /^status user\d+ false/.test(event))).toEqual([])
  }))
