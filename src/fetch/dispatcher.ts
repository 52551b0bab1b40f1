import { Dispatcher } from 'undici'
import { isError } from '../base/realms.ts'
import { checkOptions } from '../registry/api/check.ts'
import type { Registry } from '../registry/registry.ts'
import { Caller } from './caller.ts'
import { HostNames } from './host-names.ts'
import { modernHandler } from './legacy-handler.ts'
import { DEFAULT_DOMAIN, planOf, REQUEST_FIELDS, resolveFetchOptions } from './options.ts'
import type { CallPlan, FetchOptions, RequestOptions } from './options.ts'
import type { ServiceRef } from '../registry/api/types.ts'

/** On Node 20, `undici.request` gives each request a hidden class of its own, so each read of a field is slow. Copies share one. */
const HAS_SLOW_OPTIONS = process.version.startsWith('v20.')

/** What all dispatchers of one `dispatcher` or `createFetch` share. */
export interface DispatcherParts {
  readonly registry: Registry
  readonly caller: Caller
  /** Undefined: no host name stands for a service. */
  readonly domain: string | undefined
  /** Called for each request, in the async context of its sender. */
  readonly onDispatch?: (() => void) | undefined
}

/** An origin that stands for a service, whatever its host name is. */
interface BoundOrigin {
  readonly origin: string
  readonly service: ServiceRef
}

/**
 * Creates an undici dispatcher that calls services. `http://billing.rollcall/invoices/7` goes to an instance of `Billing`.
 * Other URLs work as usual. Use it with `undici.request`, `fetch` or `setGlobalDispatcher`.
 *
 * A failed call gives a `CallError`. Throws as `registry.lookup` for invalid options, and `ROLLCALL_PACKAGE_MISMATCH`
 * if undici is too old.
 *
 * The global `fetch` wraps every error in a `TypeError`, whose `cause` is the `CallError`. A host name has no upper case, so
 * a call fails if two services differ only in case. Under a wrapper of `fetch` that merges or caches requests, as in
 * Next.js, use `createFetch` instead: with a dispatcher, calls with different options have the same URL.
 *
 * @example
 * await fetch('http://billing.rollcall/invoices/7', { dispatcher: dispatcher(registry) })
 */
export function dispatcher(registry: Registry, options: FetchOptions = {}): ServiceDispatcher {
  const { caller, plan } = resolveFetchOptions(registry, options)
  return new ServiceDispatcher(
    {
      registry,
      caller: new Caller(registry, caller),
      domain: options.domain ?? DEFAULT_DOMAIN,
    },
    plan,
  )
}

/** See `dispatcher`. */
export class ServiceDispatcher extends Dispatcher {
  // Not `#private`: `compose` of undici wraps a dispatcher in a proxy.
  private readonly parts: DispatcherParts
  private readonly plan: CallPlan
  private readonly bound: BoundOrigin | undefined
  private last: { readonly origin: string; readonly label?: string | undefined } = { origin: '' }
  private hostNames: HostNames | undefined

  /** @internal Use `dispatcher`. */
  constructor(parts: DispatcherParts, plan: CallPlan, bound?: BoundOrigin) {
    super()
    this.parts = parts
    this.plan = plan
    this.bound = bound
  }

  /**
   * Returns a dispatcher with further options, such as the `key` of one call. It is cheap, and shares the connections with this
   * one. Throws `ROLLCALL_INVALID_ARGUMENT`.
   */
  with(options: RequestOptions): ServiceDispatcher {
    checkOptions(options, REQUEST_FIELDS)
    return new ServiceDispatcher(this.parts, planOf(options, this.plan))
  }

  /** @internal Whether the URL is that of the service for which `createFetch` has made this dispatcher. */
  isBoundTo(url: string): boolean {
    return this.bound !== undefined && URL.canParse(url) && new URL(url).origin === this.bound.origin
  }

  override dispatch(options: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean {
    const request = HAS_SLOW_OPTIONS && this.bound === undefined ? Object.assign({}, options) : options
    this.parts.onDispatch?.()
    this.plan.deadline?.handOver()
    const service = this.serviceAt(request.origin)
    if (service === undefined) return this.parts.caller.sendToHost(request, modernHandler(handler))
    this.parts.caller.send(service, this.plan, request, modernHandler(handler), () =>
      this.serviceAt(request.origin),
    )
    return true
  }

  /** Refuses new calls, waits for the running ones, and closes the connections to all instances. */
  override close(): Promise<void>
  override close(callback: () => void): void
  override close(callback?: () => void): Promise<void> {
    return this.parts.caller.close().then(callback)
  }

  /** Like `close`, but aborts the running calls. */
  override destroy(error?: Error | null): Promise<void>
  override destroy(...args: [callback: () => void] | [error: Error | null, callback: () => void]): void
  override destroy(...args: (Error | null | undefined | (() => void))[]): Promise<void> {
    const error = args.find((arg) => isError(arg))
    return this.parts.caller.destroy(error).then(args.find((arg) => typeof arg === 'function'))
  }

  private serviceAt(origin: string | URL = ''): ServiceRef | undefined {
    const text = typeof origin === 'string' ? origin : origin.origin
    if (text === this.bound?.origin) return this.bound.service
    const { domain, registry } = this.parts
    if (domain === undefined) return undefined
    // Calls to one service often follow each other.
    if (text !== this.last.origin) this.last = { origin: text, label: labelOf(text, domain) }
    const { label } = this.last
    return label === undefined ? undefined : (this.hostNames ??= HostNames.of(registry)).serviceOf(label)
  }
}

/** The part of the host name before the domain. Undefined for any other origin. */
export function labelOf(origin: string, domain: string): string | undefined {
  const [, host = ''] = /^http:\/\/([^/]+)\/?$/.exec(origin.toLowerCase()) ?? []
  return host.endsWith(`.${domain}`) ? host.slice(0, -domain.length - 1) : undefined
}
