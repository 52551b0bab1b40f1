import type { IncomingMessage } from 'node:http'
import { OPENAPI, parametersOf } from '../openapi/openapi.ts'
import { PAGE_FILES } from '../page/built-page.mjs'
import type { HttpResponse } from '../responses/response.ts'
import type { Handlers, Routes } from './route.ts'
import { ROUTES } from '../openapi/route-table.ts'

/** The routes of the table that have a handler, and the OpenAPI document. */
export function apiRoutes(given: Handlers): Routes {
  let document: string | undefined
  const openapi = (): HttpResponse => ({
    status: 200,
    type: 'application/json',
    text: (document ??= JSON.stringify(OPENAPI)),
  })
  const [handlers, routes]: [Handlers, Record<string, Routes[string]>] = [{ ...given, openapi }, {}]
  for (const [id, spec] of Object.entries(ROUTES)) {
    const [[method = '', path = ''], handle] = [
      spec.line.replace(/\{(\w+)\}/, ':$1').split(' '),
      handlers[id],
    ]
    const queryParameters = parametersOf(spec).flatMap((each) => (each.in === 'query' ? each.name : []))
    if (handle !== undefined)
      routes[path] = { ...routes[path], [method]: { ...spec, queryParameters, handle } }
  }
  return routes
}

/** The page may only run its own script and read from its own server. This also stops scripts hidden in service or node names. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src 'self' data:",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  // The browser then refuses to turn any text into HTML.
  "require-trusted-types-for 'script'",
].join('; ')

/** The status page. Its files need no token. If reads need one, the page asks for it. */
export const pageRoutes = (): Routes =>
  Object.fromEntries(
    Object.entries(PAGE_FILES).map(([path, { type, body }]) => {
      const file: HttpResponse = {
        status: 200,
        type,
        text: body,
        headers: { 'Content-Security-Policy': CONTENT_SECURITY_POLICY },
      }
      return [path, { GET: { access: 'open', handle: ({ request }) => redirectToSlash(request) ?? file } }]
    }),
  )

/**
 * Redirects `/mount` to `/mount/` when Express (or similar) has mounted the handler at `/mount`. The links of the page are
 * relative, so without the slash they would point outside the mount path. Undefined: no redirect is needed.
 */
function redirectToSlash(
  request: IncomingMessage & { readonly originalUrl?: string },
): HttpResponse | undefined {
  const [path = ''] = request.originalUrl?.split('?') ?? []
  if (path === '' || path.endsWith('/') || request.url !== '/') return undefined
  return { status: 308, text: '', headers: { Location: `./${path.slice(path.lastIndexOf('/') + 1)}/` } }
}
