import { describe, expect, test } from 'vitest'
import { Observer, RemoteNode } from '../observer.ts'

/** Creates node a. It has not heard b, or both b and c, for too long. */
async function withSilentNodes(silent: 'both' | 'b'): Promise<{ a: Observer; b: RemoteNode; c: RemoteNode }> {
  const a = new Observer('a')
  const [b, c] = [new RemoteNode('b'), new RemoteNode('c')]
  for (const node of [b, c]) a.entries.receiveBeat(node.id, node.id, node.beat(0))
  await a.clock.advance(401)
  if (silent === 'b') a.entries.receiveBeat('c', 'c', c.beat())
  a.reported()
  a.members.judge(a.clock.now())
  return { a, b, c }
}

test('node_dead is reported once when a silent node refuses a dial', async () => {
  const { a } = await withSilentNodes('b')
  expect(a.reported()).toEqual(['node_down b silent'])
  a.lose('b', 'refused')
  a.lose('b', 'refused')
  expect(a.reported()).toEqual(['node_dead b refused'])
  expect(a.known.directory.infoOf('b')).toMatchObject({ status: 'down', reason: 'refused' })
  a.lose('c', 'refused')
  expect(a.reported()).toEqual(['node_down c refused'])
})

test('a restart is reported as node_dead for a silent node, and as node_down for a node that was up', async () => {
  const { a, b, c } = await withSilentNodes('b')
  a.reported()
  for (const { id, incarnation } of [b, c]) {
    const { head } = new RemoteNode(id, incarnation + 1).beat()
    a.entries.receiveHead(id, id, head, a.clock.now())
  }
  expect(a.reported()).toEqual(['node_dead b replaced', 'node_down c replaced'])
})

test('isolation ends when at most half of the nodes are silent', async () => {
  for (const end of ['heard', 'dead'] as const) {
    const { a, b } = await withSilentNodes('both')
    expect(a.reported()).toContain('isolated')
    expect(a.members.isolated).toBe(true)
    a.members.judge(a.clock.now())
    expect(a.reported()).toEqual([])
    if (end === 'dead') for (const node of ['b', 'c']) a.lose(node, 'refused')
    else await a.meet(b)
    a.reported()
    expect(a.members.isolated).toBe(true)
    a.members.judge(a.clock.now())
    a.members.judge(a.clock.now())
    expect(a.reported()).toEqual(['isolation_ended'])
    expect(a.members.isolated).toBe(false)
  }
})

test('an old goodbye of a purged node does not end the dials to its later incarnation', async () => {
  const a = new Observer('a')
  const b = new RemoteNode('b', 10)
  a.entries.receiveBeat('b', 'b', b.beat(0))
  await a.clock.advance(1_501)
  a.members.judge(a.clock.now())
  const lie = new RemoteNode('b', 9).head(0, { left: true })
  a.reconciler.compareHeads('liar', [lie])
  a.reconciler.receiveLater([lie])
  expect(a.transport.calls).not.toContain('forget b')
  a.reconciler.receiveLater([b.head(0, { left: true })])
  expect(a.transport.calls).toContain('forget b')
})

test('a node that answered once after a silence, and then nothing, is not behind for ever', async () => {
  for (const end of ['silent', 'dead'] as const) {
    const { a, b } = await withSilentNodes('b')
    a.answersPings.add('b')
    a.entries.receiveBeat('b', 'b', b.beat())
    await a.clock.advance(0)
    expect(a.known.isBehind('b')).toBe(true)
    if (end === 'dead') a.lose('b', 'refused')
    else {
      await a.clock.advance(401)
      a.members.judge(a.clock.now())
    }
    expect(a.known.isBehind('b')).toBe(false)
  }
})

test('a node that peers still show, but that is silent here, is asked for a beat', async () => {
  const { a, b } = await withSilentNodes('b')
  a.reconciler.compareHeads('c', [b.head(0)])
  await a.clock.advance(10)
  expect(a.asked).toEqual(['b'])
})

test('a new node is asked for a beat if another one answers at its address', async () => {
  const a = new Observer('a')
  const b = new RemoteNode('b')
  b.join('x')
  a.reconciler.compareHeads('c', [b.head(0)])
  a.lose('b', 'replaced')
  for (let ms = 0; ms < 1_000; ms += 100) {
    await a.clock.advance(100)
    a.members.judge(a.clock.now())
  }
  expect(a.asked).toEqual(['b'])
})

describe('the transport', () => {
  async function withNode() {
    const [a, b] = [new Observer('a'), new RemoteNode('b')]
    b.join('x')
    a.entries.receiveBeat('b', 'b', b.beat(0))
    await a.clock.advance(0)
    expect(a.list()).toEqual(['x'])
    a.transport.calls.length = 0
    return { a, b }
  }

  test('keeps dialling a dead node if only a stranger answers at its address', async () => {
    const { a } = await withNode()
    a.lose('b', 'refused')
    a.members.redialled('b', 'replaced')
    expect(a.transport.calls).toEqual([])
  })

  test.each(['refused', 'replaced'] as const)(
    'learns a node again that lives after a dial found it %s',
    async (found) => {
      const { a, b } = await withNode()
      a.lose('b', found)
      a.transport.calls.length = 0
      await a.clock.advance(10)
      b.beat()
      await a.meet(b)
      expect(a.list()).toEqual(['x'])
      expect(a.transport.calls).toEqual(['learn b'])
    },
  )
})
