import type { Head, NodeId } from '../core/frame.ts'
import { utf8Length } from '../core/name.ts'
import { invalid } from './check.ts'
import { checkShape } from './check-shape.ts'
import { SHAPES } from './generated/schemas.ts'
import { hasFigures, type ViewedPubSubs } from './view-pubsubs.ts'

/** The options that should be the same on all nodes of a cluster. */
export interface ViewedOptions {
  readonly broadcastPeriodMs: number
  readonly downPeriodMs: number
  readonly permdownPeriodMs: number
  readonly maxEntriesPerNode: number
  readonly maxWritesPerSecond: number
  readonly maxMetaBytes: number
  readonly maxKeyBytes: number
  readonly maxFrameBytes: number
  readonly maxSyncChunkBytes: number
  /** One label for each secret, in their order. Equal secrets have equal labels. Null if the transport does not tell. */
  readonly secrets: readonly string[] | null
  /** A label of the list `allow`, with the node itself added. Null without a list. */
  readonly allow: string | null
  /** A label of the list `administrators`. Null if it is empty. */
  readonly administrators: string | null
}

/** What one node believes of another. Later versions may add values to each text field. */
export interface ViewedNode {
  readonly id: NodeId
  readonly name: string
  /** `up`, `down` or `joining`. */
  readonly status: string
  /** A `DownReason`. Null if the node is up, or never was. */
  readonly reason: string | null
  /** A `Suspicion`. Null if the node is not suspected. */
  readonly suspicion: string | null
  readonly silentMs: number
  /** The writes of the node that the viewer has. Null if it has none. */
  readonly head: Head | null
  /** How long the viewer has known that writes are missing. */
  readonly behindMs: number
  /** Whether the addresses of the node take a connection: `accepted`, `failed` or `pending`. Null if not checked. */
  readonly dial: string | null
  /** Number of its entries for which the viewer had no room. Missing if the viewer has all of them as they are. */
  readonly leftOut?: number
  /** Both nodes are members of a pubsub, but no message passes between them. Missing otherwise. */
  readonly unreached?: boolean
}

/** A service as the lookups of one node see it. */
export interface ViewedService {
  readonly name: string
  /** Instances by state. `other`: states of later versions. */
  readonly counts: Readonly<Record<'starting' | 'ready' | 'unready' | 'draining' | 'other', number>>
  /** Changes whenever an instance changes. Each node counts for itself. */
  readonly revision: number
  /** How long the service has had no ready instance. Null if it has one, or if the time is unknown. */
  readonly unavailableMs: number | null
}

/** A lever with the scope `node`. No other node knows of it. */
export interface ViewedLever {
  readonly id: string
  /** What it does, in words. */
  readonly effect: string
  readonly reason: string
  readonly leftMs: number
}

/** The latest calls of one node to one version of a service: at most 200, from the last five minutes. */
export interface ViewedCalls {
  readonly service: string
  readonly version: string
  readonly calls: number
  /** Calls with a server error, a broken connection or a time-out. */
  readonly failures: number
  /** Further calls, which the caller aborted before a response began. */
  readonly abandoned: number
  /** The version fails all calls of the node, or has done clearly worse than another and has not recovered. */
  readonly failing: boolean
}

/** The holds of one service on one node that were told to end over 5 s ago, and are still open. */
export interface ViewedHolds {
  readonly service: string
  readonly count: number
  /** A few of them. A long key is shortened. `forMs`: the time since its signal aborted. */
  readonly oldest: readonly { readonly key: string; readonly reason: string; readonly forMs: number }[]
}

/** What a node says about itself and the cluster. */
export interface View {
  readonly name: string
  readonly zone: string | null
  readonly library: string
  readonly addresses: readonly string[]
  readonly options: ViewedOptions
  /** The node's own writes. */
  readonly head: Head
  readonly isolated: boolean
  readonly frozen: boolean
  /** The longest delay of its last 64 ticks. A long one means that its event loop was blocked. */
  readonly stalledMs: number
  readonly neighbours: readonly NodeId[]
  /** Other nodes. Those with a problem come first. */
  readonly nodes: readonly ViewedNode[]
  /** Those without a ready instance come first. */
  readonly services: readonly ViewedService[]
  /** The levers that act only on this node. */
  readonly levers: readonly ViewedLever[]
  /** The levers with the scope `cluster` that it obeys. `spec` is JSON. Missing for a tracker without a registry, and in release 0.13. */
  readonly clusterLevers?:
    | readonly {
        readonly id: string
        readonly spec: string
        readonly by: { readonly id: NodeId; readonly name: string }
        readonly at: number
        readonly leftMs: number
      }[]
    | undefined
  /** The nodes whose levers it obeys. Null for a tracker without a registry. Missing if there are over eight. */
  readonly administrators?: readonly NodeId[] | null
  /** What the node calls, the worst first. */
  readonly calls: readonly ViewedCalls[]
  /** Number of rows that did not fit into `calls`. */
  readonly omittedCalls: number
  readonly pubsubs: ViewedPubSubs
  /** As many as fit, the oldest first. Missing if there are none. */
  readonly overdueHolds?: readonly ViewedHolds[]
  /** Number of rows that did not fit into the view. */
  readonly omitted: { readonly nodes: number; readonly services: number; readonly levers: number }
}

