import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { diffsOf } from '../../src/presence/diffs.ts'
import {
  createPresence,
  type Presence,
  type PresenceMessage,
  type PresenceState,
} from '../../src/presence/index.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../src/testing/index.ts'
import { BrowserState } from './browser-state.ts'
import { ROOM, withRooms } from './rooms.ts'

/** Longer than the longest pause of a topic. */
const CALM_MS = 1_100

type User = ReturnType<typeof enter>

function enter(presence: Presence, key: string) {
  const user = { key, tab: new Monitor(), messages: [] as PresenceMessage[] }
  presence.track(user.tab, ROOM, key, { step: 0 })
  presence.subscribe(ROOM, (message) => user.messages.push(message), { until: user.tab })
  return user
}

const crowdOf = (presence: Presence, length: number) =>
  Array.from({ length }, (_, at) => enter(presence, `user${at}`))

/** Acts once in each ms, each time in a turn of its own. */
async function eachMs(net: SimulatedNetwork, node: SimNode, times: number, act: (at: number) => unknown) {
  for (let at = 0; at < times; at++) node.clock.setTimer(() => act(at), at)
  await net.run(times + CALM_MS)
}

/** The most messages that a user got since the last call. */
const mostSends = (users: User[]) => Math.max(...users.map(({ messages }) => messages.splice(0).length))

const refsOf = (state: PresenceState) =>
  Object.values(state)
    .flatMap(({ metas }) => metas.map((meta) => meta.phx_ref))
    .sort()

test('2,000 users who enter, update and leave within 2 s get at most 50 messages each time', () =>
  withRooms({}, async ({ net, a, here }) => {
    const users: User[] = []
    const browser = new BrowserState(here, ROOM)
    await eachMs(net, a, 2_000, (at) => users.push(enter(here, `user${at}`)))
    const states = [...new Set(users.map(({ messages }) => messages[0]!))]
    expect(new Set(states.map(({ event }) => event))).toEqual(new Set(['presence_state']))
    expect(states.length).toBeLessThanOrEqual(50)
    expect(mostSends(users)).toBeLessThanOrEqual(50)
    expect(browser.state).toEqual(here.list(ROOM))

    // Each of these users changes its meta many times within a batch.
    await eachMs(net, a, 2_000, (step) => here.update(users[step % 7].tab, ROOM, `user${step % 7}`, { step }))
    expect(mostSends(users)).toBeLessThanOrEqual(50)
    expect(refsOf(browser.state)).toEqual(refsOf(here.list(ROOM)))

    await eachMs(net, a, 2_000, (at) => users[at].tab.close())
    expect(mostSends(users)).toBeLessThanOrEqual(50)
    expect(browser.state).toEqual({})
  }))

test('5,000 users of a killed server are served by two others', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const nodes = await cluster(3, { net, flush: 'eager' })
    const [killed, ...others] = nodes.map(({ tracker }) => createPresence(tracker, { graceMs: 0 }))
    const users = crowdOf(killed, 5_000)
    await net.run(3_000)
    expect(nodes[1].tracker.count(ROOM)).toBe(5_000)
    nodes[0].crash()
    await eachMs(net, nodes[1], 5_000, (at) => (users[at] = enter(others[at % 2], `user${at}`)))
    await net.run(3_000)
    const growth = new Map<PresenceMessage, number>()
    for (const message of new Set(users.flatMap(({ messages }) => messages))) {
      const { joins, leaves } =
        message.event === 'presence_diff' ? message.payload : { joins: message.payload, leaves: {} }
      growth.set(message, refsOf(joins).length - refsOf(leaves).length)
    }
    const seen = users.map(({ messages }) => messages.reduce((sum, message) => sum + growth.get(message)!, 0))
    expect(new Set(seen)).toEqual(new Set([5_000]))
    expect(mostSends(users)).toBeLessThanOrEqual(50)
  }))

test('a large room sends at once when it was quiet, and otherwise within a second', () =>
  withRooms({}, async ({ net, here }) => {
    let sends = 0
    for (let at = 0; at < 10_000; at++) here.subscribe(ROOM, () => sends++)
    await net.run(0)
    for (const key of ['ada', 'grace']) {
      here.track(new Monitor(), ROOM, key)
      await net.run(0)
      expect(sends).toBe(20_000)
    }
    await net.run(1_000)
    expect(sends).toBe(30_000)
  }))

test('busy rooms leave turns to the process, and a small room overtakes them', () =>
  withRooms({}, async ({ net, a, here }) => {
    let sends = 0
    for (let at = 0; at < 20_000; at++) here.subscribe(`room:${at % 20}`, () => sends++)
    const sendsAtTurn = [0]
    let sendsAtSmallRoom = 0
    const turn = () => {
      sendsAtTurn.push(sends)
      if (sendsAtTurn.length === 25) here.subscribe(ROOM, () => (sendsAtSmallRoom = sends))
      if (sends < 20_000) a.clock.setTimer(turn, 0)
    }
    a.clock.setTimer(turn, 0)
    await net.run(0)
    expect(Math.max(...sendsAtTurn.slice(1).map((count, at) => count - sendsAtTurn[at]))).toBeLessThanOrEqual(
      500,
    )
    expect(sendsAtSmallRoom).toBe(sendsAtTurn[24])
    expect(sendsAtSmallRoom).toBeLessThan(sends)
  }))

test('a large room gets only the outcome of a batch, and phx_ref_prev names what it has', () =>
  withRooms({}, async ({ net, here }) => {
    const [first, second] = crowdOf(here, 200)
    await net.run(CALM_MS)
    const before = here.list(ROOM)
    const [late, brief] = [enter(here, 'late'), enter(here, 'brief')]
    for (const step of [1, 2, 3]) {
      for (const { tab, key } of [first!, second!, late, brief]) here.update(tab, ROOM, key, { step })
    }
    second.tab.close()
    brief.tab.close()
    await net.run(CALM_MS)
    enter(here, 'unseen').tab.close()
    await net.run(CALM_MS)
    const now = (key: string) => ({ step: 3, phx_ref: here.getByKey(ROOM, key).metas[0].phx_ref })
    expect(first.messages.slice(1).map(({ payload }) => payload)).toEqual([
      {
        joins: {
          user0: { metas: [{ ...now('user0'), phx_ref_prev: before.user0.metas[0].phx_ref }] },
          late: { metas: [now('late')] },
        },
        leaves: { user0: before.user0, user1: before.user1 },
      },
    ])
  }))

test('a change in the middle of a batch reaches those before and after it, in order', () =>
  withRooms({}, async ({ net, a, here }) => {
    const browsers = Array.from({ length: 1_000 }, () => new BrowserState(here, ROOM))
    let served
    a.clock.setTimer(() => {
      served = [browsers[0].log, browsers.at(-1).log]
      here.track(new Monitor(), ROOM, 'ada')
    }, 0)
    await net.run(CALM_MS)
    expect(served).toEqual([['state'], []])
    expect(new Set(browsers.map(({ log }) => log.join()))).toEqual(new Set(['state,diff +ada']))
  }))

test('a meta that leaves with its node and returns within a batch is in no diff', () => {
  const row = { key: 'ada', meta: { phx_ref: 'a' } }
  expect(
    diffsOf(
      [
        { joins: [], leaves: [row] },
        { joins: [row], leaves: [] },
      ],
      1,
    ),
  ).toEqual([])
})
