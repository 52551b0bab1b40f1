import { expect, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { cluster, simulate } from '../../src/testing/index.ts'
import { recordKeyEvents, ROOM, SPREAD_MS, withRooms } from './rooms.ts'

const graceMs = 5_000

test('a key is online from its first meta to its last one, on all nodes', () =>
  withRooms({}, async ({ net, here, there }) => {
    const events = [recordKeyEvents(here), recordKeyEvents(there)]
    const offline = vi.fn()
    here.on('offline', offline)
    const [phone, laptop] = [new Monitor(), new Monitor()]
    here.track(phone, ROOM, 'ada', { device: 'phone' })
    there.track(laptop, ROOM, 'ada', { device: 'laptop' })
    await net.run(SPREAD_MS)
    there.update(laptop, ROOM, 'ada', { device: 'desktop' })
    phone.close()
    await net.run(SPREAD_MS)
    expect(events).toEqual([['online ada'], ['online ada']])
    laptop.close()
    await net.run(SPREAD_MS)
    expect(events).toEqual(Array(2).fill(['online ada', 'offline ada']))
    expect(offline.mock.calls).toMatchObject([[{ topic: ROOM, key: 'ada', meta: { device: 'desktop' } }]])
  }))

test('a reload does not flicker, and graceMs counts from the last leave', () =>
  withRooms({ graceMs }, async ({ net, here }) => {
    const events = recordKeyEvents(here)
    for (let reloads = 0; reloads < 3; reloads++) {
      const tab = new Monitor()
      here.track(tab, ROOM, 'ada')
      tab.close()
      await net.run(graceMs - 1)
    }
    expect([events, here.online(ROOM), here.list(ROOM)]).toEqual([['online ada'], ['ada'], {}])
    await net.run(1)
    expect([events, here.online(ROOM)]).toEqual([['online ada', 'offline ada'], []])
  }))

test.each(['closes', 'is killed'])('when a server %s, only users who do not move go offline', (end) =>
  withRooms({ graceMs }, async ({ net, b, here, there }) => {
    for (const key of ['ada', 'grace']) there.track(new Monitor(), ROOM, key)
    await net.run(SPREAD_MS)
    const events = [recordKeyEvents(here), recordKeyEvents(there)]
    if (end === 'closes') await net.settle(b.close())
    else b.crash()
    await net.until('both have left', 1_000, () => Object.keys(here.list(ROOM)).length === 0)
    await net.run(graceMs / 2)
    here.track(new Monitor(), ROOM, 'ada')
    await net.run(graceMs)
    expect(events).toEqual([['offline grace'], []])
  }),
)

test('the users of a node that is cut off go offline, and come back with it', () =>
  withRooms({ graceMs }, async ({ net, a, b, here, there }) => {
    const events = recordKeyEvents(here)
    there.track(new Monitor(), ROOM, 'ada')
    await net.run(SPREAD_MS)
    net.partition([a], [b])
    await net.until('ada is offline', 60_000, () => events.length === 2)
    net.heal()
    await net.run(60_000)
    expect(events).toEqual(['online ada', 'offline ada', 'online ada'])
  }))

test('keys that are older than the presence are online, and services are no keys', () =>
  withRooms({}, async ({ net, a, here }) => {
    const tab = new Monitor()
    here.track(tab, ROOM, 'ada')
    const late = createPresence(a.registry, { graceMs: 0 })
    const events = recordKeyEvents(late)
    expect(late.online(ROOM)).toEqual(['ada'])
    a.registry.register({ name: 'chat', version: '1.0.0' })
    tab.close()
    await net.run(1)
    expect(events).toEqual(['offline ada'])
  }))

test('all listeners see the same order, also if one of them tracks the key again', () =>
  withRooms({}, async ({ net, here }) => {
    here.once('offline', ({ topic, key }) => here.track(new Monitor(), topic, key))
    const events = recordKeyEvents(here)
    const tab = new Monitor()
    here.track(tab, ROOM, 'ada')
    tab.close()
    await net.run(1)
    expect(events).toEqual(['online ada', 'offline ada', 'online ada'])
  }))

test('close is the last event, also in the middle of a batch and with a timer running', () =>
  withRooms({ graceMs }, async ({ net, here }) => {
    const [first, second] = [new Monitor(), new Monitor()]
    for (const key of ['ada', 'grace']) here.track(first, ROOM, key)
    here.track(second, ROOM, 'linus')
    const events = recordKeyEvents(here)
    here.on('close', () => events.push('close')).once('offline', () => here.close())
    first.close()
    await net.run(1)
    second.close()
    await net.run(2 * graceMs)
    expect(events).toEqual(['offline grace', 'close'])
  }))

test('by default, a reload causes no event, and a leave counts after 5 s', () =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, { net })
    const presence = createPresence(node.tracker)
    const events: string[] = []
    presence.on('online', () => events.push('online')).on('offline', () => events.push('offline'))
    presence.on('status', ({ online }) => events.push(`status ${online}`))
    const [first, second] = [new Monitor(), new Monitor()]
    presence.set(first, ROOM, 'ada')
    await net.run(2_000)
    first.close()
    await net.run(300)
    presence.set(second, ROOM, 'ada')
    await net.run(10_000)
    second.close()
    await net.run(4_900)
    expect(events.splice(0)).toEqual(['online', 'status true'])
    await net.run(200)
    expect(events).toEqual(['offline', 'status false'])
  }))
