import { dropOldest } from '../../core/drop-oldest.ts'
import type { NodeId, SignedHead } from '../../core/frame.ts'
import { compareHeads } from '../../core/frame.ts'
import { headText, type OwnedHead } from '../../wire/signed-head.ts'
import { RollcallError } from '../../base/errors.ts'
import type { Transport } from '../ports.ts'

/**
 * The newest head that each owner has signed, as far as this node knows. It proves to others that an owner left, or that
 * a later incarnation of it exists.
 *
 * An owner publishes its own beats, and gossip has checked who the author is. So the signature of their heads is checked
 * only when another node needs it as a proof.
 */
export class SignedHeads {
  readonly #transport: Transport
  readonly #limit: number
  readonly #hasMet: (node: NodeId) => boolean
  /** The owner that was heard last is at the end. */
  readonly #heads = new Map<NodeId, SignedHead>()
  /** Heads with a valid signature. */
  readonly #checked = new WeakSet<SignedHead>()

  /** @param limit - largest number of owners. Above it, the one that was not heard for longest is dropped, but owners never met go first */
  constructor(transport: Transport, limit: number, hasMet: (node: NodeId) => boolean) {
    this.#transport = transport
    this.#limit = limit
    this.#hasMet = hasMet
  }

  /** The newest head. Its signature may be wrong if the owner published it itself. */
  get(owner: NodeId): SignedHead | undefined {
    return this.#heads.get(owner)
  }

  /** The newest head, if the owner did sign it. */
  proof(owner: NodeId): SignedHead | undefined {
    const head = this.#heads.get(owner)
    if (head === undefined || this.isSigned({ owner, head })) return head
    this.#heads.delete(owner)
    return undefined
  }

  /** Whether the signature of the head was checked and is valid. */
  isChecked(head: SignedHead): boolean {
    return this.#checked.has(head)
  }

  /** Whether the owner signed the head. Takes about 80 µs the first time. */
  isSigned({ owner, head }: OwnedHead): boolean {
    if (this.#checked.has(head)) return true
    if (!this.#transport.verify(owner, headText(head), head.signature)) return false
    this.#checked.add(head)
    return true
  }

  /** Throws `ROLLCALL_FRAME_INVALID` if the owner did not sign the head. */
  check(owned: OwnedHead): void {
    if (!this.isSigned(owned))
      throw new RollcallError('ROLLCALL_FRAME_INVALID', `${owned.owner} did not sign this head`)
  }

  /** Checks a head that another node told, and remembers it if it is the newest. */
  add(owned: OwnedHead): void {
    const { owner, head } = owned
    const known = this.#heads.get(owner)
    if (known !== undefined && isSame(head, known)) this.check({ owner, head: known })
    else {
      this.check(owned)
      this.addPublished(owned)
    }
  }

  /** Remembers a head that the owner itself published, if it is the newest. */
  addPublished({ owner, head }: OwnedHead): void {
    const known = this.#heads.get(owner)
    if (known !== undefined && !isNewer(head, known)) return
    this.#heads.delete(owner)
    this.#heads.set(owner, head)
    if (this.#heads.size > this.#limit) dropOldest(this.#heads, this.#hasMet)
  }
}

/** Whether `head` says more than `known`. A goodbye (`left`) is newer than any other head of its incarnation. */
function isNewer(head: SignedHead, known: SignedHead): boolean {
  const difference = compareHeads(head, known)
  if (head.incarnation === known.incarnation && head.left !== known.left) return head.left
  return difference === 0 ? head.beat > known.beat : difference > 0
}

const isSame = (a: SignedHead, b: SignedHead): boolean =>
  a.signature === b.signature && headText(a) === headText(b)
