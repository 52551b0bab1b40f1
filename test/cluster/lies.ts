import type { NodeId, SignedHead, Write } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'
import { simAddress, type SeededRandom } from '../../src/testing/index.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { headText } from '../../src/wire/signed-head.ts'
import type { SignedFrame } from '../../src/wire/split.ts'
import { put, snapshotOf, type Owner } from '../hostile/signed-frames.ts'
import { TOPICS } from './world.ts'

/** Frames that are remembered of each owner. Old ones are the most useful for a lie. */
const MAX_REMEMBERED = 20
const MAX = Number.MAX_SAFE_INTEGER

/** The keys of invented owners. */
const keys = new MemoryNetwork()
const INVENTED = ['nobody-1', 'nobody-2', 'nobody-3'].map((id): Owner => ({
  id,
  sign: (text) => keys.signatureOf(id, text),
}))

/**
 * Makes up heads and frames at random. It remembers what others have signed, and repeats or changes it. It can sign only
 * for one node and for owners that do not exist.
 */
export class Lies {
  readonly #random: SeededRandom
  readonly #self: Owner
  readonly #victims: readonly string[]
  readonly #heard = new Map<NodeId, SignedFrame[]>()

  /** @param victims - names of the honest nodes */
  constructor(random: SeededRandom, self: Owner, victims: readonly string[]) {
    this.#random = random
    this.#self = self
    this.#victims = victims
  }

  /** An owner that the liar has heard of. */
  victim(): NodeId {
    return this.#random.pick([this.#self.id, ...this.#heard.keys()])
  }

  /** An owner has signed this. */
  remember(frame: SignedFrame): void {
    const frames = this.#heard.get(frame.owner) ?? []
    this.#heard.set(frame.owner, frames)
    frames.push(frame)
    if (frames.length > MAX_REMEMBERED) frames.splice(Math.floor(this.#random.next() * frames.length), 1)
  }

  /** One frame of each owner, new or old. All signatures are valid. */
  signed(): SignedFrame[] {
    const isNew = this.#random.chance(0.5)
    const known = [...this.#heard.values()].map((frames) =>
      isNew ? (frames.at(-1) as SignedFrame) : this.#random.pick(frames),
    )
    return [...known, this.invented()]
  }

  /** A frame with a head that its owner never signed. */
  forged(): SignedFrame {
    const frame = this.#random.pick(this.signed())
    const head = { ...frame.head, ...this.#facts(frame.head) }
    const signature = this.#random.chance(0.5) ? head.signature : this.#self.sign(headText(head))
    return { ...frame, head: { ...head, signature } }
  }

  /** The frame with other entries, or with an older or newer head of its owner. */
  altered(frame: SignedFrame): SignedFrame {
    const { head } = this.#random.pick([frame, ...(this.#heard.get(frame.owner) ?? [])])
    const from = this.#random.chance(0.8) ? frame.frame.from : Math.max(0, head.version - 1)
    const writes = this.#random.chance(0.8) ? this.#alter(frame.frame.writes, head) : frame.frame.writes
    return { ...frame, head, frame: { incarnation: head.incarnation, from, to: head.version, writes } }
  }

  /** A state of the liar itself, or of an owner that does not exist. It contradicts earlier ones. */
  invented(owner = this.#random.pick([this.#self, ...INVENTED])): SignedFrame {
    const random = this.#random
    const version = Math.floor(random.between(2, 40))
    const name = random.pick([owner.id, ...this.#victims])
    const addresses = [simAddress(random.pick([owner.id, ...this.#victims]))]
    const writes = [
      put(version - 1, '$node', name, { addresses, library: '0', revision: 2 }),
      put(version, random.pick(TOPICS), 'key', { lie: random.next() }),
    ]
    return snapshotOf(owner, writes, {
      incarnation: random.pick([1, 1, 1, 1, 2, 3, MAX]),
      beat: Math.floor(random.between(1, 1_000)),
      promiseMs: random.pick([0, 1_500, 86_400_000]),
      left: random.chance(0.1),
    })
  }

  #facts({ incarnation, version, beat }: SignedHead): Partial<SignedHead> {
    return this.#random.pick<Partial<SignedHead>>([
      { incarnation: incarnation + 1 },
      { incarnation: MAX },
      { version: version + 1 },
      { version: MAX },
      { beat: beat + 1 },
      { beat: MAX },
      { left: true, beat: beat + 1 },
      { promiseMs: 86_400_000 },
      { digest: '0'.repeat(64) },
    ])
  }

  #alter(writes: readonly Write<Json>[], { version }: SignedHead): readonly Write<Json>[] {
    const at = Math.floor(this.#random.next() * writes.length)
    const others = writes.filter((_, index) => index !== at)
    return this.#random.pick([
      [],
      others,
      [...writes].reverse(),
      [...others, put(Math.max(1, version), TOPICS[0]!, 'key', 'added')],
      writes.map((write, index) =>
        index === at && write.kind === 'put' ? { ...write, meta: 'changed' } : write,
      ),
    ])
  }
}
