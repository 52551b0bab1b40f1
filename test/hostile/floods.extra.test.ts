import { afterEach, expect, test } from 'vitest'
import type { Json } from '../../src/core/json.ts'
import type { SignedFrame } from '../../src/wire/split.ts'
import {
  allSee,
  cluster,
  print,
  register,
  start,
  useProcesses,
  wait,
  type Member,
} from '../processes/cluster.ts'
import { until } from '../processes/fleet.ts'
import type { Setup } from '../processes/node.ts'
import { HostileMember, inventOwner } from './hostile-member.ts'
import { offerOf, put, snapshotOf } from './signed-frames.ts'

useProcesses()

/**
 * Longest time in ms for which a flood may block the event loop. It is normally 20 to 50 ms, and up to 100 ms on a busy
 * machine. Work that grows with the square of the input would take 20 s.
 */
const MAX_BLOCK_MS = 250
/** The default of `maxNodes`. */
const MAX_NODES = 10_000

/**
 * On a busy machine, the signatures of a flood take longer than the default time-outs. The member would end each sync
 * before it has read the flood.
 */
const PATIENT = { tracker: { syncTimeoutMs: 120_000 }, mesh: { channelStallMs: 120_000 } }

let members: Member[]
let target: Member
let hostile: HostileMember

async function startMembers(setup: Partial<Setup> = {}): Promise<void> {
  members = await cluster(2, ['default'], {
    ...setup,
    tracker: { maxReplicaBytes: 64 * 1024 * 1024, ...setup.tracker },
  })
  target = members[0]!
  hostile = await HostileMember.join(
    members.map(({ address }) => address),
    setup.mesh,
  )
}

afterEach(() => hostile.stop())

/** Owners that do not exist. Creating their keys takes seconds, so all tests share them. */
const ghosts = Promise.all(Array.from({ length: 10_000 }, () => inventOwner()))

async function invent(nameOf: (index: number) => string): Promise<SignedFrame[]> {
  return (await ghosts).map((ghost, index) => {
    const meta = { addresses: [`/ip4/127.0.0.9/tcp/${index + 1}`], library: '0', revision: 2 }
    return snapshotOf(ghost, [put(1, '$node', nameOf(index), meta)])
  })
}

/** Checks that a new node can join, and that it and the members find the services of each other. */
async function expectOpen(): Promise<void> {
  const newcomer = await start({
    name: 'newcomer',
    stack: 'default',
    ownTransport: true,
    join: [members[1]!.address],
  })
  await register(newcomer, 'late')
  await allSee(members, 'late', [newcomer])
  await allSee([newcomer], 'shared', members)
}

test.each([
  ['that do not exist', (index: number) => `ghost-${index}`],
  ['of one name', () => 'n1'],
])('10,000 owners %s do not block a member, and new nodes can still join', async (_, nameOf) => {
  // Signing blocks this process for seconds. The members would take the hostile member for dead.
  const frames = await invent(nameOf)
  await startMembers(PATIENT)
  await target.child.ask('takeLongestBlockMs')
  const lies = { heads: frames.map((frame) => offerOf(frame)), frames }
  const knowsThem = async (): Promise<boolean> => {
    // On a busy machine, the member may miss the answers to its probes, and close the connection.
    await hostile.tell(target.id, lies).catch(() => undefined)
    await wait(500)
    return (await target.child.ask('nodeCount')) >= MAX_NODES / 2
  }
  await until(knowsThem, { what: 'it knows them', deadlineMs: 60_000 })
  await wait(1_500)
  const blockedMs = await target.child.ask('takeLongestBlockMs')
  print('longest block', [blockedMs])
  expect(blockedMs).toBeLessThan(MAX_BLOCK_MS)
  // One neighbour can add at most half of `maxNodes`. Another one may pass on some more of these owners.
  expect(await target.child.ask('nodeCount')).toBeLessThan(MAX_NODES)
  await allSee(members, 'shared', members)
  await expectOpen()
})

test('entries that are small on the network but large in memory are dropped', async () => {
  const meta: Json = Array.from({ length: 5_000 }, () => ({}))
  const writes = Array.from({ length: 2_000 }, (_, index) => put(index + 1, 'bomb', `k${index}`, meta))
  const large = snapshotOf(await inventOwner(), writes)
  const small = snapshotOf(await inventOwner(), [put(1, '$service', 'small', { version: '1.0.0' })])
  const lies = { heads: [large, small].map((frame) => offerOf(frame)), frames: [large, small] }
  await startMembers(PATIENT)
  const before = await target.child.ask('memory')
  // The sync must continue with the other owners.
  const hasRest = async (): Promise<boolean> => (await target.child.ask('providersOf', 'small')).length === 1
  // While both processes are busy, the target may believe that this one is dead, and close the connection. That can
  // also happen after this process has sent everything.
  const isRead = async (): Promise<boolean> => {
    const since = target.child.events.length
    const hasFailed = (): boolean =>
      target.child.find('problem', ({ node }) => node === hostile.id, since) !== undefined
    if ((await hostile.tell(target.id, lies).catch(() => undefined)) === undefined) return false
    await until(async () => hasFailed() || (await hasRest()), { what: 'the sync has ended' })
    return hasRest()
  }
  await until(isRead, { what: 'the target has read it all', deadlineMs: 60_000 })
  // All 2,000 entries would take 600 MB.
  const grown = (await target.child.ask('memory')) - before
  expect(grown).toBeLessThan(300 * 1024 * 1024)
  const isReported = (): boolean =>
    target.child.events.some(({ node, text }) => node === large.owner && text?.includes('maxReplicaBytes'))
  await until(() => Promise.resolve(isReported()), { what: 'it is reported' })
})

test('syncs that stall or send data very slowly do not stop other nodes from syncing', async () => {
  await startMembers()
  const channels = await Promise.allSettled(Array.from({ length: 30 }, () => hostile.open(target.id)))
  const drip = setInterval(() => {
    for (const channel of channels)
      // The target ignores messages of an unknown kind.
      if (channel.status === 'fulfilled')
        void channel.value.send(Uint8Array.of(0x7a, 0)).catch(() => undefined)
  }, 500)
  try {
    await expectOpen()
  } finally {
    clearInterval(drip)
  }
})
