import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { cluster, simulate } from '../../src/testing/index.ts'
import { heapGrowth } from '../support/heap-used.ts'

const ROOMS = 2_000
const LIMIT = 50 * ROOMS

test('nothing stays of rooms that have become empty', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const [node] = await cluster(1, { net, maxLogWrites: 100 })
    const presence = createPresence(node!.tracker, { graceMs: 100, fetch: () => ({}) })
    const server = new Monitor()
    let rooms = 0
    const visitRooms = async (): Promise<void> => {
      const visits = Array.from({ length: ROOMS }, () => {
        const [tab, topic] = [new Monitor(), `room:${rooms++}`]
        presence.track(tab, topic, 'ada')
        presence.subscribe(topic, () => undefined, { until: tab })
        return { tab, topic, unsubscribe: presence.subscribe(topic, () => undefined, { until: server }) }
      })
      await net.run(2_000)
      for (const { tab, topic, unsubscribe } of visits) {
        for (const status of ['away', 'here']) presence.update(tab, topic, 'ada', { status })
        tab.close()
        unsubscribe()
      }
      await net.run(2_000)
    }
    await visitRooms()
    expect(await heapGrowth(LIMIT, visitRooms)).toBeLessThan(LIMIT)
    server.close()
  }))

test('nothing stays of users whose status has been reported', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const [node] = await cluster(1, { net, maxLogWrites: 100 })
    const presence = createPresence(node.tracker, { graceMs: 0 }).on('status', () => undefined)
    let users = 0
    const comeAndGo = async () => {
      const tab = new Monitor()
      for (let n = 0; n < ROOMS; n++) presence.track(tab, 'room', `user-${users++}`)
      await net.run(2_000)
      tab.close()
      await net.run(80_000)
    }
    await comeAndGo()
    expect(await heapGrowth(LIMIT, comeAndGo)).toBeLessThan(LIMIT)
  }))

test('nothing stays of users who leave while nobody listens', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const [node] = await cluster(1, { net, maxLogWrites: 100, logger: false })
    const presence = createPresence(node.tracker, { graceMs: 0 })
    let [users, reported] = [0, 0]
    const count = ({ online }: { online: boolean }) => void (reported += Number(!online))
    const deploy = async () => {
      presence.off('status', count)
      await net.run(2_000)
      const tab = new Monitor()
      for (let n = 0; n < ROOMS; n++) presence.track(tab, 'room', `user-${users++}`)
      tab.close()
      await net.run(60_000)
      presence.on('status', count)
      await net.run(120_000)
    }
    presence.on('status', count)
    await net.run(2_000)
    await deploy()
    expect(reported).toBe(ROOMS)
    expect(await heapGrowth(LIMIT, deploy)).toBeLessThan(LIMIT)
  }))
