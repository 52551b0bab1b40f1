import type { Registry } from '../../src/index.ts'

/** What a program sees. `about` and `names` are names of processes, which are unique. */
export type Report =
  | { is: 'up' | 'down' | 'purged' | 'suspected'; about: string; reason?: string }
  | { is: 'neighbours' | 'services'; names: string[] }
  | { is: 'disagreement'; text: string }
  | { is: 'excess'; text: string }

/** The program of each process, simulated or real. It uses only the public API. */
export class Program {
  readonly #registry: Registry
  readonly #report: (report: Report) => void
  /** By the events alone. */
  readonly #shown = new Map<string, string>()
  readonly #names = new Map<string, string>()
  #registration: ReturnType<Registry['register']> | undefined

  constructor(registry: Registry, report: (report: Report) => void) {
    this.#registry = registry
    this.#report = report
    const up = ({ id, name }: { id: string; name: string }) => {
      const before = this.#names.get(id)
      // A restart takes over the row of its id.
      if (before !== undefined && before !== name) report({ is: 'purged', about: before })
      this.#names.set(id, name)
      report({ is: 'up', about: name })
    }
    for (const node of registry.nodes()) if (!node.self && node.status === 'up') up(node)
    for (const { id, name } of registry.services()) this.#shown.set(id, name)
    registry.tracker.on('node_up', ({ node }) => up(node))
    registry.tracker.on('node_down', ({ node, reason }) => report({ is: 'down', about: node.name, reason }))
    registry.tracker.on('node_suspected', ({ node, reason }) =>
      report({ is: 'suspected', about: node.name, reason }),
    )
    registry.on('service_up', ({ instance }) => this.#follow(instance, true))
    registry.on('service_down', ({ instance }) => this.#follow(instance, false))
  }

  /** Replaces the service of this process. */
  offer(name: string, bytes = 0): void {
    this.#registration?.unregister()
    this.#registration = this.#registry.register({
      name,
      version: '1.0.0',
      ...(bytes > 0 && { metadata: { text: 'x'.repeat(bytes) } }),
    })
  }

  /**
   * Reads the lists, and reports them.
   *
   * @param neighbours - the simulation has their ids at hand. To read them from the diagnostics would take a tenth of its time
   */
  look(
    neighbours: readonly string[] = this.#registry
      .diagnostics()
      .nodes.flatMap(({ id, neighbour }) => (neighbour ? id : [])),
  ): void {
    const nodes = this.#registry.nodes()
    const listed = new Set(nodes.map(({ name }) => name))
    for (const [id, about] of this.#names)
      if (!listed.has(about) && this.#names.delete(id)) this.#report({ is: 'purged', about })
    const names = this.#registry
      .services()
      .map(({ name }) => name)
      .sort()
    const told = [...this.#shown.values()].sort()
    if (names.join() !== told.join())
      this.#report({ is: 'disagreement', text: `lists ${names.join()}, but its events say ${told.join()}` })
    this.#report({ is: 'services', names })
    this.#report({
      is: 'neighbours',
      names: nodes.filter(({ id }) => neighbours.includes(id)).map(({ name }) => name),
    })
  }

  #follow({ id, name }: { id: string; name: string }, isUp: boolean): void {
    const isListed = this.#registry.services(name).some((instance) => instance.id === id)
    if (this.#shown.has(id) === isUp || isListed !== isUp)
      this.#report({ is: 'disagreement', text: `has a wrong service_${isUp ? 'up' : 'down'} of ${name}` })
    if (isUp) this.#shown.set(id, name)
    else this.#shown.delete(id)
  }
}
