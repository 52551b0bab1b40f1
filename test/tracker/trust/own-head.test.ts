import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Json } from '../../../src/core/json.ts'
import { Replica } from '../../../src/core/replica.ts'
import { Writer, type Draft } from '../../../src/core/writer.ts'
import { OwnHead } from '../../../src/tracker/trust/own-head.ts'
import { VerifiedReplica } from '../../../src/tracker/trust/verified-replica.ts'
import { headText } from '../../../src/wire/signed-head.ts'
import { hashWrites } from '../../../src/wire/writes.ts'
import { effort } from '../../support/effort.ts'
import { StubTransport } from '../stub-transport.ts'

const FACTS = { beat: 1, promiseMs: 200, left: false }

function create(logLimit = 4_096) {
  const transport = new StubTransport('a')
  const replica = new Replica<Json>(logLimit)
  const writer = new Writer(replica, 'a', 1)
  return { transport, replica, writer, ownHead: new OwnHead(transport, replica, writer) }
}

const draft = (meta: Json, ref?: number): Draft<Json> => ({ kind: 'put', ref, topic: 't', key: 'k', meta })

test('each write is hashed once, when the next head is signed', () => {
  const { writer, ownHead } = create()
  let hashed = 0
  /** Only hashing calls JSON.stringify here, which calls `toJSON`. So `hashed` counts the hashes. */
  const counted = (): Json => ({ toJSON: () => ++hashed }) as unknown as Json
  for (let round = 1; round <= 5; round++) {
    writer.write([draft(counted()), draft(counted())])
    expect(hashed).toBe(2 * (round - 1))
    for (const beat of [round, round + 1]) ownHead.sign({ ...FACTS, beat })
    expect(hashed).toBe(2 * round)
  }
})

test('a head is signed again only if it says something new', () => {
  const { writer, ownHead, transport } = create()
  writer.write([draft(1)])
  const first = ownHead.sign(FACTS)
  expect(ownHead.sign(FACTS)).toBe(first)
  for (const facts of [{ beat: 2 }, { promiseMs: 300 }, { left: true }]) {
    ownHead.sign(FACTS)
    const { signature, ...head } = ownHead.sign({ ...FACTS, ...facts })
    expect(head).toMatchObject({ ...FACTS, ...facts, version: 1, digest: first.digest })
    expect(transport.verify('a', headText(head), signature)).toBe(true)
    expect(signature).not.toBe(first.signature)
  }
})

test('every receiver gets the digest that the owner signed, after any writes and new incarnations', async () => {
  const step = fc.record({
    action: fc.constantFrom('create', 'create', 'update', 'remove', 'sign', 'sign', 'reincarnate'),
    at: fc.nat(),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), fc.constantFrom(1, 4_096), (steps, logLimit) => {
      const { replica, writer, ownHead } = create(logLimit)
      const copy = new Replica<Json>()
      const receiver = new VerifiedReplica(copy)
      const refs: number[] = []
      for (const [beat, { action, at }] of [...steps, { action: 'sign', at: 0 }].entries()) {
        const index = at % Math.max(1, refs.length)
        const ref = refs[index]
        if (action === 'create') refs.push(...writer.write([draft(at)]).refs)
        else if (action === 'reincarnate') writer.reincarnate(writer.incarnation + 1)
        else if (action === 'update' && ref !== undefined) writer.write([draft(at, ref)])
        else if (action === 'remove' && ref !== undefined) {
          writer.write([{ kind: 'remove', ref }])
          refs.splice(index, 1)
        } else if (action === 'sign') {
          const head = ownHead.sign({ ...FACTS, beat })
          const frame = replica.state('a')!.frameSince(copy.head('a') ?? { incarnation: 0, version: 0 })
          const received = receiver.check('a', { ...frame, ...hashWrites(frame.writes) }, head, 'relay')
          if (received.kind === 'verified') receiver.apply('a', received)
          expect(received.kind).not.toBe('mismatch')
          expect(copy.head('a')).toEqual(replica.head('a'))
          expect(receiver.headOf('a')?.digest).toBe(head.digest)
          expect(receiver.isDiverged('a')).toBe(false)
        }
      }
    }),
    { numRuns: effort(1_000, 200) },
  )
})
