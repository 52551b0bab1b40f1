/**
 * The earlier names of options, fields and events, which programs may still use. `docs/reference/exports.md` lists them.
 *
 * None of the fields is enumerable. So JSON, `console.log` and comparisons show only the present names. For the same
 * reason the fields of plain data are optional: a copy does not have them.
 */

export interface DeprecatedMeshOptions {
  /** @deprecated Use `watchdogPeriodMs`. */
  readonly watchdogMs?: number
}

export interface DeprecatedNodeOptions {
  /** @deprecated It has no effect: gossip adapts to the size of the cluster. */
  readonly expectedNodes?: number
}

export interface DeprecatedHealthOptions {
  /** @deprecated Use `maxRecoveryDelayMs`. */
  readonly reentryMs?: number | undefined
}

export interface DeprecatedInstanceFields {
  /** @deprecated Use `registeredAt`. */
  readonly since?: number
}

export interface DeprecatedNodeFields<Reason> {
  /** @deprecated Use `suspicion`. */
  readonly suspect?: Reason | undefined
  /** @deprecated Use `suspicion`, which is `'flapping'`. */
  readonly flapping?: boolean
}

export interface DeprecatedPickFields<Result> {
  /** @deprecated Use `result`. */
  readonly answer: Result
}

export interface DeprecatedWatchFields {
  /** @deprecated Use `silentMs`. */
  readonly age: number
}

export interface DeprecatedTrackerEvents<Node> {
  /** @deprecated Use `node_recovered`, whose argument is `{ node }`. */
  node_trusted: [node: Node]
}

/** Earlier and present names of options. An option without a present name is ignored. */
type Renames = Readonly<Record<string, string | undefined>>

export const RENAMED_NETWORK_OPTIONS: Renames = { watchdogMs: 'watchdogPeriodMs', expectedNodes: undefined }
export const RENAMED_HEALTH_OPTIONS: Renames = { reentryMs: 'maxRecoveryDelayMs' }

/** Returns the options under their present names. If both names are given, the present one counts. */
export function withPresentNames<Options>(options: Options, renames: Renames): Options {
  // The caller reports a wrong type.
  if (typeof options !== 'object' || options === null) return options
  if (!Object.keys(renames).some((name) => name in options)) return options
  const entries = Object.entries(options)
  const result = Object.fromEntries(entries.filter(([name]) => !Object.hasOwn(renames, name)))
  for (const [name, value] of entries) {
    const present = Object.hasOwn(renames, name) ? renames[name] : undefined
    if (present !== undefined) result[present] ??= value
  }
  return result as Options
}

/** Lets the objects of a class answer to earlier names too. `renames` maps each to the present name. */
export function addEarlierNames<Self extends object>(
  prototype: Self,
  renames: Readonly<Record<string, keyof Self>>,
): void {
  for (const [earlier, present] of Object.entries(renames)) {
    Object.defineProperty(prototype, earlier, {
      configurable: true,
      get(this: Self): unknown {
        return this[present]
      },
    })
  }
}

export const withDeprecatedInstanceFields = <Instance extends { readonly registeredAt: number }>(
  instance: Instance,
): Instance => Object.defineProperty(instance, 'since', { value: instance.registeredAt })

/** @param isFlapping - `suspicion` does not show it while the node is suspected as well */
export function withDeprecatedNodeFields<Node extends { readonly suspicion: string | undefined }>(
  node: Node,
  isFlapping: boolean,
): Node {
  Object.defineProperty(node, 'suspect', {
    value: node.suspicion === 'flapping' ? undefined : node.suspicion,
  })
  return Object.defineProperty(node, 'flapping', { value: isFlapping })
}
