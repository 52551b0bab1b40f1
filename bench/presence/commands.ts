/** User `i` is in the topic `room:${i % TOPICS}`. */
export const TOPICS = 1_000

/** What each process does when it is asked. All results are numbers, so that any language can send them. */
// A type, because an interface is not assignable to `Commands`.
export type PresenceCommands = {
  /** Tracks so many users, each with its own monitor or process. */
  fill: (users: number) => Promise<number>
  /** So many times a second, a new user comes and a random one leaves. */
  churn: (perSecond: number, seconds: number) => Promise<number>
  /** Resolves when this node has exactly so many users, and the one with the number `newest` is among them. */
  until: (users: number, newest: number) => Promise<number>
  /** CPU time of the process so far, with all threads and the kernel. */
  cpuMs: () => number
  /** Memory in use after a full collection. */
  bytes: () => Promise<number>
  /** Returns the median time to list a topic. Fails unless each topic has so many entries. */
  listNs: (entries: number) => Promise<number>
}

export interface Member {
  ask<K extends keyof PresenceCommands>(name: K, ...args: Parameters<PresenceCommands[K]>): Promise<number>
}

export interface Cluster {
  /** Starts one more process. Resolves when it begins to join the others. */
  start(): Promise<Member>
  end(): Promise<void>
}
