import { expect } from 'vitest'
import { failureOf } from '../promises/shorten.ts'
import { drawLargeStory, EARLIER_RELEASES } from '../promises/story.ts'
import { LAST_RELEASE, LAST_WITHOUT_AGES } from './project.ts'
import { testWithRelease } from './release.ts'

for (const seed of [9, 11, 39]) {
  for (const release of [...EARLIER_RELEASES, '79f86928', LAST_RELEASE]) {
    const play = async () => {
      const story = drawLargeStory(seed)
      const { hosts } = story.earlier!
      expect(hosts).not.toEqual([])
      expect(await failureOf({ ...story, earlier: { hosts, release } })).toBeUndefined()
    }
    testWithRelease(`the promises hold in the large world of seed ${seed}, where some nodes run it`, play, [
      release,
    ])
  }
}

const OLD = 23
const LAN = { profile: 'lan' }
const loseHost = (atMs: number) => ({ atMs, do: 'loseHost', host: 9 })
const CHANGES = {
  'a host is lost just before the last earlier node leaves': [
    loseHost(15_000),
    { atMs: 16_000, do: 'close', host: OLD },
  ],
  'a host is lost just before an earlier node joins': [
    { atMs: 0, do: 'close', host: OLD },
    loseHost(15_000),
    { atMs: 15_500, do: 'restart', host: OLD, keepsId: true, options: LAN },
  ],
  'a host is lost before the only earlier node returns': [
    { atMs: 5_000, do: 'pause', host: OLD, ms: 12_000 },
    loseHost(15_000),
  ],
  'the only earlier node is behind a long split': [
    { atMs: 10_000, do: 'split', side: [1, 5, 12, OLD], ms: 12_000 },
  ],
}

for (const [title, steps] of Object.entries(CHANGES)) {
  const play = async () => {
    const layout = { size: 24, reach: 'all to all', hubs: 2, wall: 'drops' }
    const [options, earlier] = [
      Array.from({ length: 24 }, () => LAN),
      { hosts: [OLD], release: LAST_WITHOUT_AGES },
    ]
    expect(
      await failureOf({ ...layout, seed: 1, maxBackoffMs: 10_000, options, earlier, steps }),
    ).toBeUndefined()
  }
  testWithRelease(`the promises hold when ${title}`, play, [LAST_WITHOUT_AGES])
}
