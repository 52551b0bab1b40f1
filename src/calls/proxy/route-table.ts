import {
  readTable,
  rule,
  ANY,
  FLAG,
  matching,
  refuseArgument,
  type OptionTable,
} from '../../base/option-table.ts'
import { RollcallError } from '../../base/errors.ts'
import { usesKey } from '../../registry/balance/balancer.ts'
import { NAME_OF_ADDRESS } from '../http/connections.ts'
import { planOf, REQUEST_FIELDS, type CallPlan, type RequestOptions } from '../http/options.ts'
import { argumentError, checkOptions } from '../../base/validation.ts'
import { nameOf } from '../../registry/lookup/query.ts'
import type { Registry } from '../../registry/registry.ts'
import type { ServiceRef } from '../../registry/api/types.ts'
import { keyInPath, keyInQuery, type UrlKey } from './url-key.ts'

/** Sends some requests to a service. The options of a call apply too, such as `requirement`, `balance` and `retry`. */
export interface ProxyRoute extends RequestOptions {
  readonly service: ServiceRef
  /** The host that the client asked for, without a port: `shop.example.com` or `*.example.com`. Default `*`: any host. */
  readonly host?: string | undefined
  /** The first segments of the path. `/api` matches `/api` and `/api/items`, but not `/apis`. `/api/*` means the same. Default `/`. */
  readonly path?: string | undefined
  /** Removes `path` from the request. Default false. */
  readonly stripPath?: boolean | undefined
  /** Sends the client's `Host` header, and not the address of the instance. Default false. */
  readonly preserveHost?: boolean | undefined
  /** Turns a `Location` that leads to the instance into a path of the proxy. Default true. */
  readonly rewriteLocation?: boolean | undefined
  /**
   * For the balances `hash` and `owner`: the request header with the key. Default: the key is the address of the client. With
   * `hash`, that also holds for a request without this header. With `owner`, such a request gets 400.
   */
  readonly keyHeader?: string | undefined
  /**
   * Like `keyHeader`, but the key is this parameter of the query: `'doc'` for `/edit?doc=plan`. It is decoded, so it equals the key
   * of a call. A request gets 400 if the parameter is repeated, or is not percent-encoded UTF-8.
   */
  readonly keyQuery?: string | undefined
  /**
   * Like `keyQuery`, but the key is a segment of the path. 1 is the first segment after `path`: `plan` in `/docs/plan/edit`, if
   * `path` is `/docs`.
   */
  readonly keySegment?: number | undefined
  /** Names the route in events and metrics. Default: its host and path. */
  readonly name?: string | undefined
}

/** A checked route. */
export interface Route {
  readonly name: string
  readonly service: ServiceRef
  readonly serviceName: string
  /** In lower case. '' matches any host. */
  readonly host: string
  /** Without a slash at its end, so '' matches any path. */
  readonly path: string
  readonly stripPath: boolean
  readonly preserveHost: boolean
  readonly rewriteLocation: boolean
  /** The path with its final wildcard. */
  readonly pattern: string
  readonly keyHeader: string | undefined
  readonly urlKey: UrlKey | undefined
  readonly plan: CallPlan
}

const KEY_FIELDS = ['keyHeader', 'keyQuery', 'keySegment'] as const

