import type { Instance } from '../../registry/api/types.ts'

/**
 * The instances of the node, kept current by one snapshot and the events of the stream.
 *
 * The stream is open before the snapshot is requested, so no change falls between the two. Each event has the whole
 * instance. An event that the snapshot already contains does no harm: all later ones follow it.
 */
export class Replica {
  #instances: Map<string, Instance> | undefined
  /** Changes since the request of the snapshot, by id. Undefined: no snapshot is on its way. */
  #missed: Map<string, Instance | undefined> | undefined
  #list: readonly Instance[] | undefined

  /** The same array until the next change. Undefined until the first snapshot has arrived. */
  get instances(): readonly Instance[] | undefined {
    return (this.#list ??= this.#instances && [...this.#instances.values()])
  }

  /** Replaces everything by a snapshot. Only one call may run at a time. Rejects as `read`, and keeps the old data then. */
  async load(read: () => Promise<readonly Instance[]>): Promise<void> {
    const missed = (this.#missed = new Map<string, Instance | undefined>())
    try {
      this.#instances = new Map((await read()).map((instance) => [instance.id, instance]))
      this.#list = undefined
    } finally {
      this.#missed = undefined
    }
    for (const [id, instance] of missed) this.set(id, instance)
  }

  /** Applies an event. Undefined: the instance is gone. */
  set(id: string, instance: Instance | undefined): void {
    this.#missed?.set(id, instance)
    this.#list = undefined
    if (instance === undefined) this.#instances?.delete(id)
    else this.#instances?.set(id, instance)
  }
}
