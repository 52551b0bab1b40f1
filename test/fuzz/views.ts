import { findProblems } from '../../src/registry/operations/doctor/findings.ts'
import { decodeView, encodeView, type View } from '../../src/wire/view.ts'

const head = { incarnation: 1, version: 2 }
const view: View = {
  name: 'b',
  zone: 'east',
  library: '1.0.0',
  addresses: ['/ip4/10.0.0.1/tcp/7400'],
  options: {
    broadcastPeriodMs: 1_500,
    downPeriodMs: 30_000,
    permdownPeriodMs: 1_200_000,
    maxEntriesPerNode: 10_000,
    maxWritesPerSecond: 5_000,
    maxMetaBytes: 16_384,
    maxKeyBytes: 256,
    maxFrameBytes: 262_144,
    maxSyncChunkBytes: 1_048_576,
    secrets: ['12ab'],
    allow: null,
    administrators: null,
  },
  head,
  isolated: false,
  frozen: false,
  stalledMs: 3,
  neighbours: ['a'],
  nodes: [
    {
      id: 'a',
      name: 'a',
      status: 'up',
      reason: null,
      suspicion: null,
      silentMs: 9,
      head,
      behindMs: 0,
      dial: 'failed',
    },
  ],
  services: [
    {
      name: 'Mail',
      counts: { starting: 0, ready: 0, unready: 1, draining: 0, other: 0 },
      revision: 4,
      unavailableMs: 900,
    },
  ],
  levers: [{ id: '5d41402a', effect: 'Mail is out of service', reason: 'test', leftMs: 900 }],
  calls: [{ service: 'Web', version: '1.0.0', calls: 9, failures: 1, abandoned: 0, failing: false }],
  omittedCalls: 0,
  overdueHolds: [
    { service: 'Docs', count: 4, oldest: [{ key: 'doc 1', reason: 'it drains', forMs: 6_000 }] },
  ],
  pubsubs: {
    names: [{ name: 'chat', lost: 2, sockets: 1, streams: 0 }],
    links: [
      {
        name: 'chat',
        node: 'a',
        waiting: 3,
        waitingBytes: 90,
        behindMs: 6_000,
        behind: true,
        dropped: 1,
        way: 'socket',
      },
    ],
    omittedLinks: 0,
    losses: [{ name: 'chat', node: 'a', side: 'sender', reason: 'overflow', count: 1, forMs: 0, agoMs: 70 }],
  },
  omitted: { nodes: 0, services: 0, levers: 0 },
}

/** A valid view, as it travels. */
export const SAMPLE_VIEW = encodeView({ view, wallMs: 1e12, heldMs: 1 }, 4_096)

/** Decodes the view of a peer, and runs all checks of the doctor on it. */
export function examineView(bytes: Uint8Array): unknown {
  const measured = { clockOffsetMs: 0, roundTripMs: 0 }
  const views = [
    { id: 'a', ...view, ...measured },
    { id: 'b', ...decodeView(bytes).view, ...measured },
  ]
  const survey = { views, unanswered: [] }
  return findProblems(survey, survey)
}
