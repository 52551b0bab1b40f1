import { cluster, SimNode, simulate, type SimNodeOptions } from '../../../src/testing/index.ts'

export const DOCS = { name: 'Docs', version: '1.0.0' }
export const KEYS = Array.from({ length: 60 }, (_, at) => `doc ${at}`)
/** Enough for a broadcast. */
export const TOLD_MS = 2_000

/** The id of the node to which a call with this key goes. */
export const routeOf = ({ registry }, key) =>
  registry.lookup('Docs', undefined, { balance: 'owner', key }).service?.node

/** The keys that go to `node`, as `observer` sees it. */
export const keysOf = (node, observer = node) => KEYS.filter((key) => routeOf(observer, key) === node.id)

/** Calls `hold`, and returns an object that shows the result as soon as there is one. */
export function ask(node, key, options?) {
  const request = { node, key, state: 'pending', hold: undefined, error: undefined, tookMs: NaN }
  const { clock } = node.net
  const askedAt = clock.now()
  const end = (fields) => Object.assign(request, fields, { tookMs: clock.now() - askedAt })
  node.registry.hold(DOCS, key, options).then(
    (hold) => end({ hold, state: hold === undefined ? 'ended' : 'held' }),
    (error) => end({ error, state: error?.code ?? 'rejected' }),
  )
  return request
}

export const take = (node, key) => node.net.settle(node.registry.hold(DOCS, key))

/** Starts nodes that each have an instance of `DOCS`, and that have used a hold. The first is an administrator. */
export const withFleet = (count, scenario, options: SimNodeOptions = {}, seed = 1) =>
  simulate({ seed }, async (net) => {
    const common = { administrators: ['a-1'], ...options }
    const nodes = await cluster(count, { net, formWithinMs: 60_000, ...common })
    const instances = new Map(nodes.map((node) => [node, node.registry.register(DOCS)]))
    await net.run(2 * TOLD_MS)
    const first = await take(nodes[0], keysOf(nodes[0])[0])
    first.release()
    await net.run(2 * TOLD_MS)
    /** Starts a further node that has joined, and has no instance. */
    const join = async (name) => {
      const node = await SimNode.start({
        net,
        name,
        join: nodes.map(({ address }) => address),
        options: common,
      })
      await net.settle(node.registry.whenReady())
      return node
    }
    await scenario({ net, nodes, instances, join })
  })
