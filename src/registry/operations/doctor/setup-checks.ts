import type { ExaminedNode, ViewedOptions } from '../../../tracker/views/types.ts'
import { groupBy, lasting, type Check } from './look.ts'
import type { Finding } from './types.ts'
import { countOf, idsOf, listOf, nameOf, namesOf, short, timeOf } from '../../observers/words.ts'

/** A clock that is off by more makes logs and the times of the journal hard to compare. */
const MAX_CLOCK_OFFSET_MS = 2_000

/** Options that belong together, and what happens if they differ. */
const OPTION_GROUPS: readonly {
  readonly what: string
  readonly names: readonly Exclude<keyof ViewedOptions, 'secrets'>[]
  readonly effect: string
}[] = [
  {
    what: 'periods',
    names: ['broadcastPeriodMs', 'downPeriodMs', 'permdownPeriodMs'],
    effect: 'They notice a failure at different times.',
  },
  {
    what: 'limits',
    names: [
      'maxEntriesPerNode',
      'maxWritesPerSecond',
      'maxMetaBytes',
      'maxKeyBytes',
      'maxFrameBytes',
      'maxSyncChunkBytes',
    ],
    effect: 'A node with a lower limit may reject writes of the others.',
  },
  { what: 'lists of allowed nodes', names: ['allow'], effect: 'A node ignores those that it does not list.' },
  { what: 'administrators', names: ['administrators'], effect: 'A lever may act on only some nodes.' },
]

/** The views outside of the largest group. */
const minorityOf = (groups: readonly [unknown, ExaminedNode[]][]): ExaminedNode[] =>
  groups.slice(1).flatMap(([, views]) => views)

const optionsConflict: Check = (earlier, later) => {
  const views = lasting(earlier, later, () => true)
  const findings = OPTION_GROUPS.flatMap(({ what, names, effect }): Finding[] => {
    const conflicts = names
      .map((name) => ({ name, groups: groupBy(views, ({ options }) => String(options[name] ?? 'not set')) }))
      .filter(({ groups }) => groups.length > 1)
    if (conflicts.length === 0) return []
    return [
      {
        code: 'options-conflict',
        severity: 'warning',
        summary: `The nodes have different ${what}`,
        evidence: conflicts.flatMap(({ name, groups }) =>
          groups.map(([value, group]) => `${name} is ${short(value)} on ${namesOf(group)}`),
        ),
        cause: `A change of the options or the profile has not reached all nodes. ${effect}`,
        advice: 'Give all nodes the same values.',
        nodes: [...new Set(idsOf(conflicts.flatMap(({ groups }) => minorityOf(groups))))],
      },
    ]
  })
  return [...findings, ...secretConflicts(views)]
}

/** A node dials with its first secret. Lists may differ during a rotation, as long as all nodes accept that one. */
function secretConflicts(all: readonly ExaminedNode[]): Finding[] {
  const views = all.filter(({ options }) => options.secrets !== null)
  const conflicts = groupBy(views, ({ options }) => options.secrets?.[0]).flatMap(([first, diallers]) => {
    const refusing = views.filter(({ options: { secrets } }) =>
      first === undefined ? secrets?.length !== 0 : secrets?.includes(first) !== true,
    )
    return refusing.length === 0 ? [] : { diallers, refusing }
  })
  if (conflicts.length === 0) return []
  return [
    {
      code: 'options-conflict',
      severity: 'critical',
      summary: 'Some nodes do not accept the secret of others',
      evidence: conflicts.map(
        ({ diallers, refusing }) =>
          `the first secret of ${namesOf(diallers)} is not in the list of ${namesOf(refusing)}`,
      ),
      cause: 'A step of a rotation was left out. Open connections stay, but new ones fail.',
      advice: 'Reload all nodes with a list of both secrets. Do not restart a node before that.',
      nodes: idsOf(minorityOf(groupBy(views, ({ options }) => options.secrets?.join()))),
      runbook: 'secret-or-identity',
    },
  ]
}

const nameConflict: Check = (earlier, later) =>
  groupBy(
    lasting(earlier, later, () => true),
    ({ name }) => name,
  )
    .filter(([, views]) => views.length > 1)
    .map(([name, views]) => ({
      code: 'name-conflict',
      severity: 'warning',
      summary: `${countOf(views.length, 'node')} have the name ${short(name)}`,
      evidence: views.map(({ id, addresses }) => `${id} at ${listOf(addresses) || 'no address'}`),
      cause: 'Several processes use one configuration, or an old process still runs.',
      advice: 'Give each node its own name, or stop the old process.',
      nodes: idsOf(views),
    }))

/** Compares with the median clock, because the clock of the asking node may be the wrong one. */
const clockOffset: Check = (_earlier, { views }) => {
  const sorted = views.toSorted((a, b) => a.clockOffsetMs - b.clockOffsetMs)
  const middle = sorted.slice((sorted.length - 1) >> 1, (sorted.length >> 1) + 1)
  const [median] = middle.sort((a, b) => Math.abs(a.clockOffsetMs) - Math.abs(b.clockOffsetMs))
  return views.flatMap((view): Finding[] => {
    if (median === undefined) return []
    const offsetMs = view.clockOffsetMs - median.clockOffsetMs
    const errorMs = (view.roundTripMs + median.roundTripMs) / 2
    if (Math.abs(offsetMs) - errorMs <= MAX_CLOCK_OFFSET_MS) return []
    return [
      {
        code: 'clock-offset',
        severity: 'warning',
        summary: `The clock of ${nameOf(view)} is ${timeOf(Math.abs(offsetMs))} ${offsetMs > 0 ? 'ahead' : 'behind'}`,
        evidence: [
          `it differs by ${offsetMs} ± ${Math.ceil(errorMs)} ms from the median clock, that of ${nameOf(median)}`,
        ],
        cause:
          'The host does not synchronise its clock. Failure detection is not affected, but timestamps are.',
        advice: 'Check NTP on the host.',
        nodes: [view.id],
      },
    ]
  })
}

const libraryVersions: Check = (_earlier, { views }) => {
  const groups = groupBy(views, ({ library }) => library)
  if (groups.length < 2) return []
  return [
    {
      code: 'library-versions',
      severity: 'info',
      summary: `The nodes run ${groups.length} versions of rollcall`,
      evidence: groups.map(([library, group]) => `${short(library)} on ${namesOf(group)}`),
      cause: 'An upgrade is running, or has left out some nodes.',
      advice: 'Finish the upgrade.',
      nodes: idsOf(minorityOf(groups)),
    },
  ]
}

/** Checks of how the nodes were set up. */
export const SETUP_CHECKS: readonly Check[] = [optionsConflict, nameConflict, clockOffset, libraryVersions]
