import type { NodeId } from '../../core/frame.ts'
import { VIEW_LIMITS } from '../../wire/view-message.ts'
import { decodeView, encodeView } from '../../wire/view.ts'
import type { TrackerDiagnostics } from '../diagnostics/diagnostics.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Channel } from '../ports.ts'
import type { PubSubPort } from '../pubsub-port.ts'
import type { NodeInfo, Report } from '../types.ts'
import { AddressChecks } from './address-checks.ts'
import { askView } from './ask-view.ts'
import { Deadlines } from './deadlines.ts'
import { ownView } from './own-view.ts'
import { PubSubFigures } from './pubsub-figures.ts'
import type { ExaminedNode, NoAnswerReason, ServicesView, Survey, UnansweredNode, View } from './types.ts'
import { ViewSearch } from './view-search.ts'
import { ViewServer } from './view-server.ts'

/**
 * Size limit of all views of a survey together, of which each node gets an equal share. The result must fit into a message of the
 * console, which may have 8 MiB.
 */
const SURVEY_BYTES = 6 * 1024 * 1024

const WHY: Readonly<Record<NoAnswerReason, string>> = {
  timeout: 'it did not answer in time',
  unreachable: 'no node that answered can reach it',
  busy: 'it, or a node on the way, gets too many requests for views',
  invalid: 'its answer was invalid or forged',
  unsupported: 'it lacks the protocol for views',
  dead: 'its process has ended',
}

export interface ViewsPorts {
  readonly diagnose: () => TrackerDiagnostics
  readonly isIsolated: () => boolean
  /** This node first, then all known nodes. */
  readonly nodes: () => readonly NodeInfo[]
  readonly pubsub: PubSubPort
  readonly report: Report
}

/** Tells other nodes what this one believes, and asks them. It does nothing until somebody asks. */
export class Views {
  /** Its waits end when the node closes. */
  readonly deadlines: Deadlines
  readonly #options: ResolvedTrackerOptions
  readonly #ports: ViewsPorts
  readonly #server: ViewServer
  readonly #addressChecks: AddressChecks
  readonly #pubsubs: PubSubFigures
  #services = (): Promise<ServicesView> =>
    Promise.resolve({ frozen: false, services: [], levers: [], calls: [], omitted: 0, administrators: null })

  constructor(options: ResolvedTrackerOptions, ports: ViewsPorts) {
    this.#options = options
    this.#ports = ports
    this.deadlines = new Deadlines(options.clock)
    this.#addressChecks = new AddressChecks(options, this.deadlines)
    this.#pubsubs = new PubSubFigures(ports.pubsub, options.clock)
    this.#server = new ViewServer(options, this.deadlines, () => this.#ownView(), ports.report)
  }

  get periods(): Pick<ResolvedTrackerOptions, 'broadcastPeriodMs' | 'probeTimeoutMs'> {
    return this.#options
  }

  /** The nodes that this one is connected to, also those of which it has no entries yet. */
  neighbours(): readonly NodeId[] {
    return this.#options.transport.neighbours()
  }

  /** Sets where the services of the view come from. A tracker without a registry has none. */
  useServices(services: () => Promise<ServicesView>): void {
    this.#services = services
  }

  /** Serves a view stream that a peer opened. Never rejects. */
  accept(peer: NodeId, channel: Channel): Promise<void> {
    return this.#server.accept(peer, channel)
  }

  disconnected(peer: NodeId): void {
    this.#server.disconnected(peer)
  }

  /** Asks all nodes for their views, and waits at most `timeoutMs`. Both lists are sorted by name, after this node. */
  async survey(timeoutMs: number): Promise<Survey> {
    const { clock, transport } = this.#options
    const endsAt = clock.now() + timeoutMs
    const known = new Set(this.#ports.nodes().flatMap((node) => (isDead(node) ? [] : node.id)))
    const { minViewBytes, maxViewBytes } = VIEW_LIMITS
    const maxBytes = Math.max(minViewBytes, Math.min(maxViewBytes, Math.floor(SURVEY_BYTES / known.size)))
    const search = new ViewSearch(transport.id, {
      isKnown: (node) => known.has(node),
      allows: (node) => transport.allows(node),
      hasTime: () => clock.now() < endsAt,
      // One request gets at most half of `timeoutMs`, so that there is time to try a second route.
      ask: (route) =>
        this.deadlines.within(Math.min(timeoutMs / 2, endsAt - clock.now()), (signal) =>
          askView(this.#options, this.#ports.report, route, maxBytes, signal),
        ),
    })
    const [own, results] = await Promise.all([this.#ownView(), search.run(transport.neighbours())])
    // The own view is encoded and decoded too, so that it is cut to the same size and has the same form as those of
    // other nodes.
    const { view } = decodeView(encodeView({ view: own, wallMs: 0, heldMs: 0 }, maxBytes))
    const others = [...results.values()].filter((result) => typeof result !== 'string').sort(byName)
    return {
      views: [{ id: transport.id, ...view, clockOffsetMs: 0, roundTripMs: 0 }, ...others],
      unanswered: this.#unanswered(results).sort(byName),
    }
  }

  close(): void {
    this.deadlines.close()
  }

  /** Lists the nodes without a view, but only those that this node knows. A node that only a view names may be invented, or may have left. */
  #unanswered(results: ReadonlyMap<NodeId, ExaminedNode | NoAnswerReason>): UnansweredNode[] {
    return this.#ports.nodes().flatMap((node) => {
      const result = results.get(node.id) ?? 'unreachable'
      if (node.self || typeof result !== 'string') return []
      const reason = isDead(node) ? 'dead' : result
      return { id: node.id, name: node.name, zone: node.zone ?? null, reason, why: WHY[reason] }
    })
  }

  async #ownView(): Promise<View> {
    const [dials, services] = await Promise.all([this.#addressChecks.results(), this.#services()])
    const { diagnose, isIsolated } = this.#ports
    return ownView(this.#options, {
      diagnostics: diagnose(),
      isolated: isIsolated(),
      dials,
      services,
      pubsubs: this.#pubsubs.view(this.#options.transport.id, this.#options.broadcastPeriodMs),
    })
  }
}

const isDead = ({ reason }: NodeInfo): boolean => reason === 'refused' || reason === 'replaced'

export const byName = (a: { readonly name: string }, b: { readonly name: string }): number =>
  Number(a.name > b.name) - Number(a.name < b.name)
