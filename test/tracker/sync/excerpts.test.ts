import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Monitor, type Registry } from '../../../src/index.ts'
import { OwnerEntries } from '../../../src/tracker/membership/owner-entries.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { Excerpts } from '../../../src/tracker/sync/excerpts.ts'
import { splitExcerpt } from '../../../src/wire/excerpt.ts'
import { decodeGossip, encodeHeartbeat, type ReceivedBeat } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { simulatedStage } from '../../promises/simulated-stage.ts'
import { drawStory } from '../../promises/story.ts'
import { Life } from '../../promises/truth.ts'
import { Observer, RemoteNode } from '../observer.ts'

describe('behind a full hub', () => {
  async function spokes() {
    const nodes: Registry[] = []
    const stage = simulatedStage(
      { ...drawStory(1), size: 4, hubs: 1, reach: 'hub and spokes' },
      { onStart: (node) => nodes.push(node) },
    )
    onTestFinished(() => stage.end())
    const start = async (options = {}) => {
      const all = { profile: 'lan', maxFrameBytes: 4_096, ...options } as const
      const life = new Life(`n${nodes.length}`, nodes.length, all, stage.now())
      await stage.start(life, life.name, () => undefined)
      await stage.run(10_000)
      return nodes.at(-1)!
    }
    await start({ maxReplicaBytes: 400_000 })
    const [owner, spoke] = [await start(), await start()]
    const tabs = Array.from({ length: 50 }, () => new Monitor())
    for (const [at, tab] of tabs.entries()) {
      owner.tracker.track(tab, 'room', 'user', 'x'.repeat(3_000))
      owner.register({ name: `S${at}`, version: '1.0.0' })
      await stage.run(1_000)
    }
    return { stage, start, owner, spoke, tabs }
  }

  test('a newcomer gets more services than one message holds, and the users when the hub has room', async () => {
    const { stage, start, owner, spoke, tabs } = await spokes()
    const newcomer = await start()
    expect(newcomer.services()).toHaveLength(50)
    expect(
      newcomer.tracker.diagnostics().nodes.find(({ name }) => name === owner.tracker.name)?.leftOut,
    ).toBe(50)
    expect(spoke.tracker.list('room')).toHaveLength(50)
    for (const tab of tabs.slice(5)) tab.close()
    await stage.run(60_000)
    expect(newcomer.tracker.list('room')).toHaveLength(5)
  })

  test('a node that missed a delta gets its service, and the owner stays up', async () => {
    const { stage, owner, spoke } = await spokes()
    const onDown = vi.fn<() => void>()
    spoke.on('service_down', onDown)
    // The hub receives the beat first, and the spoke loses it.
    const receive = vi.spyOn(OwnerEntries.prototype, 'receiveBeat')
    receive.mockImplementation(function (this: OwnerEntries, author, via, beat) {
      if (author === via) this.receiveFrame(author, via, beat, beat.head)
      else if (beat.writes.length > 0) receive.mockRestore()
    })
    owner.register({ name: 'Late', version: '1.0.0' })
    await stage.run(1_000)
    expect(spoke.lookup('Late').ok).toBe(false)
    await stage.run(10_000)
    expect(spoke.lookup('Late').ok).toBe(true)
    expect(onDown).not.toHaveBeenCalled()
  })
})

const decode = (message: Uint8Array) => decodeGossip(message, WIRE_LIMITS) as ReceivedBeat

function setUp() {
  const { known, clock, transport, entries } = new Observer('b')
  const owner = new RemoteNode('a')
  for (const key of 'xyz') owner.join(key, key.repeat(10_000), '$service')
  const send = vi.fn<(message: Uint8Array) => void>()
  const broadcaster = { send, flush: () => undefined, head: () => owner.beat().head }
  const options = resolveTrackerOptions({ clock, transport })
  const excerpts = new Excerpts(options, known, broadcaster as never)
  const parts = () => {
    const { head, writes } = owner.beat(0)
    const puts = writes.filter((write) => write.kind === 'put')
    return Array.from(splitExcerpt(puts, 0, 12_000), (excerpt) => decode(encodeHeartbeat(head, { excerpt })))
  }
  const receive = (beat: ReceivedBeat) => entries.receiveBeat('a', 'hub', beat, excerpts.receive('a', beat))
  const held = () => Array.from(known.replica.state('a')?.entries.values() ?? [], ({ key }) => key).join('')
  return { known, owner, options, excerpts, send, parts, receive, held }
}

test('an excerpt is ignored unless this node has asked for it', () => {
  const { parts, receive, held } = setUp()
  parts().forEach(receive)
  expect(held()).toBe('')
})

test('parts may come twice and in any order, and those of an older head never count', () => {
  const { known, owner, excerpts, parts, receive, held } = setUp()
  excerpts.ask('a')
  const old = parts()
  owner.leave(1)
  const [first, second] = parts()
  for (const part of [old[0], second, second, old[0]]) receive(part)
  expect(held()).toBe('')
  for (const part of [first, ...old]) receive(part)
  expect([held(), known.budget.arriving.rest]).toEqual(['yz', 0])
})

test('an excerpt that stays incomplete gives its memory back', () => {
  const { known, options, excerpts, parts, receive } = setUp()
  excerpts.ask('a')
  receive(parts()[0])
  expect(known.budget.arriving.rest).toBeGreaterThan(10_000)
  excerpts.tick(options.clock.now() + options.syncTimeoutMs + 1)
  expect(known.budget.arriving.rest).toBe(0)
})

test('an owner that is asked all the time publishes 100 bytes a ms', () => {
  const { known, owner, excerpts, send } = setUp()
  known.replica.receive('b', owner.frame(0))
  for (let now = 0; now < 3_000; now += 10) {
    excerpts.receive('a', { ...owner.beat(), wantedExcerpts: ['b'] })
    excerpts.tick(now)
  }
  expect(send).toHaveBeenCalledTimes(10)
})

test.each([
  { total: 0, leftOut: 0 },
  { total: 1, leftOut: 3 },
])('an excerpt with impossible counts is rejected: %o', (counts) => {
  const message = encodeHeartbeat(setUp().owner.beat().head, { excerpt: { writes: [], ...counts } })
  expect(() => decode(message)).toThrow(expect.objectContaining({ code: 'ROLLCALL_FRAME_INVALID' }))
})
