import { expect, test } from 'vitest'
import { graphOf } from '../../src/page/data/graph.ts'
import type { Examination } from '../../src/registry/operations/doctor/types.ts'

/** A view with only the fields that the picture uses. */
const view = (id: string, neighbours: string[], beliefs: Record<string, object> = {}): object => ({
  id,
  name: id,
  zone: id === 'a' ? 'west' : 'east',
  neighbours,
  nodes: Object.entries(beliefs).map(([other, belief]) => ({
    id: other,
    name: other,
    status: 'up',
    ...belief,
  })),
})

const examination = (views: object[], unanswered: object[] = []): Examination =>
  ({ views, unanswered }) as unknown as Examination

const SILENT = { status: 'down', reason: 'silent' }

test('a node has the colour of the doubt of the others, and a link is marked when its ends disagree', () => {
  const { nodes, links } = graphOf(
    examination(
      [
        view('a', ['b', 'c', 'd'], {
          b: { suspicion: 'unanswered' },
          e: SILENT,
          gone: { status: 'down', reason: 'refused' },
        }),
        view('b', ['a'], { e: SILENT }),
        view('c', ['a']),
        view('d', []),
      ],
      [
        { id: 'e', name: 'e', zone: null },
        { id: 'f', name: 'f', zone: 'east' },
      ],
    ),
  )
  expect(nodes.map(({ id, status }) => `${id} ${status}`)).toEqual([
    'e lost',
    'b doubted',
    'c trusted',
    'd trusted',
    'f mute',
    'a trusted',
  ])
  expect(links.map(({ from, to, isDoubted }) => `${from.id}-${to.id} ${isDoubted}`)).toEqual([
    'b-a true',
    'c-a false',
    'd-a true',
  ])
})

test('a node is dead only with proof, and not if it has answered', () => {
  const REFUSED = { status: 'down', reason: 'refused' }
  const { nodes } = graphOf(
    examination(
      [
        view('a', [], { hung: SILENT, killed: REFUSED, walled: REFUSED }),
        view('walled', [], { hung: SILENT, killed: SILENT }),
      ],
      ['hung', 'killed'].map((id) => ({ id, name: id })),
    ),
  )
  expect(Object.fromEntries(nodes.map(({ id, status }) => [id, status]))).toEqual({
    a: 'trusted',
    hung: 'lost',
    killed: 'dead',
    walled: 'lost',
  })
})

test('the picture of a large cluster has 100 nodes, among them those in doubt', () => {
  const { nodes, omitted } = graphOf(
    examination(Array.from({ length: 150 }, (_, at) => view(`n${at}`, [], { n149: SILENT }))),
  )
  expect([nodes.length, omitted, nodes.at(-1)?.id]).toEqual([100, 50, 'n149'])
})
