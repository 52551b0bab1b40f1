import inject from 'light-my-request'
import { httpHandler } from '../../src/http/index.ts'
import type { HttpHandler, HttpOptions } from '../../src/http/index.ts'
import type { Registry } from '../../src/registry/registry.ts'
import { cluster, simulate } from '../../src/testing/index.ts'
import type { SimNode, SimulatedNetwork } from '../../src/testing/index.ts'
import { checkContract, isJson } from './openapi/contract.ts'
import type { ReceivedResponse } from './openapi/contract.ts'

interface RequestOptions {
  readonly headers?: Readonly<Record<string, string>>
  /** Strings and buffers are sent unchanged, everything else as JSON. */
  readonly body?: unknown
  /** Address of the client. */
  readonly from?: string
  /** Address of the server at which the request arrives. Default: none, as on a Unix socket. */
  readonly to?: string
}

export interface Reply extends ReceivedResponse {
  /** The body, parsed as JSON. Undefined if it is not JSON. */
  readonly json: unknown
}

/**
 * Sends a request such as `GET /v1/nodes` to a handler, without a socket. Throws when the response differs from the
 * OpenAPI document.
 */
export type Send = (line: string, options?: RequestOptions) => Promise<Reply>

export const senderTo =
  (handler: HttpHandler): Send =>
  async (line, { headers = {}, body, from = '127.0.0.1', to } = {}) => {
    const [, method = '', url = ''] = /^(\S+) (.*)$/.exec(line) ?? []
    const isEncoded = body === undefined || typeof body === 'string' || Buffer.isBuffer(body)
    const payload = isEncoded ? body : JSON.stringify(body)
    const {
      statusCode,
      payload: text,
      headers: rawHeaders,
    } = await inject(
      (request, response) => {
        Object.assign(request.socket, { localAddress: to })
        handler(request, response)
      },
      {
        method: method as 'GET',
        url,
        headers: { ...(payload !== undefined && { 'content-type': 'application/json' }), ...headers },
        ...(payload !== undefined && { payload }),
        remoteAddress: from,
      },
    )
    const received = {
      status: statusCode,
      text,
      headers: Object.fromEntries(Object.entries(rawHeaders).map(([name, value]) => [name, String(value)])),
    }
    checkContract(method, url, payload?.toString().replace(/^\ufeff/, '') ?? '', received)
    return { ...received, json: text !== '' && isJson(received.headers) ? JSON.parse(text) : undefined }
  }

export interface HandlerFixture {
  readonly send: Send
  readonly handler: HttpHandler
  readonly registry: Registry
  readonly node: SimNode
  readonly net: SimulatedNetwork
}

/** Runs a scenario with one node and its handler, on a virtual clock. Reads need no token, unless `options` say so. */
export const withHandler = (
  scenario: (fixture: HandlerFixture) => Promise<void> | void,
  options: HttpOptions = {},
): Promise<void> =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = (await cluster(1, { net })) as [SimNode]
    const { registry, clock } = node
    const handler = httpHandler(registry, { clock, allowAnyone: true, ...options })
    await scenario({ send: senderTo(handler), handler, registry, node, net })
    handler.close()
  })

/** The error code of a problem. */
export const codeIn = ({ json }: Reply): unknown => (json as { readonly code?: unknown }).code

/** The message of a problem. */
export const detailIn = ({ json }: Reply): unknown => (json as { readonly detail?: unknown }).detail

export const bearer = (token: string): { readonly authorization: string } => ({
  authorization: `Bearer ${token}`,
})
