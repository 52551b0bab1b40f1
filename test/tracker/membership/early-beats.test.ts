import { expect, test } from 'vitest'
import { Monitor } from '../../../src/index.ts'
import { cluster } from '../../../src/testing/index.ts'
import { EarlyBeats } from '../../../src/tracker/membership/early-beats.ts'
import type { ReceivedBeat } from '../../../src/wire/gossip.ts'
import { onSeeds, type Two } from '../../cluster/scenario.ts'

test('one sync closes the gap of an owner that keeps writing', async () => {
  await onSeeds(3, { delayMs: [100, 100] }, async (net) => {
    const [writer, reader] = (await cluster(2, { net, flush: 'eager' })) as Two
    await net.run(20_000)
    const monitor = new Monitor()
    let written = 0
    const write = async (count: number) => {
      for (let n = 0; n < count; n++) {
        writer.tracker.track(monitor, 'room', `user-${written++}`, {})
        await net.run(50)
      }
    }
    const syncs = () => reader.registry.diagnostics().syncs
    const frames = () => Object.values(syncs()).reduce((sum, kind) => sum + kind.frames, 0)
    const before = frames()
    net.setFaults(writer, reader, { gossipLoss: 1 })
    await write(2)
    net.setFaults(writer, reader, {})
    await write(60)
    expect(written - reader.tracker.list('room').length).toBeLessThanOrEqual(2)
    // A periodic sync may come first. Then the gap needs none of its own.
    expect(syncs().gap.begun).toBeLessThanOrEqual(1)
    expect(frames() - before).toBe(1)
  })
})

function beat(from: number, to: number, { incarnation = 7, bytes = 0 } = {}) {
  const write = { kind: 'put', topic: 't', key: 'k', meta: 'x'.repeat(bytes), ref: to, version: to }
  return {
    from,
    to,
    head: { incarnation, version: to },
    writes: from < to ? [write] : [],
  } as never as ReceivedBeat
}

/** The versions that follow each other from `version` on. */
function run(beats: EarlyBeats, owner: string, version: number): number[] {
  const next = beats.takeNext(owner, { incarnation: 7, version })?.beat.to
  return next === undefined ? [] : [next, ...run(beats, owner, next)]
}

test('beats wait in the order of their versions, until the writes before them are there', () => {
  const beats = new EarlyBeats(Infinity)
  for (const each of [
    beat(6, 8),
    beat(2, 3),
    beat(9, 10),
    beat(3, 6),
    beat(8, 8),
    beat(1, 2, { incarnation: 8 }),
  ])
    beats.add('a', 'via', each)
  expect([run(beats, 'a', 1), run(beats, 'b', 4), run(beats, 'a', 4), run(beats, 'a', 9)]).toEqual([
    [],
    [],
    [6, 8],
    [10],
  ])
})

test('only the latest 512 beats of an owner stay', () => {
  const beats = new EarlyBeats(Infinity)
  for (let from = 1; from <= 513; from++) beats.add('a', 'via', beat(from, from + 1))
  expect([run(beats, 'a', 1).length, run(beats, 'a', 2).length]).toEqual([0, 512])
})

test('the beats take an eighth of maxReplicaBytes, and those of the owner that is quiet for longest go first', () => {
  const beats = new EarlyBeats(8 * 35_000)
  const add = (owner: string, from: number) =>
    beats.add(owner, 'via', beat(from, from + 1, { bytes: 10_000 }))
  add('a', 1)
  add('b', 1)
  add('a', 2)
  add('c', 1)
  expect(['a', 'b'].map((owner) => run(beats, owner, 1))).toEqual([[2, 3], []])
  beats.forget('c')
  for (const from of [1, 2, 3]) add('b', from)
  expect(['b', 'c'].map((owner) => run(beats, owner, 1))).toEqual([[2, 3, 4], []])
})
