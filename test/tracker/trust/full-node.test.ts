import { expect, onTestFinished, test, vi } from 'vitest'
import type { Monitor } from '../../../src/index.ts'
import { cluster, simulate, SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { MemoryBudget } from '../../../src/tracker/trust/memory-budget.ts'
import { STUB_BYTES } from '../../../src/tracker/trust/stubs.ts'
import { EXCEEDED, fill, OPTIONS } from './filling.ts'

const MIB = 1024 * 1024
const run = (work: (net: SimulatedNetwork) => Promise<void>) =>
  simulate({ seed: 1, record: ['rejected', 'node_suspected'] }, work)

function recordProblems({ tracker }: SimNode) {
  const problems: string[] = []
  tracker.on('problem', ({ where, error }) => {
    if (error.code.startsWith('ROLLCALL_LIMIT_')) problems.push(`${where} ${error.code.split('_').at(-1)}`)
  })
  return problems
}

/** Each service takes a fortieth of the replica. */
function registerLarge({ registry }: SimNode, count: number) {
  for (let at = 0; at < count; at++)
    registry.register({ name: 'Large', version: '1.0.0', metadata: { text: 'x'.repeat(9_500) } })
}

/** Its services reach the administrator, it follows a lever, and its users can leave. */
async function expectMember(net: SimulatedNetwork, admin: SimNode, node: SimNode, tabs: Monitor[]) {
  const service = node.registry.register({
    name: 'Chat',
    version: '1.0.0',
    metadata: { text: 'x'.repeat(3_000) },
  })
  admin.registry.register({ name: 'Billing', version: '1.0.0' })
  await net.until(
    'both are seen',
    5_000,
    () => admin.registry.lookup('Chat').ok && node.registry.lookup('Billing').ok,
  )
  service.update({ state: 'unready' })
  admin.registry.levers.pull({ kind: 'out-of-service', service: 'Billing', reason: 'a test', forMs: 60_000 })
  await net.until(
    'both are out',
    20_000,
    () => !admin.registry.lookup('Chat').ok && !node.registry.lookup('Billing').ok,
  )
  // So many removals travel as a snapshot.
  for (const tab of tabs.slice(60)) tab.close()
  const users = () => admin.tracker.entriesOf(node.id).filter(({ topic }) => topic === 'room').length
  await net.until('the users have left', 5_000, () => users() === 60)
}

test('an owner refuses what its peers would refuse, and stays a member', () =>
  run(async (net) => {
    const [admin, chat] = await cluster(2, { net, ...OPTIONS })
    const tabs = fill(chat)
    expect(tabs).toHaveLength(200)
    const update = (meta: string, options = {}) => chat.tracker.update(tabs[0], 'room', 'user', meta, options)
    expect(() => update('x'.repeat(1_000))).toThrow(/100000 bytes.*maxReplicaBytes/)
    expect(() => update('x'.repeat(1_000), { urgent: true })).toThrow(EXCEEDED)
    update('y'.repeat(230))
    await expectMember(net, admin, chat, tabs)
    expect(fill(chat, 100)).toHaveLength(100)
    expect([...admin.events(), ...chat.events()]).toEqual([])
  }))

test('a node that is full of services in bytes still follows levers, and can drain', () =>
  run(async (net) => {
    const [admin, chat] = await cluster(2, { net, ...OPTIONS })
    const register = () => chat.registry.register({ name: 'Chat', version: '1.0.0' })
    const first = register()
    expect(() => Array.from({ length: 1_000 }, register)).toThrow(EXCEEDED)
    await net.run(3_000)
    admin.registry.levers.pull({ kind: 'out-of-service', service: 'Chat', reason: 'a test', forMs: 60_000 })
    await net.until('the lever acts', 20_000, () => !chat.registry.lookup('Chat').ok)
    await net.settle(first.drain())
    expect(admin.events()).toEqual([])
  }))

test('owners that fill the replica together stop, stay members, and fit into a new node', () =>
  run(async (net) => {
    const nodes = await cluster(7, { net, ...OPTIONS })
    const [admin, chat, ...others] = nodes
    const tabs = fill(chat)
    // In each round, they write before they hear of each other.
    for (let round = 0; round < 6; round++) {
      for (const node of others) fill(node, 36)
      await net.run(2_000)
    }
    expect(admin.tracker.count('room')).toBe(200 + 4 * 5 * 36)
    expect(() => admin.tracker.track(tabs[0], 'room', 'late', 1)).toThrow(/all nodes may take 400000 bytes/)
    const late = await SimNode.start({ net, name: 'late', join: admin.tracker.addresses, options: OPTIONS })
    await net.until('it has all', 10_000, () => late.tracker.count('room') === admin.tracker.count('room'))
    await expectMember(net, admin, chat, tabs)
    expect(nodes.flatMap((node) => node.events())).toEqual([])
  }))

test('owners that do not stop leave room for the services, levers and removals of the others', () =>
  run(async (net) => {
    const each = (at: number) => (at < 2 ? {} : { maxReplicaBytes: 512 * MIB })
    const [admin, chat, ...others] = await cluster(8, { net, ...OPTIONS, each })
    const tabs = fill(chat, 100)
    for (const count of [130, 2, 1, 1, 1, 40]) {
      await net.run(2_000)
      for (const node of others) fill(node, count)
    }
    await net.run(2_000)
    // One more owner would exceed five quarters of the limit.
    expect(admin.tracker.count('room')).toBe(100 + 5 * 175)
    await expectMember(net, admin, chat, tabs)
  }))

test('a node that runs alone only warns, and can register a service when a peer comes', () =>
  run(async (net) => {
    const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn<(line: string) => void>(), error: vi.fn() }
    const [alone] = await cluster(1, { net, ...OPTIONS, logger })
    expect(fill(alone, 400)).toHaveLength(400)
    await net.run(62_000)
    expect(logger.warn.mock.calls.flat().filter((line) => line.includes('maxReplicaBytes'))).toEqual([
      expect.stringContaining('100000 bytes in a cluster'),
      expect.stringContaining('still so after 1 min'),
    ])
    await SimNode.start({ net, name: 'late', join: alone.tracker.addresses, options: OPTIONS })
    await net.run(2_000)
    expect(fill(alone)).toEqual([])
    expect(alone.registry.register({ name: 'Chat', version: '1.0.0' }).active).toBe(true)
  }))

