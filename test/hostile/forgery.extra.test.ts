import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { SignedHead } from '../../src/core/frame.ts'
import type { SignedFrame } from '../../src/wire/split.ts'
import { encodeSyncMessage } from '../../src/wire/sync-message.ts'
import {
  allSee,
  cluster,
  pathTo,
  register,
  start,
  useProcesses,
  wait,
  type Member,
} from '../processes/cluster.ts'
import { until } from '../processes/fleet.ts'
import { HostileMember, inventOwner, type Heard } from './hostile-member.ts'
import { offerOf, put, snapshotOf } from './signed-frames.ts'

// The attacks must not change the members, so all tests can use the same ones.
useProcesses('all')

/** Long enough for several periods of gossip and syncs. */
const SPREAD_MS = 2_000

let members: Member[]
let victim: Member
let hostile: HostileMember
let tests = 0

beforeAll(async () => {
  members = await cluster(4, ['default'])
})
beforeEach(async () => {
  victim = members[3]!
  hostile = await HostileMember.join(members.map(({ address }) => address))
  await hostile.introduce(`hostile-${tests++}`)
})
afterEach(() => hostile.stop())

/** Checks that no member has lost a service, gone down or closed. */
async function expectNothingHappened(): Promise<void> {
  await wait(SPREAD_MS)
  await allSee(members, 'shared', members)
  for (const { child, id } of members) {
    expect(await child.ask('closed')).toBe(false)
    const downs = child.events.filter(({ kind }) => kind === 'node_down').map(({ node }) => node)
    expect(
      members.filter((member) => downs.includes(member.id)),
      id,
    ).toEqual([])
  }
}

/** Waits until the member has rejected a message of the hostile member with this text in the error. */
async function expectBlamed({ child }: Member, text: string): Promise<void> {
  const isBlamed = (): boolean =>
    child.events.some(
      (event) => event.kind === 'rejected' && event.node === hostile.id && event.text?.includes(text),
    )
  await until(() => Promise.resolve(isBlamed()), { what: `blame for "${text}"` })
}

/** Returns the current head and frame of the victim, as another member passes them on. */
async function recordVictim(): Promise<SignedFrame> {
  const { heads, chunks }: Heard = await hostile.tell(members[0]!.id, {
    wants: () => [{ owner: victim.id, incarnation: 0, version: 0 }],
  })
  const head = heads.find(({ owner }) => owner === victim.id)?.head
  const [chunk] = chunks
  if (head === undefined || chunk === undefined) throw new Error('the members do not offer the victim')
  return { owner: victim.id, frame: chunk, head: chunk.head ?? head }
}

const change = (frame: SignedFrame, facts: Partial<SignedHead>): SignedFrame => ({
  ...frame,
  frame: {
    ...frame.frame,
    to: facts.version ?? frame.frame.to,
    incarnation: facts.incarnation ?? frame.frame.incarnation,
  },
  head: { ...frame.head, ...facts },
})

