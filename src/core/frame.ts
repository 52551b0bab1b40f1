/** Id of a node: its libp2p PeerId as a string. The transport authenticates it. */
export type NodeId = string

/** The last write of an owner that a node knows. Heads of one owner are ordered: see `compareHeads`. */
export interface Head {
  /** One life of a node id. It rises with every restart under the same id. Safe integer, from 1. */
  readonly incarnation: number
  /** Number of the owner's last write. Writes are numbered from 1 without holes. 0: nothing written yet. */
  readonly version: number
}

/** Adds an entry, or updates its meta. An update is one write with the same `ref` (J6). */
export interface Put<V> {
  readonly kind: 'put'
  readonly version: number
  /** Identifies the entry: the version of its first write. Unique within the incarnation. */
  readonly ref: number
  readonly topic: string
  readonly key: string
  readonly meta: V
}

/** Removes an entry. */
export interface Remove {
  readonly kind: 'remove'
  readonly version: number
  readonly ref: number
  /** Why the owner removed it, in a word or two. */
  readonly reason?: string | undefined
}

/** Longest reason of a removal, bytes of UTF-8: a word or two, not a message. */
export const MAX_REASON_BYTES = 64

export type Write<V> = Put<V> | Remove

/**
 * The writes of one owner in the range `(from, to]`, in order of version.
 *
 * - heartbeat (`from === to`): no writes
 * - snapshot (`from === 0`): one put for every live entry, no removals
 * - delta (otherwise): the last write to each ref in the range, removals included. It is therefore correct for a
 *   replica at any version within the range.
 */
export interface Frame<V> {
  readonly incarnation: number
  readonly from: number
  readonly to: number
  readonly writes: readonly Write<V>[]
}

/**
 * What an owner says about its own state, signed with the key of its node id. Other nodes pass it on unchanged, so none
 * of them can speak for the owner.
 */
export interface SignedHead extends Head {
  /** Number of the owner's last beat within the incarnation. 0 before the first one. */
  readonly beat: number
  /** The owner's next beat comes within this time, whole ms. */
  readonly promiseMs: number
  /** The owner has closed: this is the last head of the incarnation. */
  readonly left: boolean
  /** SHA-256 of the live entries at this version, as hex. */
  readonly digest: string
  /** Ed25519, as base64. */
  readonly signature: string
}

/** A frame as its owner publishes it by gossip. It ends at the head. */
export interface Beat<V> extends Frame<V> {
  readonly head: SignedHead
}

/** An entry as a replica holds it. Immutable. At its owner it is tied to one monitor. */
export interface Entry<V> {
  readonly node: NodeId
  readonly incarnation: number
  readonly ref: number
  readonly version: number
  readonly topic: string
  readonly key: string
  readonly meta: V
}

/** Orders heads of one owner: by incarnation, then by version. */
export const compareHeads = (a: Head, b: Head): number =>
  a.incarnation === b.incarnation ? a.version - b.version : a.incarnation - b.incarnation