test.each([
  ['entries', { maxEntriesPerNode: 200 }],
  ['own_bytes', OPTIONS],
])('a node reports %s at four fifths and when it is full, and again after it had room', (limit, options) =>
  run(async (net) => {
    const [node] = await cluster(2, { net, ...options })
    const problems = recordProblems(node)
    const reported = () => net.run(5_000).then(() => problems.splice(0))
    const tabs = fill(node, 158)
    expect(await reported()).toEqual([])
    fill(node, 2)
    expect(await reported()).toEqual([`${limit} NEAR`])
    fill(node)
    expect(await reported()).toEqual([`${limit} EXCEEDED`])
    fill(node)
    expect(await reported()).toEqual([])
    for (const tab of tabs) tab.close()
    expect(await reported()).toEqual([])
    fill(node, 130)
    expect(await reported()).toEqual([`${limit} NEAR`])
  }),
)

test('a node that writes nothing reports the limits that the others fill', () =>
  run(async (net) => {
    const [node, ...others] = await cluster(5, { net, ...OPTIONS, maxNodes: 5, formWithinMs: 0 })
    const problems = recordProblems(node)
    for (const other of others) fill(other, 165)
    await net.run(10_000)
    expect(problems.sort()).toEqual(['nodes NEAR', 'replica_bytes NEAR'])
  }))

test.each([
  [7, []],
  [9, ['writes NEAR']],
])('a node that makes %i of 10 writes a second reports %j', (rate, expected) =>
  run(async (net) => {
    const [node] = await cluster(1, { net, maxWritesPerSecond: 10 })
    const problems = recordProblems(node)
    for (let second = 0; second < 60; second++) {
      fill(node, rate)
      await net.run(1_000)
    }
    expect(problems).toEqual(expected)
  }),
)

test('a full replica has room for the snapshot of its largest owner', () => {
  const budget = new MemoryBudget(1_000)
  Object.assign(budget.held, { application: 1_250, service: 150 })
  const reserve = (bytes: number) => budget.reserve({ application: 0, rest: 0 }, 'application', bytes)
  expect([251, 250, 101].map(reserve)).toEqual([false, true, false])
})

test.each([
  [160, 20, 10],
  [352, 64, 32],
  [1_120, 256, 128],
  [4_192, 512, 128],
])('a heap limit of %i MiB gives %i MiB to all entries, and %i MiB to one owner', (heap, all, one) => {
  expect(new MemoryBudget(512 * MIB, heap * MIB)).toMatchObject({ all: all * MIB, share: one * MIB })
})

test('a service that would push users out of other nodes is refused', () =>
  run(async (net) => {
    const nodes = await cluster(8, { net, ...OPTIONS })
    for (const node of nodes) fill(node, 90)
    const registerAll = async () => {
      for (const node of nodes) {
        await net.run(4_000)
        registerLarge(node, 5)
      }
    }
    await expect(registerAll()).rejects.toThrow(/all nodes may take/)
    await net.run(4_000)
    expect(nodes.map(({ tracker }) => tracker.count('room'))).toEqual(nodes.map(() => 720))
  }))

test('services of dead nodes take what a low limit leaves of the default, and keep out no users', () =>
  run(async (net) => {
    const [a, b, c, ...dying] = await cluster(6, { net, ...OPTIONS })
    for (const node of dying) registerLarge(node, 10)
    await net.run(4_000)
    for (const node of dying) node.crash()
    await net.run(35_000)
    for (const node of [a, b, c]) {
      expect(fill(node)).toHaveLength(200)
      await net.run(4_000)
    }
    expect(a.tracker.count('room')).toBe(600)
    const spareOf = (limit: number, heap?: number) => new MemoryBudget(limit * MIB, heap).spare / MIB
    expect([spareOf(512), spareOf(12), spareOf(12, (256 + 96) * MIB)]).toEqual([0, 500, 52])
  }))

test('a heap of 64 MB takes no stubs of 250,000 entries, and one of 256 MB does', () => {
  const takes = (heap: number) =>
    new MemoryBudget(512 * MIB, (heap + 96) * MIB).reserve(
      { application: 0, rest: 0 },
      'rest',
      250_000 * STUB_BYTES,
    )
  expect([64, 256].map(takes)).toEqual([false, true])
})

test('a node without room for the stubs of an owner gets its services', () =>
  run(async (net) => {
    const [owner] = await cluster(1, { net })
    fill(owner, 1_000)
    owner.registry.register({ name: 'Chat', version: '1.0.0' })
    await net.run(5_000)
    const reserve = vi
      .spyOn(MemoryBudget.prototype, 'reserve')
      .mockImplementation((_frame, _part, bytes) => bytes < 5_000)
    onTestFinished(() => reserve.mockRestore())
    const small = await SimNode.start({ net, name: 'small', join: owner.tracker.addresses, options: OPTIONS })
    await net.run(10_000)
    expect(small.registry.lookup('Chat').ok).toBe(true)
    expect(small.events('node_suspected')).toEqual([])
  }))
