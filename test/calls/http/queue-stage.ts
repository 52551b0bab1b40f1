import { createFetch, type FetchOptions, type RequestOptions } from '../../../src/calls/http/index.ts'
import type { RegistrationHandle, ServiceSpec } from '../../../src/index.ts'
import { cluster, serveInMemory, simulate } from '../../../src/testing/index.ts'
import type { SimNode, SimulatedNetwork } from '../../../src/testing/index.ts'

export interface Server {
  readonly id: string
  readonly handle: RegistrationHandle
  readonly node: SimNode
  /** How to answer each call that it has. */
  readonly open: Map<Call, (status: number) => void>
}

export interface Call {
  /** Its place in the order in which the calls were made. */
  readonly number: number
  readonly options: RequestOptions
  readonly madeAt: number
  readonly aborter: AbortController
  /** The servers that have got it, and when. */
  readonly arrivals: { readonly server: Server; readonly at: number }[]
  /** A status, or the code or name of an error. */
  end?: number | string
  endedAt?: number
}

/** A caller, and servers that answer only when the test says so. Messages take no time. */
export class Stage {
  readonly net: SimulatedNetwork
  readonly caller: SimNode
  /** The other nodes. */
  readonly nodes: readonly SimNode[]
  readonly servers: Server[] = []
  readonly calls: Call[] = []
  readonly fetch: ReturnType<typeof createFetch>
  onArrival: ((call: Call, server: Server) => void) | undefined

  constructor(net: SimulatedNetwork, [caller, ...nodes]: SimNode[], options: FetchOptions) {
    this.net = net
    this.caller = caller
    this.nodes = nodes
    this.fetch = createFetch(caller.registry, options)
  }

  serve(fields: Partial<ServiceSpec> = {}, node = this.caller): Server {
    const handle = serveInMemory(node.registry, { name: 'Web', version: '1.0.0', ...fields }, (request) => {
      const call = this.calls[Number(new URL(request.url).pathname.slice(1))]
      const { promise, resolve } = Promise.withResolvers<Response>()
      server.open.set(call, (status) => {
        server.open.delete(call)
        resolve(new Response(null, { status }))
      })
      request.signal.addEventListener('abort', () => server.open.delete(call))
      call.arrivals.push({ server, at: this.net.clock.now() })
      this.onArrival?.(call, server)
      return promise
    })
    const server: Server = { id: handle.instance.id, handle, node, open: new Map() }
    this.servers.push(server)
    return server
  }

  call(options: RequestOptions = {}): Call {
    const { clock } = this.net
    const [number, aborter] = [this.calls.length, new AbortController()]
    const call: Call = { number, options, aborter, madeAt: clock.now(), arrivals: [] }
    this.calls.push(call)
    void this.fetch(`service://Web/${number}`, { ...options, signal: aborter.signal })
      .then(
        ({ status }) => status,
        (error: unknown) => (error === aborter.signal.reason ? 'aborted' : (error as { code: string }).code),
      )
      .then((end) => Object.assign(call, { end, endedAt: clock.now() }))
    return call
  }

  /** Answers the oldest call of the server. */
  async answer(server: Server, status = 200): Promise<void> {
    const [answer] = server.open.values()
    answer(status)
    await this.net.run(0)
  }

  /** The calls that have not ended, and that no server has. */
  get waiting(): Call[] {
    return this.calls.filter((call) => call.end === undefined && !call.arrivals.at(-1)?.server.open.has(call))
  }
}

export const onStage = (
  { seed = 1, nodes = 0, ...options }: FetchOptions & { readonly seed?: number; readonly nodes?: number },
  scenario: (stage: Stage) => Promise<void>,
): Promise<void> =>
  simulate({ seed, delayMs: [0, 0] }, async (net) => {
    await scenario(new Stage(net, await cluster(nodes + 1, { net, logger: false }), options))
  })
