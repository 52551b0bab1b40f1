import { blueGreen, type Options, type Step, type Story } from './story.ts'

const story = (size: number, steps: Step[], more: Partial<Story> = {}): Story => ({
  seed: 1,
  size,
  reach: 'all to all',
  hubs: 1,
  wall: 'drops',
  maxBackoffMs: 10_000,
  options: Array.from({ length: size }, () => ({ profile: 'lan' })),
  steps,
  ...more,
})

const blocks = Array.from({ length: 3 }, (_, n): Step => ({
  atMs: 4_000 * n,
  do: 'pause',
  host: 1,
  ms: 1_700,
}))

/** Short enough for real processes. */
export const STORIES: Record<string, Story> = {
  'a host is lost while an observer blocks again and again': story(3, [
    ...blocks,
    { atMs: 2_000, do: 'loseHost', host: 2 },
  ]),
  'workers reach only their seed': story(8, [{ atMs: 8_000, do: 'write', host: 7 }], {
    reach: 'outbound only',
  }),
  'containers have equal addresses, and a seed restarts': story(
    6,
    [{ atMs: 3_000, do: 'restart', host: 1, keepsId: false, options: { profile: 'lan' } }],
    { reach: 'equal addresses', hubs: 2 },
  ),
  'workers behind a firewall that rejects hang up on their paused seed': story(
    3,
    [{ atMs: 1_000, do: 'pause', host: 0, ms: 8_000 }],
    { reach: 'outbound only', wall: 'rejects' },
  ),
}

const inProfile = (size: number, profile: Options['profile']): Partial<Story> => ({
  options: Array.from({ length: size }, () => ({ profile })),
})

/** These take minutes, or need a simulation. */
export const LONG_STORIES: Record<string, Story> = {
  'a worker dies while the only relay is paused': story(
    3,
    [
      { atMs: 5_000, do: 'pause', host: 0, ms: 4_700 },
      { atMs: 7_400, do: 'loseHost', host: 2 },
    ],
    { reach: 'outbound only' },
  ),
  'a far host dies while the link between two sites stalls': story(3, [
    { atMs: 5_000, do: 'split', side: [1, 2], ms: 4_500 },
    { atMs: 7_400, do: 'loseHost', host: 2 },
  ]),
  ...Object.fromEntries(
    (['local', 'lan', 'default', 'wan'] as const).map((profile) => [
      `a NAT restarts, with the profile ${profile}`,
      story(3, [{ atMs: 90_000, do: 'restartNat', host: 2 }], {
        reach: 'outbound only',
        hubs: 2,
        ...inProfile(3, profile),
      }),
    ]),
  ),
  ...Object.fromEntries(
    [5, 14].map((size) => [
      `${size} nodes are split for three down periods`,
      story(size, [
        {
          atMs: 20_000,
          do: 'split',
          side: [...Array(size).keys()].filter((host) => host % 3 === 1),
          ms: 12_000,
        },
      ]),
    ]),
  ),
  'hosts are lost in a blue-green switch': story(40, blueGreen(story(40, []), 15_000, 1_500), { hubs: 2 }),
  'the gateway of a site stops': story(24, [], { reach: 'chain of sites', triesFreshness: true }),
  'a small cluster loses a beat': story(4, [], { triesFreshness: true }),
  'all nodes of a large cluster lack CPU time, and one is killed': story(24, [
    {
      atMs: 20_000,
      do: 'slowCpu',
      side: Array.from({ length: 24 }, (_, host) => host),
      ms: 30_000,
      share: 0.01,
    },
    { atMs: 25_000, do: 'kill', host: 23 },
  ]),
  'nodes are killed during a change of the profile': story(
    14,
    [12, 13].map((host, n) => ({ atMs: 20_000 + 10_000 * n, do: 'kill', host })),
    {
      options: Array.from({ length: 14 }, (_, n): Options => ({ profile: n % 2 === 0 ? 'lan' : 'default' })),
    },
  ),
  'nodes are killed while the others have hung up on an observer': story(
    24,
    [
      { atMs: 100_000, do: 'pause', host: 23, ms: 60_000 },
      ...[19, 20, 21, 22].map((host): Step => ({ atMs: 115_000, do: 'kill', host })),
    ],
    { options: Array.from({ length: 24 }, () => ({ profile: 'default' })) },
  ),
}