/** A view as it travels. */
export interface TimedView {
  readonly view: View
  /** The wall clock of the node when the request arrived, ms since the epoch. */
  readonly wallMs: number
  /** Time from the request to the answer. */
  readonly heldMs: number
}

/** Most addresses, and most secrets, in a view. */
export const MAX_LISTED = 8

/** `npm run generate` derives the schema with which `decodeView` checks a view. @public */
export interface Shapes {
  readonly TimedView: TimedView
}

/** Room for the digits of `omitted`, bytes. */
const SPARE_BYTES = 32

const NO_PUBSUBS: ViewedPubSubs = { names: [], links: [], omittedLinks: 0, losses: [] }

/** Encodes a view in at most `maxBytes`. Leaves out the last rows of each list, and counts them in `omitted`. */
export function encodeView(timed: TimedView, maxBytes: number): Uint8Array {
  const { view } = timed
  const { pubsubs: told } = view
  const facts = {
    ...timed,
    view: {
      ...view,
      neighbours: [],
      nodes: [],
      services: [],
      levers: [],
      clusterLevers: view.clusterLevers && [],
      calls: [],
      pubsubs: NO_PUBSUBS,
      overdueHolds: view.overdueHolds && [],
    },
  }
  let room = maxBytes - SPARE_BYTES - utf8Length(JSON.stringify(facts))
  /** The first rows that fit into a share of the room that is left. */
  const take = <Row>(rows: readonly Row[], share: number): readonly Row[] => {
    const keep = room * (1 - share)
    let count = 0
    for (const row of rows) {
      const bytes = utf8Length(JSON.stringify(row)) + 1
      if (room - bytes < keep) break
      room -= bytes
      count++
    }
    return rows.slice(0, count)
  }
  const neighbours = take(view.neighbours, 1 / 3)
  const levers = take(view.levers, 1 / 3)
  const clusterLevers = view.clusterLevers && take(view.clusterLevers, 1 / 3)
  const omittedClusterLevers = (view.clusterLevers?.length ?? 0) - (clusterLevers?.length ?? 0)
  const overdueHolds = view.overdueHolds && take(view.overdueHolds, 1 / 3)
  const names = take(told.names, 1 / 3)
  const losses = take(told.losses, 1 / 5)
  const firstLinks = take(told.links.filter(hasFigures), 1 / 2)
  const calls = take(view.calls, 1 / 4)
  const omittedCalls = view.omittedCalls + view.calls.length - calls.length
  const nodes = take(view.nodes, 1 / 2)
  const services = take(view.services, 1)
  // A link without figures tells only its way, so it gets the room that nothing else needs.
  const links = [...firstLinks, ...take(told.links.slice(firstLinks.length), 1)]
  const omittedLinks = told.omittedLinks + told.links.length - links.length
  const pubsubs = { names, links, omittedLinks, losses }
  const omitted = {
    nodes: view.omitted.nodes + view.nodes.length - nodes.length,
    services: view.omitted.services + view.services.length - services.length,
    levers: view.omitted.levers + view.levers.length - levers.length + omittedClusterLevers,
  }
  return new TextEncoder().encode(
    JSON.stringify({
      ...timed,
      view: {
        ...view,
        neighbours,
        nodes,
        services,
        levers,
        clusterLevers,
        calls,
        omittedCalls,
        pubsubs,
        overdueHolds,
        omitted,
      },
    }),
  )
}

const utf8 = new TextDecoder('utf-8', { fatal: true })

/** Decodes and checks a view. The result is frozen. Throws `ROLLCALL_FRAME_INVALID` only. */
export function decodeView(bytes: Uint8Array): TimedView {
  let value: unknown
  try {
    value = JSON.parse(utf8.decode(bytes))
  } catch (error) {
    throw invalid('the view is not JSON in UTF-8', error)
  }
  const timed = checkShape(SHAPES.TimedView, value, 'the view') as TimedView
  const { addresses, administrators, options } = timed.view
  for (const [name, list] of Object.entries({ addresses, administrators, secrets: options.secrets }))
    if ((list?.length ?? 0) > MAX_LISTED) throw invalid(`${name} must have at most ${MAX_LISTED} items`)
  return timed
}
