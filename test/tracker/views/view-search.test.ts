import { expect, test } from 'vitest'
import type { ExaminedNode, NoAnswerReason } from '../../../src/tracker/views/types.ts'
import { ViewSearch } from '../../../src/tracker/views/view-search.ts'

const NEIGHBOURS: Record<string, string[]> = { a: ['x', 'wanted', 'y'], wanted: ['z'] }

/** Searches for the node `wanted`, which gives this answer. Returns the routes that were asked. */
async function routesWith(neighbours: string[], refusal?: NoAnswerReason): Promise<string[]> {
  const routes: string[] = []
  const ask = (route: readonly string[]) => {
    routes.push(route.join('>'))
    const id = route.at(-1)!
    const view = { id, neighbours: NEIGHBOURS[id] ?? [] } as unknown as ExaminedNode
    return Promise.resolve(id === 'wanted' ? (refusal ?? view) : view)
  }
  const ports = { isKnown: () => true, allows: () => true, hasTime: () => true, ask }
  await new ViewSearch('self', ports, 'wanted').run(neighbours)
  return routes
}

test('a search for one node asks as few others as it can', async () => {
  expect(await routesWith(['a', 'wanted'])).toEqual(['wanted'])
  expect(await routesWith(['a'])).toEqual(['a', 'a>wanted'])
})

test('it tries other routes to a node that it cannot reach, but not to one that is busy', async () => {
  expect(await routesWith(['a', 'wanted'], 'unreachable')).toContain('a>wanted')
  expect(await routesWith(['a', 'wanted'], 'busy')).toEqual(['wanted'])
})
