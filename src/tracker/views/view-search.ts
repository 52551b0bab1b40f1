import type { NodeId } from '../../core/frame.ts'
import { nameFault } from '../../core/name.ts'
import { WIRE_LIMITS } from '../../wire/limits.ts'
import { VIEW_LIMITS } from '../../wire/view-message.ts'
import type { Route } from './ask-view.ts'
import type { ExaminedNode, NoAnswerReason } from './types.ts'

/** Most requests that may wait for their answers at the same time. */
const MAX_REQUESTS = 24
/** Routes that are tried for one node. A node on the way may be faulty. */
const MAX_ROUTES = 3
/** Most nodes to ask that this node does not know, but that a view lists as neighbours. A faulty node could invent any number of them. */
const MAX_UNKNOWN_NODES = 32

export interface SearchPorts {
  readonly isKnown: (node: NodeId) => boolean
  readonly allows: (node: NodeId) => boolean
  readonly hasTime: () => boolean
  /** Never rejects. */
  readonly ask: (route: Route) => Promise<ExaminedNode | NoAnswerReason>
}

interface Target {
  /** The shortest first. */
  readonly routes: Route[]
  tried: number
  /** True while it is in the queue or is being asked. */
  isBusy: boolean
  result: ExaminedNode | NoAnswerReason
}

/**
 * Collects the views of all nodes, breadth first. Each view lists neighbours, which are then asked through that node. So no
 * new connection is needed. Cost: one request for each node, or up to `MAX_ROUTES` if requests fail.
 */
export class ViewSearch {
  readonly #self: NodeId
  readonly #ports: SearchPorts
  readonly #targets = new Map<NodeId, Target>()
  readonly #queue: Target[] = []
  #requests = 0
  #unknown = 0
  #done: () => void = () => undefined

  constructor(self: NodeId, ports: SearchPorts) {
    this.#self = self
    this.#ports = ports
  }

  /** Resolves with the result for each node to which a route was found. Call it once. */
  async run(neighbours: readonly NodeId[]): Promise<Map<NodeId, ExaminedNode | NoAnswerReason>> {
    await new Promise<void>((resolve) => {
      this.#done = resolve
      for (const node of neighbours) this.#add(node, [node])
      this.#askMore()
    })
    return new Map([...this.#targets].map(([node, { result }]) => [node, result]))
  }

  #add(node: NodeId, route: Route): void {
    const target = this.#targets.get(node) ?? this.#newTarget(node)
    if (target === undefined || target.routes.length === MAX_ROUTES) return
    target.routes.push(route)
    this.#enqueue(target)
  }

  #newTarget(node: NodeId): Target | undefined {
    if (node === this.#self || nameFault(node, WIRE_LIMITS.maxOwnerBytes) !== undefined) return undefined
    if (!this.#ports.allows(node)) return undefined
    if (!this.#ports.isKnown(node) && ++this.#unknown > MAX_UNKNOWN_NODES) return undefined
    const target: Target = { routes: [], tried: 0, isBusy: false, result: 'timeout' }
    this.#targets.set(node, target)
    return target
  }

  #enqueue(target: Target): void {
    if (target.isBusy || typeof target.result !== 'string' || target.tried === target.routes.length) return
    target.isBusy = true
    this.#queue.push(target)
  }

  #askMore(): void {
    while (this.#requests < MAX_REQUESTS && this.#ports.hasTime()) {
      const target = this.#queue.shift()
      const route = target?.routes[target.tried++]
      if (target === undefined || route === undefined) break
      void this.#ask(target, route)
    }
    if (this.#requests === 0) this.#done()
  }

  async #ask(target: Target, route: Route): Promise<void> {
    this.#requests++
    const result = await this.#ports.ask(route)
    this.#requests--
    target.isBusy = false
    // `unreachable` only says that this route is broken. It must not replace the result of an earlier route, such as `busy` or `timeout`.
    if (result !== 'unreachable' || target.tried === 1) target.result = result
    if (typeof result === 'string') this.#enqueue(target)
    else if (route.length <= VIEW_LIMITS.maxPathNodes)
      for (const node of new Set(result.neighbours)) this.#add(node, [...route, node])
    this.#askMore()
  }
}
