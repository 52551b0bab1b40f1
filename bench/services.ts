import type { Entry, Frame, NodeId } from '../src/core/frame.ts'
import type { Json } from '../src/core/json.ts'
import { SERVICE_TOPIC } from '../src/registry/definition/instance.ts'
import { ServiceIndex } from '../src/registry/state/service-index.ts'
import { backgroundClock } from '../src/base/time/system.ts'
import { Leaves } from '../src/tracker/trust/leaves.ts'
import type { SignedFrame } from '../src/wire/split.ts'
import { hashWrites } from '../src/wire/writes.ts'
import { validate } from '../src/registry/stages/validate.ts'

/** A realistic value. Large numbers need more memory than small ones. */
const INCARNATION = 1_777_346_150_400_397

/** The meta of a registered service: about 150 bytes of JSON. */
export const meta = (version: number): Json => ({
  version: `2.${version % 10}.0`,
  address: `10.0.${version % 250}.7:4000`,
  functions: { 'get/1': { timeoutMs: 500, retry: { limit: 1, afterMs: 10 } } },
  since: 1_700_000_000_000 + version,
})

export const emptyIndex = (): ServiceIndex => new ServiceIndex(backgroundClock)

/** Puts the entries of one node into the index, as a diff does. */
export function join(index: ServiceIndex, node: NodeId, joins: readonly Entry<Json>[]): void {
  const changes = validate({ node, joins, leaves: [], updates: [], reason: undefined })
  index.name(node, `name of ${node}`)
  index.apply(new Map([[node, changes]]), { by: 'owner', reason: undefined })
}

/** Creates the snapshot of an owner with `entries` services. By default, no other owner uses the same names. */
export function snapshot(
  owner: NodeId,
  entries: number,
  nameOf = (index: number) => `${owner}-service-${index}`,
): Frame<Json> {
  const writes = Array.from({ length: entries }, (_, index) => {
    const version = index + 1
    const key = nameOf(index)
    return { kind: 'put' as const, version, ref: version, topic: SERVICE_TOPIC, key, meta: meta(version) }
  })
  return { incarnation: INCARNATION, from: 0, to: entries, writes }
}

/** The frame with the head that its owner signs. The signature itself is not valid. */
export function signed(owner: NodeId, frame: Frame<Json>): SignedFrame {
  const { incarnation, to: version } = frame
  const digest = Leaves.of(hashWrites(frame.writes)).digest
  const signature = Buffer.alloc(64).toString('base64')
  return {
    owner,
    frame,
    head: { incarnation, version, beat: 1, promiseMs: 15_000, left: false, digest, signature },
  }
}

export function expectEqual(what: string, found: unknown, expected: unknown): void {
  if (found !== expected) throw new Error(`${what}: found ${String(found)}, expected ${String(expected)}`)
}

/** Runs a full garbage collection, twice because of weak references. Needs `--expose-gc`. */
export function collectGarbage(): void {
  const { gc } = globalThis
  if (gc === undefined) throw new Error('start Node with --expose-gc, or use npm run bench')
  gc()
  gc()
}
