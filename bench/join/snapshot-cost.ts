import { performance } from 'node:perf_hooks'
import { setImmediate } from 'node:timers/promises'
import type { Entry } from '../../src/core/frame.ts'
import { usageOf } from '../../src/tracker/trust/usage.ts'
import type { Json } from '../../src/core/json.ts'
import { SERVICE_TOPIC } from '../../src/registry/definition/instance.ts'
import { CHUNK_BYTES } from '../../src/tracker/sync/sync-session.ts'
import { Observer } from '../../test/tracker/observer.ts'
import { ChunkAssembler, type AssembledFrame } from '../../src/wire/chunk-assembler.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { encodeChunks } from '../../src/wire/split.ts'
import { decodeSyncMessage } from '../../src/wire/sync-message.ts'
import { emptyIndex, join, expectEqual, signed, snapshot } from '../services.ts'

interface Cost {
  readonly totalMs: number
  readonly longestMs: number
  readonly messages: number
}

/**
 * Measures all work of a new node that receives snapshots: decode, hash, apply, show and index. As in a real sync,
 * each message has its own turn of the event loop, and each complete frame has two.
 */
export async function snapshotCost(owners: number, entries: number): Promise<Cost> {
  const sent = Array.from({ length: owners }, (_, index) => {
    const owner = `owner-${index}`
    return [...encodeChunks(signed(owner, snapshot(owner, entries)), CHUNK_BYTES)]
  }).flat()
  const { replica, holdings } = new Observer('observer', { maxReplicaBytes: 2 ** 32 }).known
  const index = emptyIndex()
  const assembler = new ChunkAssembler(WIRE_LIMITS)
  let totalMs = 0
  let longestMs = 0
  const turn = async (run: () => void): Promise<void> => {
    const start = performance.now()
    run()
    const ms = performance.now() - start
    totalMs += ms
    longestMs = Math.max(longestMs, ms)
    await setImmediate()
  }
  for (const bytes of sent) {
    let assembled: AssembledFrame | undefined
    await turn(() => {
      const message = decodeSyncMessage(bytes, WIRE_LIMITS)
      if (message.kind !== 'chunk') throw new Error('not a chunk')
      usageOf(message.writes)
      assembled = assembler.add(message, bytes.length)
    })
    if (assembled === undefined) continue
    const { owner, frame, head } = assembled
    await turn(() => {
      holdings.receive(owner, frame, head, 'relay')
    })
    await turn(() => {
      const joins: Entry<Json>[] = replica.show(owner)
      join(index, owner, joins)
    })
  }
  expectEqual('entries', replica.list(SERVICE_TOPIC).length, owners * entries)
  expectEqual('services', [...index.records()].length, owners * entries)
  return { totalMs, longestMs, messages: sent.length }
}
