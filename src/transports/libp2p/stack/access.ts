import type { NodeId } from '../../../core/frame.ts'

/** Who may connect. All members of the cluster need the same rules, and they can change while the node runs. */
export interface AccessRules {
  /** The first is used to dial. A peer may use any of them. Empty: no secret. */
  readonly secrets: readonly Uint8Array[]
  /** Accepted too, and used to dial a peer that refuses the first secret. */
  readonly fallbackSecrets?: readonly Uint8Array[]
  /** Undefined: every node. */
  readonly allow: ReadonlySet<NodeId> | undefined
}

const has = (secrets: readonly Uint8Array[], secret: Uint8Array): boolean =>
  secrets.some((each) => Buffer.compare(each, secret) === 0)

/** The current access rules of a node. */
export class Access {
  #rules: AccessRules
  #version = 0

  constructor(rules: AccessRules) {
    this.#rules = rules
  }

  /** All secrets that a peer may use. */
  get secrets(): readonly Uint8Array[] {
    const { secrets, fallbackSecrets = [] } = this.#rules
    return [...secrets, ...fallbackSecrets]
  }

  get rules(): AccessRules {
    return this.#rules
  }

  /** Rises with every change. */
  get version(): number {
    return this.#version
  }

  /** New secrets also end the fallback secrets, except during a rotation, when a peer may still have only one of those. */
  change(rules: Partial<AccessRules>): void {
    const { secrets } = rules
    const keepsFallbacks =
      secrets === undefined || (secrets.length > 1 && this.#rules.secrets.every((each) => has(secrets, each)))
    this.#rules = { ...this.#rules, ...(!keepsFallbacks && { fallbackSecrets: [] }), ...rules }
    this.#version++
  }

  /** Whether a connection may have this secret. Undefined stands for a connection without one. */
  accepts(secret: Uint8Array | undefined): boolean {
    return secret === undefined ? this.secrets.length === 0 : has(this.secrets, secret)
  }

  isAllowed(peer: NodeId): boolean {
    return this.#rules.allow?.has(peer) ?? true
  }
}
