import type { LeverSpec } from '../../../../src/registry/api/levers.ts'
import type { LookupResult } from '../../../../src/registry/api/lookups.ts'
import { cluster, simulate, type SimNode, type SimNodeOptions } from '../../../../src/testing/index.ts'
import type { SimulatedNetwork } from '../../../../src/testing/index.ts'

/** Enough for a broadcast. */
export const TOLD_MS = 2_000
export const MINUTE_MS = 60_000

/** The ids of the nodes `admin` and `deputy`. */
export const ADMINISTRATORS = ['admin-1', 'deputy-1']

export interface LeverCluster {
  readonly net: SimulatedNetwork
  readonly admin: SimNode
  /** A second administrator. */
  readonly deputy: SimNode
  readonly owner: SimNode
  readonly caller: SimNode
  readonly all: readonly SimNode[]
}

/** Starts four nodes that all obey `admin` and `deputy`. */
export async function leverCluster(
  net: SimulatedNetwork,
  options: SimNodeOptions = {},
): Promise<LeverCluster> {
  const names = ['caller', 'owner', 'admin', 'deputy']
  const all = await cluster(4, {
    net,
    names,
    administrators: ADMINISTRATORS,
    formWithinMs: MINUTE_MS,
    ...options,
  })
  const [caller, owner, admin, deputy] = all as [SimNode, SimNode, SimNode, SimNode]
  return { net, admin, deputy, owner, caller, all }
}

export const withCluster = (
  scenario: (nodes: LeverCluster) => Promise<void> | void,
  options?: SimNodeOptions,
): Promise<void> => simulate({ seed: 1 }, async (net) => scenario(await leverCluster(net, options)))

/** Runs a scenario with one node, which is its own administrator. */
export const withNode = (scenario: (node: SimNode) => Promise<void> | void, seed = 1): Promise<void> =>
  simulate({ seed }, async (net) => {
    const [node] = (await cluster(1, { net, names: ['admin'], administrators: ADMINISTRATORS })) as [SimNode]
    await scenario(node)
  })

type WithoutTerms<Spec> = Spec extends unknown
  ? Omit<Spec, 'reason' | 'forMs'> & { readonly forMs?: number }
  : never

/** A spec without its reason. It lasts one minute by default. */
export type ShortSpec = WithoutTerms<LeverSpec>

/** Pulls a lever, and returns its id. */
export const pull = ({ registry }: SimNode, spec: ShortSpec): string =>
  registry.levers.pull({ reason: 'incident 7', forMs: MINUTE_MS, ...spec }).id

export const leverIds = ({ registry }: SimNode): string[] => registry.levers.list().map(({ id }) => id)

/** The versions of the ready instances of Billing. */
export const readyVersions = ({ registry }: SimNode): string[] =>
  registry.lookupAll('Billing').map(({ version }) => version)

/** Why levers ended on this node, in order. */
export const endings = (node: SimNode): string[] =>
  node.events('lever_ended').map(({ payload: [{ reason }] }) => reason)

/** Runs 1,000 lookups. Returns the percentage of each value of a field, in whole numbers. */
export function percentages(
  next: (key: string) => LookupResult,
  field: 'version' | 'zone' | 'address',
): Record<string, number> {
  const counts = new Map<string, number>()
  for (let call = 0; call < 1_000; call++) {
    const result = next(`key ${call}`)
    const value = result.ok ? String(result.service[field]) : result.error
    counts.set(value, (counts.get(value) ?? 0) + 1)
  }
  return Object.fromEntries([...counts].map(([value, count]) => [value, Math.round(count / 10)]))
}
