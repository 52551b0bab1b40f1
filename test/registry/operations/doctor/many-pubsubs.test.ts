import { expect, test } from 'vitest'
import { systemClock } from '../../../../src/base/time/system.ts'
import type { ExaminedNode, NodeInfo, PubSubStatus } from '../../../../src/index.ts'
import { findProblems } from '../../../../src/registry/operations/doctor/findings.ts'
import { Look } from '../../../../src/registry/operations/doctor/look.ts'
import { pubsubsOf } from '../../../../src/registry/operations/doctor/pubsubs.ts'
import type { ListedEnd, PubSubLink, PubSubPort } from '../../../../src/tracker/pubsub-port.ts'
import { PubSubFigures } from '../../../../src/tracker/views/pubsub-figures.ts'
import { decodeView, encodeView, type View } from '../../../../src/wire/view.ts'
import { SAMPLE_VIEW } from '../../../fuzz/views.ts'

const SURVEY_BYTES = 6 * 1024 * 1024
const IDS = Array.from({ length: 200 }, (_, at) => `${at}`.padStart(52, '0'))
const NAMES = Array.from({ length: 32 }, (_, at) => `${at}`.padStart(64, '0'))
const MAX_BYTES = Math.floor(SURVEY_BYTES / IDS.length)
const IDLE = { waiting: 0, waitingBytes: 0, behindMs: 0, dropped: 0, way: 'socket' } as const

const endsOf = (node: string): ListedEnd[] =>
  NAMES.map((name) => ({ name, node, role: 'receiver', id: name, status: 'up' }))

/** The view of one of 200 members of 32 pubsubs, as it arrives. */
function viewWith(figuresOf: (at: number) => Partial<PubSubLink>, broadcastPeriodMs = 1_500): View {
  const links = NAMES.flatMap((name) => IDS.map((node, at) => ({ name, node, ...IDLE, ...figuresOf(at) })))
  const port = { links: () => links, endsOf, lossListeners: new Set() } as unknown as PubSubPort
  const sample = decodeView(SAMPLE_VIEW)
  const nodes = IDS.map((id) => ({ ...sample.view.nodes[0]!, id }))
  const pubsubs = new PubSubFigures(port, systemClock).view('', broadcastPeriodMs)
  const bytes = encodeView({ ...sample, view: { ...sample.view, nodes, pubsubs } }, MAX_BYTES)
  expect(bytes.length).toBeLessThanOrEqual(MAX_BYTES)
  return decodeView(bytes).view
}

function answerOf(viewOf: (at: number) => View): PubSubStatus[] {
  const views = IDS.map((id, at): ExaminedNode => ({ ...viewOf(at), id, clockOffsetMs: 0, roundTripMs: 0 }))
  const nodes = IDS.map((id) => ({ id, name: id }) as NodeInfo)
  return pubsubsOf(new Look({ views, unanswered: [] }), nodes, endsOf)
}

test('among 200 busy members of 32 pubsubs, one that is behind has exact figures, and the answer is smaller than the views', () => {
  const view = viewWith((at) =>
    at === 150
      ? { waiting: 7, waitingBytes: 70, behindMs: 5_001 }
      : { waiting: 1, behindMs: 900, dropped: at === 160 ? 2 : 0 },
  )
  expect(view.pubsubs.links.length + view.pubsubs.omittedLinks).toBe(6_400)
  expect(view.pubsubs.links[32]?.dropped).toBe(2)
  expect(view.nodes.length).toBeGreaterThan(20)
  const answer = answerOf(() => view)
  expect(answer.map(({ name }) => name)).toEqual(NAMES)
  for (const { members, complete } of answer) {
    expect([members.length, complete]).toEqual([200, false])
    expect(members[150]).toMatchObject({
      behind: true,
      behindMs: 5_001,
      waiting: 1_400,
      waitingBytes: 14_000,
      sockets: 200,
    })
  }
  expect(JSON.stringify(answer).length).toBeLessThan(SURVEY_BYTES)
})

test('links without figures come last, and leaving them out makes no sum wrong', () => {
  const view = viewWith((at) =>
    at === 199 ? { waiting: 1, behindMs: 5_000 } : at === 198 ? { way: 'stream' } : {},
  )
  expect(view.pubsubs.links[32]?.way).toBe('stream')
  const [first] = answerOf(() => view)
  expect(first?.complete).toBe(true)
  expect(first?.members[199]).toMatchObject({ waiting: 200, behind: false, sockets: 199, streams: 1 })
})

test('with long broadcast periods, a member may take three of them to confirm', () => {
  const { links } = viewWith((at) => ({ waiting: 1, behindMs: at === 9 ? 15_001 : 15_000 }), 5_000).pubsubs
  expect(links.filter(({ behind }) => behind).map(({ node }) => node)).toEqual(Array(32).fill(IDS[9]))
})

test('a member whose view lacks the pubsub has unknown figures', () => {
  const view = viewWith(() => ({}))
  const old = { ...view, pubsubs: { names: [], links: [], omittedLinks: 0, losses: [] } }
  const [first] = answerOf((at) => (at === 199 ? old : view))
  expect(first?.complete).toBe(false)
  expect(first?.members[199]).toMatchObject({
    unknown: 'its answer lacks this pubsub',
    waiting: null,
    behindMs: null,
    dropped: null,
    lost: null,
    sockets: null,
  })
})

test('the doctor names the longest wait first', () => {
  const late = (behindMs: number): View => viewWith((at) => (at === 0 ? { waiting: 1, behindMs } : {}))
  const views = [late(0), late(6_000), late(9_000)].map((view, at) => ({
    ...view,
    id: IDS[at]!,
    clockOffsetMs: 0,
    roundTripMs: 0,
  }))
  const survey = { views, unanswered: [] }
  const findings = findProblems(survey, survey).filter(({ code }) => code === 'pubsub-behind')
  expect(findings.map(({ nodes, evidence }) => [nodes, evidence[0]])).toEqual([
    [[IDS[0]], expect.stringMatching(/9\.0 s$/)],
  ])
})

test('of the links that are not behind, those with the longest wait are kept', () => {
  const { links } = viewWith((at) => ({ waiting: 1, behindMs: at })).pubsubs
  expect([links[0]?.behindMs, links[32]?.behindMs]).toEqual([199, 198])
})

test('the sums are complete if no link was left out, even if all have figures', () => {
  const view = viewWith(() => ({ waiting: 1 }))
  expect(answerOf(() => ({ ...view, pubsubs: { ...view.pubsubs, omittedLinks: 0 } }))[0]?.complete).toBe(true)
})
