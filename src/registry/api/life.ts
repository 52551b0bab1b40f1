// How the parts around a registry read its state. It may come from a copy of the package before 0.10.0, which has only `closed`.

interface AnyRegistry {
  readonly closed: boolean
  readonly lifecycle?: { readonly state: string; readonly allowsCalls: boolean }
}

/** Whether a new call may start. In a shutdown, that holds for longer than the node is open. */
export const allowsCalls = (registry: AnyRegistry): boolean =>
  registry.lifecycle?.allowsCalls ?? !registry.closed

/** Whether a shutdown has begun, and the node has not left yet. */
export const isDraining = (registry: AnyRegistry): boolean => registry.lifecycle?.state === 'draining'
