import { describe, expect, test } from 'vitest'
import type { TrackerOptions } from '../../../src/tracker/options.ts'
import { Observer, PERIODS, RemoteNode } from '../observer.ts'

/** Node a, which has met b and an honest relay. */
function withNeighbours(options: Partial<TrackerOptions> = {}): { a: Observer; neighbours: RemoteNode[] } {
  const a = new Observer('a', options)
  const neighbours = ['b', 'relay'].map((id) => new RemoteNode(id))
  for (const { id, beat } of neighbours.map((node) => ({ id: node.id, beat: node.beat(0) })))
    a.entries.receiveBeat(id, id, beat)
  return { a, neighbours }
}

/** A liar reports invented nodes to all nodes. So the honest relay reports them, too. */
function invent(a: Observer, count: number, silentMs = 0): void {
  const invented = Array.from({ length: count }, (_, index) => new RemoteNode(`invented-${index}`))
  for (const node of invented) {
    node.beat(0)
    for (const via of ['liar', 'relay']) {
      a.reconciler.compareHeads(via, [node.head(silentMs)])
      a.receiveFrame(via, node.sent(0))
    }
  }
}

test('invented nodes that fall silent do not make a node believe that it is isolated', async () => {
  const { a, neighbours } = withNeighbours()
  invent(a, 10)
  await a.clock.advance(PERIODS.downPeriodMs + 1)
  for (const node of neighbours) a.entries.receiveBeat(node.id, node.id, node.beat())
  a.members.judge(a.clock.now())
  expect(a.known.directory.infoOf('invented-0')).toMatchObject({ status: 'down', reason: 'silent' })
  expect(a.members.isolated).toBe(false)
})

test('a node that connects is accepted, even if invented nodes have taken all maxNodes places', () => {
  const { a } = withNeighbours({ maxNodes: 10 })
  invent(a, 20)
  expect(a.known.membership.size).toBe(10)
  const late = new RemoteNode('late')
  late.join('real')
  a.entries.receiveBeat('late', 'late', late.beat(0))
  expect(a.list()).toEqual(['real'])
  expect(['b', 'relay'].map((id) => a.known.membership.get(id)?.status)).toEqual(['up', 'up'])
})

test('invented nodes do not end the dials to a node behind a network split', async () => {
  const { a } = withNeighbours()
  await a.clock.advance(PERIODS.permdownPeriodMs + 1)
  a.members.judge(a.clock.now())
  expect(a.known.membership.size).toBe(0)
  invent(a, 40, PERIODS.permdownPeriodMs - 1)
  await a.clock.advance(2)
  a.members.judge(a.clock.now())
  expect(a.known.membership.size).toBe(0)
  expect(a.transport.calls).toContain('forget invented-0')
  expect(a.transport.calls).not.toContain('forget b')
})

test('J4: after any number of invented nodes, an old head does not revive a node that left', () => {
  const { a } = withNeighbours({ maxNodes: 10 })
  const gone = new RemoteNode('gone')
  gone.join('old')
  const beat = gone.beat(0)
  const [head, frame] = [gone.head(0), gone.sent(0)]
  a.entries.receiveBeat('gone', 'gone', beat)
  a.entries.receiveBeat('gone', 'gone', gone.goodbye())
  for (let index = 0; index < 30; index++)
    a.reconciler.compareHeads('liar', [new RemoteNode(`invented-${index}`).head(0, { left: true })])
  const { later } = a.reconciler.compareHeads('liar', [head])
  a.receiveFrame('liar', frame)
  expect(a.list()).toEqual([])
  // The proof that it left is also kept.
  expect(later).toMatchObject([{ owner: 'gone', head: { left: true } }])
})

describe('when invented nodes have filled the memory', () => {
  /** Node a, after a liar has filled its memory with the entries of invented nodes. */
  function full(topic?: string): { a: Observer; b: RemoteNode } {
    const { a, neighbours } = withNeighbours({ maxReplicaBytes: 100_000 })
    for (const [index, length] of [
      ...Array<number>(20).fill(10_000),
      ...Array<number>(200).fill(100),
    ].entries()) {
      const node = new RemoteNode(`invented-${index}`)
      node.join('lie', 'x'.repeat(length), topic)
      a.reconciler.compareHeads('liar', [node.head(0)])
      a.receiveFrame('liar', node.sent(0))
    }
    a.reported()
    return { a, b: neighbours[0]! }
  }

  test('an owner that this node has met can still write', () => {
    const { a, b } = full()
    b.join('real', 'x'.repeat(1_000))
    a.entries.receiveBeat('b', 'b', b.beat(0))
    expect(a.list()).toContain('real')
    expect(a.reported()).toEqual(['-lie', expect.stringMatching(/^rejected invented/), '+real'])
  })

  test('their services leave room for the services and users of such an owner', () => {
    const { a, b } = full('$service')
    b.join('real', 'x'.repeat(1_000), '$service')
    a.entries.receiveBeat('b', 'b', b.beat(0))
    b.join('user', 'x'.repeat(20_000))
    a.entries.receiveBeat('b', 'b', b.beat(1))
    expect(a.reported()).toEqual(['+real', '+user'])
  })

  test('an owner that needs more than its share pushes nobody out', () => {
    const { a, b } = full()
    b.join('greedy', 'x'.repeat(25_000))
    a.entries.receiveBeat('b', 'b', b.beat(0))
    expect(a.reported()).toEqual(['rejected b ROLLCALL_FRAME_LIMIT'])
  })
})

test('many nodes that fall silent together go down in several turns of the event loop', async () => {
  const { a } = withNeighbours()
  invent(a, 1_000)
  const countUp = (): number => [...a.known.membership.all()].filter(({ status }) => status === 'up').length
  await a.clock.advance(PERIODS.downPeriodMs + 1)
  const before = countUp()
  a.members.judge(a.clock.now())
  expect(before - countUp()).toBeGreaterThan(0)
  expect(before - countUp()).toBeLessThan(200)
  // The clock of the test runs each timer in a turn of its own.
  await a.clock.advance(0)
  expect(countUp()).toBe(0)
})
