import type { Lever, Registry } from '../../../src/index.ts'

/** What the model knows of an instance. */
export interface Plain {
  readonly id: string
  readonly node: string
  readonly version: string
  readonly state: string
}

/**
 * What a registry must show, computed from its tracker, its levers and its rule in the plainest way. It shares no code
 * with the registry.
 */
export class PlainModel {
  /** The version that the option `authorize` refuses. */
  refused: string | undefined
  /** False after a listener has frozen the registry: that may be in the middle of the changes of a freeze. */
  isKnown = true
  readonly #registry: Registry
  readonly #written = new Map<string, Plain>()
  #shown: Plain[] = []
  #checkedRefused: string | undefined

  constructor(registry: Registry) {
    this.#registry = registry
    // Before the registry, whose listeners may freeze it.
    registry.tracker.prependListener('diff', ({ joins, leaves, updates }) => {
      const idOf = ({ node, incarnation, ref }: (typeof joins)[number]) => `${node}/${incarnation}/${ref}`
      for (const entry of leaves) this.#written.delete(idOf(entry))
      for (const entry of [...updates.map((update) => update.entry), ...joins]) {
        if (entry.topic !== '$service') continue
        const { version, state = 'ready' } = entry.meta as { version: string; state?: string }
        this.#written.set(idOf(entry), { id: idOf(entry), node: entry.node, version, state })
      }
      this.#follow()
    })
    // A new rule and a freeze came at the same moment. The model does not know which was first.
    registry.prependListener('degraded', ({ reason }) => {
      if (reason === 'frozen' && this.refused !== this.#checkedRefused) this.isKnown = false
    })
    registry.prependListener('restored', ({ reason }) => {
      if (reason === 'frozen') this.isKnown = true
      this.#follow()
    })
  }

  /** All instances. Under a lever `limit-removal`, some of the unready ones are shown as ready. */
  instances(): Plain[] {
    this.#follow()
    this.#checkedRefused = this.refused
    const levers = this.#registry.levers.list()
    const added = levers.flatMap((lever) => {
      const node = `lever:${lever.id}`
      return lever.kind === 'add-instance'
        ? [{ id: `${node}/1/1`, node, version: lever.version, state: 'ready' }]
        : []
    })
    return [...this.#shown, ...added].map((plain) =>
      plain.state !== 'draining' && levers.some((lever) => putsOut(lever, plain))
        ? { ...plain, state: 'unready' }
        : plain,
    )
  }

  #follow(): void {
    if (this.#registry.frozen) return
    const { id } = this.#registry.tracker
    this.#shown = [...this.#written.values()].filter(
      ({ node, version }) => node === id || version !== this.refused,
    )
  }
}

const putsOut = (lever: Lever, { node, version }: Plain): boolean =>
  lever.kind === 'out-of-service' && (lever.node ?? node) === node && (lever.version ?? version) === version