const OPTIONS = {
  service: [ANY],
  host: [
    matching(
      /^(?:\*|[\w-]+)(?:\.[\w-]+)*$/,
      'must be a host name without a port. It may be * or begin with *.',
    ),
    '',
  ],
  path: [matching(/^\/[!"$->@-~]*$/, 'must begin with /, be percent-encoded, and have no query'), '/'],
  stripPath: [FLAG, false],
  preserveHost: [FLAG, false],
  rewriteLocation: [FLAG, true],
  keyHeader: [matching(/^[\w-]+$/, 'must be the name of a header')],
  keyQuery: [matching(/^[^\p{Cc}?&=#]+$/u, 'must be the name of a query parameter, without ?, &, = and #')],
  keySegment: [
    rule(
      'must be an integer from 1, which is the first segment after path',
      (at) => Number.isSafeInteger(at) && Number(at) >= 1,
    ),
  ],
  name: [matching(/^\P{Cc}+$/u, 'must be a text of one line')],
} as const satisfies OptionTable<ProxyRoute>

/** The routes at one moment. It never changes: new routes make a new table. So no request waits for a lock. */
export class RouteTable {
  /** The routes of each host pattern, the longest path first. */
  readonly #byHost = new Map<string, Route[]>()

  /** Throws `ROLLCALL_INVALID_ARGUMENT`, or as `registry.lookup`. The message names the route. */
  constructor(registry: Registry, routes: readonly ProxyRoute[]) {
    if (!isList(routes)) throw argumentError('The option routes', routes, 'must be a list of routes')
    const warnings: string[] = []
    for (const [at, given] of routes.entries()) {
      try {
        const route = readRoute(registry, given)
        for (const doubt of [doubtAbout(route), this.#add(route)])
          if (doubt !== undefined) warnings.push(`routes[${at}]: ${doubt}`)
      } catch (error) {
        if (!(error instanceof RollcallError)) throw error
        throw new RollcallError(error.code, `routes[${at}]: ${error.message}`, { cause: error })
      }
    }
    for (const ofHost of this.#byHost.values()) ofHost.sort((a, b) => b.path.length - a.path.length)
    for (const warning of warnings) process.emitWarning(warning, { code: 'ROLLCALL_INVALID_ARGUMENT' })
  }

  /**
   * The most exact host wins, and then the longest path. Cost: proportional to the routes of the hosts that match.
   *
   * @param host - in lower case, without a port
   * @param target - path and query
   */
  find(host: string, target: string): Route | undefined {
    let route = this.#findAt(host, target)
    for (let dot = host.indexOf('.'); route === undefined && dot >= 0; dot = host.indexOf('.', dot + 1))
      route = this.#findAt(`*${host.slice(dot)}`, target)
    return route ?? this.#findAt('', target)
  }

  #findAt(host: string, target: string): Route | undefined {
    return this.#byHost
      .get(host)
      ?.find(({ path }) => target.startsWith(path) && '/?'.includes(target.charAt(path.length)))
  }

  /** Returns a warning if two routes differ only in a wildcard. The one that has none wins, or else the first. */
  #add(route: Route): string | undefined {
    const ofHost = this.#byHost.get(route.host) ?? []
    const twin = ofHost.find(({ path }) => path === route.path)
    if (twin?.pattern === route.pattern)
      throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', 'An earlier route has the same host and path')
    const winner = twin === undefined || route.pattern === route.path ? route : twin
    this.#byHost.set(route.host, [...ofHost.filter((other) => other !== twin), winner])
    if (twin === undefined) return undefined
    const [earlier, later, used] = [twin, route, winner].map(({ pattern }) => JSON.stringify(pattern || '/'))
    return `The paths ${earlier} and ${later} match the same requests. Only the route with ${used} is used`
  }
}

/** A parameter, a wildcard or a regular expression, as other routers write them. */
const PLACEHOLDER = /\/(?::|\[|<|[^/]*[{*(^])/

function doubtAbout({ path }: Route): string | undefined {
  const at = path.search(PLACEHOLDER)
  if (at < 0) return undefined
  const [whole, prefix] = [path, path.slice(0, at) || '/'].map((text) => JSON.stringify(text))
  return `The path ${whole} is taken literally, because routes have no patterns. Write ${prefix} to match all paths below it`
}

/** `Array.isArray` would change the type of the items to `any`. */
const isList = (value: unknown): boolean => Array.isArray(value)

function checkKeyOptions(route: ProxyRoute): void {
  const first = (['key', ...KEY_FIELDS] as const).find((field) => route[field] !== undefined)
  for (const field of KEY_FIELDS.filter((each) => route[each] !== undefined)) {
    if (!usesKey(route.balance))
      throw refuseArgument(
        field,
        route[field],
        "must be left out: it works with the balances 'hash' and 'owner' only",
      )
    if (field !== first)
      throw refuseArgument(
        field,
        route[field],
        `must be left out: a route has one key, and this one has the option ${first}`,
      )
  }
}

function urlKeyOf({ keyQuery, keySegment }: ProxyRoute, prefix: string): UrlKey | undefined {
  if (keyQuery !== undefined) return keyInQuery(keyQuery)
  return keySegment === undefined ? undefined : keyInPath(prefix, keySegment)
}

function readRoute(registry: Registry, route: ProxyRoute): Route {
  checkOptions(route, [...Object.keys(OPTIONS), ...REQUEST_FIELDS])
  const { service, host, path, keyHeader, name, stripPath, preserveHost, rewriteLocation } = readTable(
    OPTIONS,
    route,
  )
  const plan = planOf(route)
  registry.select(service, plan.requirement, plan.lookup)
  checkKeyOptions(route)
  // The header `Host` also names the certificate that an instance must have. A client must not choose that.
  const isHostChosen = preserveHost && !/^\w/.test(host) && plan.servername === undefined
  const pattern = path.replace(/\/+$/, '')
  const prefix = pattern.replace(/(?:\/+\*{1,2})+$/, '')
  return {
    name: name ?? host + path,
    service,
    serviceName: nameOf(service),
    host: host === '*' ? '' : host.toLowerCase(),
    path: prefix,
    pattern,
    stripPath,
    preserveHost,
    rewriteLocation,
    keyHeader: keyHeader?.toLowerCase(),
    urlKey: urlKeyOf(route, prefix),
    plan: isHostChosen ? { ...plan, servername: NAME_OF_ADDRESS } : plan,
  }
}
