import { randomBytes } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import type { Channel } from '../../../src/tracker/ports.ts'
import { wireLimits, resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { SyncSession, type SyncSource } from '../../../src/tracker/sync/sync-session.ts'
import { MemoryBudget } from '../../../src/tracker/trust/memory-budget.ts'
import { encodeChunks } from '../../../src/wire/split.ts'
import { encodeSyncMessage, type OutgoingSyncMessage } from '../../../src/wire/sync-message.ts'
import { RemoteNode } from '../observer.ts'
import { StubTransport } from '../stub-transport.ts'

/** Owners in one message. */
const MANY = 500
/** Owners that may be handled in one turn of the event loop. Each may need a signature check, which takes 0.1 ms. */
const MAX_PER_TURN = 50

const nodes = Array.from({ length: MANY }, (_, index) => new RemoteNode(`node-${index}`))

/** A node that offers `nodes`, and wants nothing. */
const IDLE: SyncSource = {
  checkPending: () => false,
  heads: () => nodes.map((node) => node.head(0)),
  headsArrived: () => undefined,
  compareHeads: () => ({ wants: [], later: [] }),
  receiveLater: () => undefined,
  frameFor: ({ owner }) => new RemoteNode(owner).sent(0),
  budget: new MemoryBudget(1_000),
  refuse: () => undefined,
  receiveFrame: () => undefined,
  bringUp: () => undefined,
  overflow: () => undefined,
  unknownMessage: () => undefined,
  nextTurn: () => Promise.resolve(),
}

/**
 * Runs a sync with a peer that sends these messages.
 *
 * @param send - sends a message to the peer
 */
async function sync(
  source: SyncSource,
  said: readonly Uint8Array[],
  send: Channel['send'] = () => Promise.resolve(),
): Promise<void> {
  const channel = {
    send,
    messages: (async function* () {
      for (const message of said) yield await Promise.resolve(message)
    })(),
    close: () => Promise.resolve(),
    abort: () => undefined,
  }
  const limits = wireLimits(resolveTrackerOptions({ transport: new StubTransport() }))
  await new SyncSession(channel, source, limits, MANY).run()
}

/** Runs a sync with a peer that sends these messages. Returns how many owners each turn of the event loop handled. */
async function countPerTurn(said: readonly OutgoingSyncMessage[]): Promise<number[]> {
  const turns = [0]
  const count = (owners = 1): void => void (turns[turns.length - 1]! += owners)
  const source: SyncSource = {
    ...IDLE,
    receiveLater: ({ length }) => count(length),
    frameFor: (want) => {
      count()
      return IDLE.frameFor(want)
    },
    nextTurn: () => {
      turns.push(0)
      return Promise.resolve()
    },
  }
  await sync(source, said.map(encodeSyncMessage))
  return turns
}

const NO_HEADS = { kind: 'heads', heads: [], more: false } as const

test('many proofs of ended incarnations are checked in several turns of the event loop', async () => {
  const later = nodes.map((node) => node.head(0))
  const turns = await countPerTurn([
    NO_HEADS,
    { kind: 'wants', wants: [], later, more: false },
    { kind: 'done' },
  ])
  expect(turns.reduce((sum, owners) => sum + owners)).toBe(MANY)
  expect(Math.max(...turns)).toBeLessThanOrEqual(MAX_PER_TURN)
})

test('a peer that asks for many owners without new writes is answered in several turns of the event loop', async () => {
  const wants = nodes.map(({ id, incarnation }) => ({ owner: id, incarnation, version: 0 }))
  const turns = await countPerTurn([
    NO_HEADS,
    { kind: 'wants', wants, later: [], more: false },
    { kind: 'done' },
  ])
  expect(Math.max(...turns)).toBeLessThanOrEqual(MAX_PER_TURN)
})

test('a part of the wants may have proofs of ended incarnations only', async () => {
  const later = nodes.map((node) => node.head(0))
  const part = { kind: 'wants', wants: [] } as const
  const turns = await countPerTurn([
    NO_HEADS,
    { ...part, later: later.slice(0, 300), more: true },
    { ...part, later: later.slice(300), more: false },
    { kind: 'done' },
  ])
  expect(turns.reduce((sum, owners) => sum + owners)).toBe(MANY)
  const empty = [NO_HEADS, { ...part, later: [], more: true }] as const
  await expect(countPerTurn(empty)).rejects.toMatchObject({ code: 'ROLLCALL_FRAME_INVALID' })
})

test('a sync that breaks while a frame arrives gives back all memory', async () => {
  const owner = new RemoteNode('owner')
  for (let n = 0; n < 100; n++) owner.join(`key ${n}`, `${n}`.repeat(100))
  const frame = { owner: owner.id, frame: owner.frame(0), head: owner.head(0).head }
  const [firstPart = new Uint8Array()] = encodeChunks(frame, 8_000)
  const budget = new MemoryBudget(1_000_000)
  const reserve = vi.spyOn(budget, 'reserve')
  let goOn = (): void => undefined
  const source: SyncSource = {
    ...IDLE,
    budget,
    heads: () => [],
    compareHeads: () => ({ wants: [{ owner: owner.id, incarnation: 0, version: 0 }], later: [] }),
    nextTurn: () => new Promise((resolve) => (goOn = resolve)),
  }
  const said = [
    encodeSyncMessage({ kind: 'heads', heads: [owner.head(0)], more: false }),
    encodeSyncMessage({ kind: 'wants', wants: [], later: [], more: false }),
    firstPart,
  ]
  // The connection breaks after the wants, while the first part waits for its turn.
  let sent = 0
  const send = (): Promise<void> => (++sent > 2 ? Promise.reject(new Error('reset')) : Promise.resolve())
  await expect(sync(source, said, send)).rejects.toThrow('reset')
  goOn()
  await setImmediate()
  expect(reserve.mock.calls.some(([, , bytes]) => bytes > 0)).toBe(true)
  expect(budget.used).toBe(0)
})

test.each([
  ['a small frame is applied and shown in one turn', 100_000, 'apply show'],
  ['a large frame is applied in one turn, and shown in the next', 2_000, 'turn apply turn show'],
])('%s', async (_, chunkBytes, expected) => {
  const owner = new RemoteNode('owner')
  for (let n = 0; n < 100; n++) owner.join(`key ${n}`, n)
  const steps: string[] = []
  const source: SyncSource = {
    ...IDLE,
    budget: new MemoryBudget(1_000_000),
    heads: () => [],
    compareHeads: () => ({ wants: [{ owner: owner.id, incarnation: 0, version: 0 }], later: [] }),
    receiveFrame: () => void steps.push('apply'),
    bringUp: () => void steps.push('show'),
    nextTurn: () => Promise.resolve(void steps.push('turn')),
  }
  await sync(source, [
    encodeSyncMessage({ kind: 'heads', heads: [owner.head(0)], more: false }),
    encodeSyncMessage({ kind: 'wants', wants: [], later: [], more: false }),
    ...encodeChunks(owner.sent(0), chunkBytes),
    encodeSyncMessage({ kind: 'done' }),
  ])
  expect(steps.join(' ')).toContain(expected)
})

test('a peer cannot send proofs for ever', async () => {
  const later = nodes.map((node) => node.head(0))
  const part = { kind: 'wants', wants: [], later, more: true } as const
  await expect(countPerTurn([NO_HEADS, part, part])).rejects.toMatchObject({ code: 'ROLLCALL_FRAME_LIMIT' })
})

test('the first chunks of a sync are small, and later ones grow up to a limit', async () => {
  const owner = new RemoteNode('owner')
  for (let n = 0; n < 1_000; n++) owner.join(`key ${n}`, randomBytes(1_000).toString('hex'))
  const source = { ...IDLE, heads: () => [owner.head(0)], frameFor: () => owner.sent(0) }
  const wants = [{ owner: owner.id, incarnation: 0, version: 0 }]
  const said = [NO_HEADS, { kind: 'wants', wants, later: [], more: false }, { kind: 'done' }] as const
  const kibibytes: number[] = []
  await sync(source, said.map(encodeSyncMessage), ({ length }) => {
    if (length > 1_024) kibibytes.push(length / 1_024)
    return Promise.resolve()
  })
  expect(kibibytes[0]).toBeLessThanOrEqual(64)
  expect(Math.max(...kibibytes)).toSatisfy((largest: number) => largest > 150 && largest <= 160)
})
