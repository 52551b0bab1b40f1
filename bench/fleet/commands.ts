/** The users of each server are spread over so many rooms. */
export const ROOMS = 1_000

/** What each server does when it is asked. All values are numbers, so that any language can send them. */
// A type, because an interface is not assignable to `Commands`.
export type ServerCommands = {
  /** So many users join. */
  fill: (users: number) => number
  /** So many times a second, a new user joins and a random one leaves. The last one to join has the status `last`. */
  churn: (perSecond: number, seconds: number) => Promise<number>
  /** Resolves when this server knows exactly so many users, and the `last` users of so many others since `forgetDelays`. */
  until: (users: number, writers: number) => Promise<number>
  /** A percentile of the times from a join at another server to its arrival here. */
  delayMs: (percent: number) => number
  forgetDelays: () => number
}

export interface Server {
  readonly pid: number
  ask<K extends keyof ServerCommands>(name: K, ...args: Parameters<ServerCommands[K]>): Promise<number>
}

export interface Cluster {
  /** The process of a database. Its CPU counts too. */
  readonly databasePid?: number | undefined
  /** Starts one more server. The first one is the seed of the others. */
  start(): Promise<Server>
  end(): Promise<void>
}

export interface System {
  readonly name: string
  /** Why it cannot run here. */
  readonly missing?: string | undefined
  open(): Promise<Cluster>
}

/** Starts servers with so many users each. Resolves when each knows all users. */
export async function startServers(cluster: Cluster, count: number, users: number): Promise<Server[]> {
  const seed = await cluster.start()
  const servers = [seed, ...(await Promise.all(Array.from({ length: count - 1 }, () => cluster.start())))]
  // The servers meet before they fill, so that they need not exchange whole states.
  await askAll(servers, 'fill', 1)
  await askAll(servers, 'until', count, 0)
  await askAll(servers, 'fill', users - 1)
  await askAll(servers, 'until', count * users, 0)
  return servers
}

export const askAll = <K extends keyof ServerCommands>(
  servers: readonly Server[],
  name: K,
  ...args: Parameters<ServerCommands[K]>
): Promise<number[]> => Promise.all(servers.map((server) => server.ask(name, ...args)))
