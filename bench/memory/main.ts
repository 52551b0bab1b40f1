import { markdownTable } from '../markdown.ts'
import { publish } from '../record/publish.ts'
import { SERVICE_TOPIC } from '../../src/registry/definition/instance.ts'
import { CHUNK_BYTES } from '../../src/tracker/sync/sync-session.ts'
import { Observer } from '../../test/tracker/observer.ts'
import { ChunkAssembler } from '../../src/wire/chunk-assembler.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { encodeChunks } from '../../src/wire/split.ts'
import { decodeSyncMessage } from '../../src/wire/sync-message.ts'
import { collectGarbage, emptyIndex, join, expectEqual, meta, signed, snapshot } from '../services.ts'

// Measures the heap that a replicated service uses, without its meta. The replica is filled from encoded snapshots,
// as in a real sync.

const OWNERS = 20
const ENTRIES = 5_000

function heapUsed(): number {
  collectGarbage()
  return process.memoryUsage().heapUsed
}

type NameOf = (owner: string, index: number) => string

/** Encodes and decodes the snapshots of all owners. */
function decodeAll(nameOf: NameOf) {
  return Array.from({ length: OWNERS }, (_, number) => {
    const owner = `owner-${number}`
    const assembler = new ChunkAssembler(WIRE_LIMITS)
    let assembled: ReturnType<ChunkAssembler['add']>
    const frame = snapshot(owner, ENTRIES, (index) => nameOf(owner, index))
    for (const bytes of encodeChunks(signed(owner, frame), CHUNK_BYTES)) {
      const message = decodeSyncMessage(bytes, WIRE_LIMITS)
      if (message.kind === 'chunk') assembled = assembler.add(message, bytes.length)
    }
    if (assembled === undefined) throw new Error('no frame')
    return assembled
  })
}

/** Returns the result of `build` and the heap that it uses. */
function heapOf<T>(build: () => T): { readonly bytes: number; readonly built: T } {
  const before = heapUsed()
  const built = build()
  return { bytes: heapUsed() - before, built }
}

function replicate(nameOf: NameOf) {
  const index = emptyIndex()
  const { replica, holdings } = new Observer('observer', { maxReplicaBytes: 2 ** 32 }).known
  for (const { owner, frame, head } of decodeAll(nameOf)) {
    holdings.receive(owner, frame, head, 'relay')
    join(index, owner, replica.show(owner))
  }
  return { replica, holdings, index }
}

function measure(what: string, names: number, nameOf: NameOf): string[] {
  const metas = heapOf(() =>
    decodeAll(nameOf).flatMap(({ frame }) =>
      frame.writes.map((write) => (write.kind === 'put' ? write.meta : null)),
    ),
  )
  expectEqual('metas', metas.built.length, OWNERS * ENTRIES)
  const replicated = heapOf(() => replicate(nameOf))
  expectEqual('entries', replicated.built.replica.list(SERVICE_TOPIC).length, OWNERS * ENTRIES)
  expectEqual('names', [...replicated.built.index.records()].length, names)
  const perEntry = (bytes: number): string => `${(bytes / OWNERS / ENTRIES).toFixed(0)} bytes`
  return [what, perEntry(replicated.bytes - metas.bytes), perEntry(metas.bytes)]
}

const total = (OWNERS * ENTRIES).toLocaleString('en')
const heads = [
  `${total} instances on ${OWNERS} nodes`,
  'heap of an instance',
  `its description, ${JSON.stringify(meta(1)).length} bytes of JSON`,
]
const rows = [
  measure(`${OWNERS} instances per name`, ENTRIES, (_, index) => `service-${index}`),
  measure('one instance per name', OWNERS * ENTRIES, (owner, index) => `${owner}-service-${index}`),
]
publish('memory', markdownTable(heads, rows))
