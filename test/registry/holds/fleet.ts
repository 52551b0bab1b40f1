import { once } from 'node:events'
import type { Hold, HoldOptions, RegistrationHandle, RollcallError } from '../../../src/index.ts'
import { cluster, SimNode, simulate } from '../../../src/testing/index.ts'
import type { SimNodeOptions, SimulatedNetwork } from '../../../src/testing/index.ts'

export const DOCS = { name: 'Docs', version: '1.0.0' }
export const KEYS = Array.from({ length: 60 }, (_, at) => `doc ${at}`)
/** Enough for a broadcast. */
export const TOLD_MS = 2_000

/** The id of the node to which a call with this key goes. */
export function routeOf({ registry }: SimNode, key: string, balance: 'owner' | 'hash' = 'owner') {
  const result = registry.lookup('Docs', undefined, { balance, key })
  return result.ok ? result.service.node : undefined
}

/** The keys that go to a node, as it sees that itself. */
export const keysOf = (node: SimNode, prefix = '') =>
  KEYS.map((key) => prefix + key).filter((key) => routeOf(node, key) === node.id)

export interface Asked {
  readonly key: string
  /** `pending`, `held`, `ended`, or the code of the error. */
  readonly state: string
  readonly hold: Hold
  readonly error: RollcallError
  readonly tookMs: number
}

/** Calls `hold`, and returns an object that shows the result as soon as there is one. */
export function ask(node: SimNode, key: string, options: HoldOptions = {}): Asked {
  const request = { key, state: 'pending' } as Asked
  const { clock } = node.net
  const askedAt = clock.now()
  const end = (fields: object) => Object.assign(request, fields, { tookMs: clock.now() - askedAt })
  node.registry.hold(DOCS, key, options).then(
    (hold) => end({ hold, state: hold === undefined ? 'ended' : 'held' }),
    (error: unknown) => end({ error, state: (error as Partial<RollcallError>).code ?? 'rejected' }),
  )
  return request
}

export const take = (node: SimNode, key: string) => node.net.settle(node.registry.hold(DOCS, key))

/** Asks for each key again and again, as a job does. Returns the holds that are open. `saveMs` passes between an abort and its release. */
export function work(node: SimNode, keys = KEYS, options: HoldOptions = {}, saveMs = 0): Map<string, Hold> {
  const { registry, clock } = node
  const open = new Map<string, Hold>()
  const keep = async (key: string): Promise<void> => {
    for (;;) {
      using hold = await registry.hold(DOCS, key, { wait: true, ...options })
      if (hold === undefined) return
      open.set(key, hold)
      if (!hold.signal.aborted) await once(hold.signal, 'abort')
      if (saveMs > 0) await new Promise<void>((resolve) => void clock.setTimer(resolve, saveMs))
      open.delete(key)
    }
  }
  for (const key of keys) void keep(key)
  return open
}

/** The keys of these holds. One with two holders is there twice. */
export const keysIn = (...open: ReadonlyMap<string, Hold>[]) =>
  open.flatMap((holds) => [...holds.keys()]).sort()

export const ALL_KEYS = KEYS.toSorted()

/** Its host loses the power, so no dial proves its death. */
export function vanish(node: SimNode): void {
  node.net.isolate(node)
  node.crash()
}

/** A logger that keeps the warnings about keys. */
export function keyLogs(about = /\bkeys?\b/) {
  const lines: string[] = []
  const warn = (line: string) => {
    if (about.test(line)) lines.push(line.replace(/ \[revision.*\]$/, ''))
  }
  return { lines, logger: { debug() {}, info() {}, warn, error: warn } }
}

export const reasonOf = ({ signal }: Hold) => signal.reason as RollcallError

export interface Fleet {
  readonly net: SimulatedNetwork
  readonly nodes: SimNode[]
  readonly instanceOf: (node: SimNode) => RegistrationHandle
  /** Starts a further node that has joined, and has no instance. */
  readonly join: (name: string, seeds?: readonly SimNode[]) => Promise<SimNode>
}

/** Starts nodes that each have an instance of `DOCS`, after the first hold of that service. The first node is an administrator. */
export const withFleet = (
  count: number,
  scenario: (fleet: Fleet) => Promise<void>,
  given: SimNodeOptions = {},
) =>
  simulate({ seed: 1 }, async (net) => {
    const options = { administrators: ['a-1'], ...given }
    const nodes = await cluster(count, { net, formWithinMs: 60_000, ...options })
    const instances = nodes.map(({ registry }) => registry.register(DOCS))
    await net.run(2 * TOLD_MS)
    const first = await take(nodes[0], keysOf(nodes[0])[0])
    first.release()
    await net.run(2 * TOLD_MS)
    const join = async (name: string, seeds: readonly SimNode[] = nodes) => {
      const node = await SimNode.start({ net, name, join: seeds.map(({ address }) => address), options })
      await net.settle(node.registry.whenReady())
      return node
    }
    await scenario({ net, nodes, instanceOf: (node) => instances[nodes.indexOf(node)], join })
  })
