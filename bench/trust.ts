import type { NodeId, SignedHead } from '../src/core/frame.ts'
import type { Json } from '../src/core/json.ts'
import { Replica } from '../src/core/replica.ts'
import { Writer } from '../src/core/writer.ts'
import { SERVICE_TOPIC } from '../src/registry/definition/instance.ts'
import type { Transport } from '../src/tracker/ports.ts'
import { OwnHead } from '../src/tracker/trust/own-head.ts'
import { SignedHeads } from '../src/tracker/trust/signed-heads.ts'
import { Observer } from '../test/tracker/observer.ts'
import { libp2pTransport } from '../src/transports/libp2p/index.ts'
import { decodeGossip, encodeBeat } from '../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../src/wire/limits.ts'
import { headText } from '../src/wire/signed-head.ts'
import { hashWrites } from '../src/wire/writes.ts'
import { joining } from './cluster/joining.ts'
import { printTable, type Row } from './cluster/report.ts'
import { storm } from './cluster/storm.ts'
import { visibility } from './cluster/visibility.ts'
import { UNSIGNED } from './cluster/without-signatures.ts'
import { snapshotCost } from './join/snapshot-cost.ts'
import { collectGarbage, expectEqual, fastest, INCARNATION, meta, snapshot } from './services.ts'

// Measures what it costs that owners sign their entries, with real keys: at the owner and at a receiver.

const ROUNDS = 7
const CALLS = 300
/** Entries of all owners together at the receiver. */
const ENTRIES = 1_000_000
/** Most that a delta with one write may cost a receiver, µs, by the number of entries of its owner. */
const DELTAS = [
  { entries: 100, budgetUs: 130 },
  { entries: 10_000, budgetUs: 300 },
]

const print = (what: string, us: number): void => console.log(`${what}: ${us.toFixed(1)} µs`)

/** Returns the time of one call, µs. */
const costOf = (call: () => void): number =>
  (fastest(ROUNDS, () => {
    for (let i = 0; i < CALLS; i++) call()
  }) /
    CALLS) *
  1_000

/** A node that changes one of its entries with every beat. */
class Owner {
  readonly transport: Transport
  readonly #writer: Writer<Json>
  readonly #head: OwnHead
  #beat = 0

  constructor(transport: Transport, entries: number) {
    const replica = new Replica<Json>()
    this.transport = transport
    this.#writer = new Writer(replica, transport.id, INCARNATION)
    this.#head = new OwnHead(transport, replica, this.#writer)
    this.#writer.write(Array.from({ length: entries }, (_, index) => this.#draft(index, undefined)))
  }

  get head(): SignedHead {
    return this.#head.sign({ beat: this.#beat, promiseMs: 15_000, left: false })
  }

  takeFrame() {
    return this.#writer.takeFrame()
  }

  /** Writes once, and returns the beat that tells of it. */
  beat(): Uint8Array {
    this.#writer.write([this.#draft(this.#beat, 1)])
    this.#beat++
    const bytes = encodeBeat({ ...this.takeFrame(), head: this.head }, WIRE_LIMITS.maxFrameBytes)
    if (bytes === undefined) throw new Error('the beat is too long')
    return bytes
  }

  #draft(index: number, ref: number | undefined) {
    const key = `${this.transport.id}-service-${ref ?? index}`
    return { kind: 'put' as const, ref, topic: SERVICE_TOPIC, key, meta: meta(index) }
  }
}

function measureSignatures(transport: Transport): void {
  const { head } = new Owner(transport, 1)
  const text = headText(head)
  print(
    'sign a head',
    costOf(() => transport.sign(text)),
  )
  let isValid = true
  print(
    'verify a head',
    costOf(() => (isValid &&= transport.verify(transport.id, text, head.signature))),
  )
  expectEqual('signature', isValid, true)
  const { writes } = snapshot('owner', 1)
  print(
    'hash a write',
    costOf(() => hashWrites(writes)),
  )
}

function measureBeats(transport: Transport): void {
  for (const entries of [1_000, 10_000]) {
    const owner = new Owner(transport, entries)
    // All entries together are too long for a beat.
    owner.takeFrame()
    print(
      `a beat with 1 write, of an owner with ${entries.toLocaleString('en')} entries`,
      costOf(() => owner.beat()),
    )
  }
}

/** Measures all work for a delta: decode, hash, check the signature, compare the digest, and apply. */
async function measureDeltas(): Promise<void> {
  const { replica, holdings } = new Observer('observer', { maxReplicaBytes: 2 ** 32 }).known
  const fill = (id: NodeId, entries: number): void => {
    replica.receive(id, snapshot(id, entries))
    replica.show(id)
  }
  for (let other = 1; other < 100; other++) fill(`other-${other}`, ENTRIES / 100)
  for (const { entries, budgetUs } of DELTAS) {
    const owner = new Owner(await libp2pTransport(), entries)
    const { id } = owner.transport
    const frame = owner.takeFrame()
    holdings.receive(id, { ...frame, ...hashWrites(frame.writes) }, owner.head, 'relay')
    replica.show(id)
    const heads = new SignedHeads(owner.transport, 10, () => true)
    const beats = Array.from({ length: ROUNDS * CALLS }, () => owner.beat())
    collectGarbage()
    let next = 0
    const us = costOf(() => {
      const beat = decodeGossip(beats[next++] ?? new Uint8Array(), WIRE_LIMITS)
      if (beat.kind !== 'beat') throw new Error('not a beat')
      heads.add({ owner: id, head: beat.head })
      expectEqual('result', holdings.receive(id, beat, beat.head, 'owner').kind, 'applied')
    })
    expectEqual('head', replica.head(id)?.version, entries + beats.length)
    const what = `receive a delta with 1 write, of an owner with ${entries.toLocaleString('en')} entries`
    print(`${what} (budget ${budgetUs} µs: ${us <= budgetUs ? 'met' : 'MISSED'})`, us)
  }
  expectEqual('entries', replica.list(SERVICE_TOPIC).length, ENTRIES * 0.99 + 10_100)
}

async function measureSnapshots(owners: number, entries: number): Promise<void> {
  const costs = []
  for (let round = 0; round < ROUNDS; round++) costs.push(await snapshotCost(owners, entries))
  const totalMs = Math.min(...costs.map((cost) => cost.totalMs))
  const longestMs = Math.min(...costs.map((cost) => cost.longestMs))
  console.log(
    `receive snapshots of ${owners} owners × ${entries.toLocaleString('en')} entries: ` +
      `${totalMs.toFixed(0)} ms in total, longest turn of the event loop ${longestMs.toFixed(1)} ms`,
  )
}

/** Measures clusters of processes without signatures, and then with them. */
async function measureClusters(): Promise<void> {
  const rows: Row[] = []
  for (const signatures of ['without', 'with']) {
    process.env[UNSIGNED] = ''
    if (signatures === 'with') Reflect.deleteProperty(process.env, UNSIGNED)
    const measured = [
      ...(await visibility('eager')),
      ...(await joining({ nodes: 10, entriesPerNode: 10_000, rounds: 3, budgetMs: 2_000 })),
      ...(await storm('eager', { cpu: 0.08, p99Ms: 60 })),
    ]
    rows.push(...measured.map(({ what, figure }) => ({ what: `${signatures} signatures: ${what}`, figure })))
  }
  printTable('trust', rows)
}

const transport = await libp2pTransport()
measureSignatures(transport)
measureBeats(transport)
await measureSnapshots(10, 10_000)
await measureSnapshots(3, 33_334)
await measureDeltas()
await measureClusters()
