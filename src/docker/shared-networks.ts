import type { Container, Engine } from './engine.ts'

const MODE_PREFIX = 'container:'

/** The id or the name of the container whose network this one uses. */
export const networkOwnerOf = ({ HostConfig }: Container): string | undefined =>
  HostConfig?.NetworkMode?.startsWith(MODE_PREFIX) === true
    ? HostConfig.NetworkMode.slice(MODE_PREFIX.length)
    : undefined

/** Finds the addresses of containers that use the network of another one, their owner. Docker describes none for them. */
export class SharedNetworks {
  readonly #engine: Engine
  /** For each such container: its owner, the owner of that, and so on. */
  readonly #owners = new Map<string, Set<string>>()

  constructor(engine: Engine) {
    this.#engine = engine
  }

  /** The container with the network settings of its owner. It has none if it has lost that network. Rejects as `inspect`. */
  async complete(container: Container, signal: AbortSignal): Promise<Container> {
    let name = networkOwnerOf(container)
    if (name === undefined) return container
    const owners = new Set<string>()
    this.#owners.set(container.Id, owners)
    let user = container
    while (name !== undefined && !owners.has(name)) {
      // Before the request, so that an event meanwhile counts.
      owners.add(name)
      const owner = await this.#engine.inspect(name, signal)
      if (owner === undefined) return container
      owners.add(owner.Id)
      // Podman would go on to describe the addresses of the owner.
      if (!hasNetworkFor(owner, user)) return { ...container, NetworkSettings: {} }
      user = owner
      name = networkOwnerOf(owner)
    }
    return { ...container, HostConfig: user.HostConfig ?? {}, NetworkSettings: user.NetworkSettings ?? {} }
  }

  /** The containers whose address depends on this one. */
  usersOf(id: string): string[] {
    return [...this.#owners].filter(([, owners]) => owners.has(id)).map(([user]) => user)
  }

  forget(id: string): void {
    this.#owners.delete(id)
  }
}

/** An owner that starts again gets a new network. Its users stay in the old one, which nobody can reach. */
function hasNetworkFor(owner: Container, user: Container): boolean {
  const isNewer = Date.parse(owner.State?.StartedAt ?? '') > Date.parse(user.State?.StartedAt ?? '')
  return !isNewer && ['running', 'paused'].includes(owner.State?.Status ?? '')
}