describe('a member cannot forge data of another member', () => {
  test.each([
    ['a later version', { version: Number.MAX_SAFE_INTEGER }],
    ['a later incarnation', { incarnation: Number.MAX_SAFE_INTEGER }],
    ['a newer beat', { beat: Number.MAX_SAFE_INTEGER }],
    ['a goodbye', { left: true, beat: Number.MAX_SAFE_INTEGER }],
  ])('%s under the old signature is refused', async (_, facts: Partial<SignedHead>) => {
    const forged = change(await recordVictim(), facts)
    for (const member of members.slice(0, 3)) {
      await hostile.tell(member.id, { heads: [offerOf(forged)], frames: [forged] }).catch(() => undefined)
      await expectBlamed(member, 'did not sign this head')
    }
    // The victim receives the forged head as well. It must not close or start a new incarnation.
    await hostile.tell(victim.id, { heads: [offerOf(forged)], later: [forged] }).catch(() => undefined)
    await expectNothingHappened()
    const [self] = await victim.child.ask('nodes')
    expect(self?.incarnation).toBe(victim.incarnation)
  })

  test('a goodbye that was signed with another key is refused', async () => {
    const { frame } = await recordVictim()
    const forged = { ...snapshotOf(hostile, frame.writes, { left: true }), owner: victim.id }
    await hostile.tell(members[0]!.id, { later: [forged] }).catch(() => undefined)
    await expectBlamed(members[0]!, 'did not sign this head')
    await expectNothingHappened()
  })

  test('entries that the owner did not sign are refused, and the event names the sender', async () => {
    const recorded = await recordVictim()
    await register(victim, 'later')
    await allSee(members, 'later', [victim])
    const now = await recordVictim()
    const [first, ...rest] = now.frame.writes
    const newcomer = await start({ name: 'unaware', stack: 'default', ownTransport: true })
    const liar = await HostileMember.join([newcomer.address])
    // Old entries, then entries with one change, then entries with some missing.
    for (const writes of [
      recorded.frame.writes,
      [...rest.slice(0, -1), { ...rest.at(-1)!, ...{ meta: { version: '6.6.6' } } }],
      [first!],
    ]) {
      const forged = { ...now, frame: { ...now.frame, writes } }
      const since = newcomer.child.events.length
      await liar.tell(newcomer.id, { heads: [offerOf(forged)], frames: [forged] }).catch(() => undefined)
      const isBlamed = (): boolean =>
        newcomer.child.events
          .slice(since)
          .some(({ node, text }) => node === liar.id && text?.includes('did not sign these entries'))
      await until(() => Promise.resolve(isBlamed()), { what: 'the lie is found' })
      expect(await newcomer.child.ask('providersOf', 'shared')).toEqual([])
    }
    await liar.stop()
  })

  test('parts of two frames cannot be mixed', async () => {
    const recorded = await recordVictim()
    const { frame, head } = recorded
    const own = snapshotOf(hostile, [put(1, '$service', 'shared', { version: '6.6.6' })], {
      version: frame.to,
    })
    const part = {
      kind: 'chunk' as const,
      owner: victim.id,
      incarnation: frame.incarnation,
      from: 0,
      to: frame.to,
    }
    const later = change(recorded, { beat: head.beat })
    await hostile
      .tell(members[1]!.id, {
        heads: [offerOf(later)],
        chunks: [
          encodeSyncMessage({ ...part, writes: own.frame.writes, head: undefined }),
          encodeSyncMessage({ ...part, writes: frame.writes.slice(1), head }),
        ],
      })
      .catch(() => undefined)
    await expectNothingHappened()
  })
})

describe('old signed data cannot be used against its owner', () => {
  test('old heads and entries change nothing, not even after a restart with the same identity', async () => {
    const identityFile = pathTo('identity')
    const setup = {
      name: 'kept',
      stack: 'default',
      ownTransport: true,
      identityFile,
      join: [members[0]!.address],
    } as const
    victim = await start(setup)
    const old = await register(victim, 'old')
    await allSee(members, 'old', [victim])
    const before = await recordVictim()
    await victim.child.ask('unregister', old)
    await register(victim, 'new')
    await allSee(members, 'new', [victim])

    const replay = async (): Promise<void> => {
      for (const { id } of [...members, victim]) {
        const lies = { heads: [offerOf(before)], frames: [before], later: [before] }
        await hostile.tell(id, lies).catch(() => undefined)
      }
      await wait(SPREAD_MS)
      await allSee(members, 'old', [])
      await allSee(members, 'new', [victim])
    }
    await replay()
    await victim.child.ask('close')
    victim = await start(setup)
    await register(victim, 'new')
    await allSee(members, 'new', [victim])
    await replay()
    expect(await victim.child.ask('closed')).toBe(false)
  })

  test('a state that its owner signed for another cluster is refused', async () => {
    const owner = await inventOwner('other')
    const stolen = snapshotOf(owner, [put(1, '$service', 'elsewhere', { version: '1.0.0' })])
    await hostile.tell(members[0]!.id, { heads: [offerOf(stolen)], frames: [stolen] }).catch(() => undefined)
    await expectBlamed(members[0]!, 'did not sign this head')
    await allSee(members, 'elsewhere', [])
  })
})

describe('a member cannot displace another member', () => {
  test('by announcing the addresses of the other', async () => {
    for (let time = 0; time < 3; time++) await hostile.introduce('innocent', [victim.address])
    await expectNothingHappened()
  })

  test('by using its name', async () => {
    await hostile.introduce(victim.name)
    const invented = await inventOwner()
    const named = snapshotOf(invented, [
      put(1, '$node', victim.name, { addresses: [victim.address], library: '0', revision: 2 }),
    ])
    for (const { id } of members) await hostile.tell(id, { heads: [offerOf(named)], frames: [named] })
    await expectNothingHappened()
  })

  test('by hiding it: a new node with a hostile seed finds it through another seed', async () => {
    const newcomer = await start({
      name: 'newcomer',
      stack: 'default',
      ownTransport: true,
      join: [hostile.transport.addresses()[0]!, members[1]!.address],
    })
    await allSee([newcomer], 'shared', members)
  })
})
