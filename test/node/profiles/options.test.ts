import { describe, expect, test } from 'vitest'
import { splitCreateRegistryOptions, splitCreateTrackerOptions } from '../../../src/node/create-options.ts'
import { PROFILES, type Profile } from '../../../src/node/profiles.ts'
import { heartbeatPeriods, resolveTrackerOptions, TRACKER_DEFAULTS } from '../../../src/tracker/options.ts'
import { MESH_DEFAULTS, resolveMeshOptions } from '../../../src/transports/libp2p/options.ts'
import { StubTransport } from '../../tracker/stub-transport.ts'

const NAMES = Object.keys(PROFILES) as Profile[]

test.each(NAMES)('%s: the options are valid and fit together', (name) => {
  const profile = PROFILES[name]
  const options = resolveTrackerOptions({ transport: new StubTransport(), ...profile })
  const mesh = resolveMeshOptions(profile)
  expect({ ...options, ...mesh }).toMatchObject(profile)
  const { broadcastPeriodMs, maxSilentPeriods, downPeriodMs, permdownPeriodMs } = profile
  // Two heartbeats of an idle node fit into `downPeriodMs`, so one may be lost. `maxSilentPeriods` is not shortened.
  expect(broadcastPeriodMs * maxSilentPeriods * 2).toBe(downPeriodMs)
  expect(heartbeatPeriods(options)).toBe(maxSilentPeriods)
  expect(permdownPeriodMs).toBeGreaterThanOrEqual(15 * downPeriodMs)
  // At least three probes are sent before a silent neighbour goes down.
  expect(profile.probePeriodMs + 2 * profile.probeTimeoutMs).toBeLessThan(downPeriodMs)
  expect(profile.leaveTimeoutMs).toBeLessThan(downPeriodMs)
  expect(profile.syncPeriodMs).toBeGreaterThan(profile.syncTimeoutMs)
  expect(profile.channelStallMs).toBeGreaterThan(profile.syncTimeoutMs)
  expect(profile.memberGraceMs).toBeGreaterThan(profile.watchdogPeriodMs)
  expect(profile.maxBackoffMs).toBeLessThanOrEqual(downPeriodMs + profile.syncPeriodMs)
})

test('no value gets lower from local to lan to wan, and each profile detects a hung node in time', () => {
  const withinMs = ({ downPeriodMs, broadcastPeriodMs }: (typeof PROFILES)[Profile]): number =>
    downPeriodMs + broadcastPeriodMs
  expect(withinMs(PROFILES.local)).toBeLessThanOrEqual(900)
  expect(withinMs(PROFILES.lan)).toBeLessThanOrEqual(4_500)
  expect(withinMs(PROFILES.wan)).toBeLessThanOrEqual(42_000)
  const { local, lan, wan } = PROFILES
  for (const option of Object.keys(local) as (keyof typeof local)[]) {
    if (option === 'flush') continue
    expect(lan[option], option).toBeGreaterThanOrEqual(local[option])
    expect(wan[option], option).toBeGreaterThanOrEqual(lan[option])
  }
})

test('the profile default has the default values of the options', () => {
  const all: Record<string, unknown> = { ...TRACKER_DEFAULTS, ...MESH_DEFAULTS }
  for (const [option, value] of Object.entries(PROFILES.default)) expect(all[option], option).toBe(value)
  expect(PROFILES.default).toMatchObject({
    broadcastPeriodMs: 1_500,
    downPeriodMs: 30_000,
    permdownPeriodMs: 1_200_000,
  })
})

describe.each([
  ['createTracker', splitCreateTrackerOptions],
  ['createRegistry', splitCreateRegistryOptions],
])('options of %s', (_, split) => {
  test.each(NAMES)('profile %s sets the options of the tracker and of the network', (profile) => {
    const { network, rest } = split({ profile })
    expect({ ...rest, ...network }).toMatchObject(PROFILES[profile])
    for (const option of Object.keys(PROFILES[profile])) {
      expect(option in rest, option).toBe(option in TRACKER_DEFAULTS)
      expect(option in network, option).toBe(option in MESH_DEFAULTS)
    }
    expect(rest).not.toHaveProperty('profile')
    expect(network).not.toHaveProperty('profile')
  })

  test('an option wins over the profile in any order; an undefined one counts as absent', () => {
    const both = split({
      downPeriodMs: 5_000,
      dialTimeoutMs: 300,
      flush: undefined,
      profile: 'local',
      watchdogPeriodMs: undefined,
    })
    const expected = { ...PROFILES.local, downPeriodMs: 5_000, dialTimeoutMs: 300 }
    expect({ ...both.rest, ...both.network }).toMatchObject(expected)
    const { rest } = split({ profile: undefined, downPeriodMs: 5_000 })
    expect(rest).toMatchObject({ ...TRACKER_DEFAULTS_OF_TIME, downPeriodMs: 5_000 })
  })

  test('with a transport of your own, a profile sets the options of the tracker', () => {
    const { rest } = split({ profile: 'wan', transport: new StubTransport() })
    expect(rest).toMatchObject({ downPeriodMs: PROFILES.wan.downPeriodMs })
    expect(rest).not.toHaveProperty('dialTimeoutMs')
  })

  test.each([['fast'], [''], ['Local'], ['toString'], ['__proto__'], [null], [5], [['local']], [{}]])(
    'there is no profile %j',
    (profile) => {
      expect(() => split({ profile: profile as never })).toThrow(
        expect.objectContaining({
          code: 'ROLLCALL_INVALID_OPTION',
          message: expect.stringMatching(
            /^profile must be "default", "local", "lan" or "wan", not /,
          ) as string,
        }),
      )
    },
  )
})

const TRACKER_DEFAULTS_OF_TIME = Object.fromEntries(
  Object.entries(PROFILES.default).filter(([option]) => option in TRACKER_DEFAULTS),
)
