import { context, SpanStatusCode, trace, type Span, type Tracer } from '@opentelemetry/api'
import { checkRegistry } from '../../base/checks.ts'
import { subscription, type Subscription } from '../../base/subscription.ts'
import { argumentError, checkOptions, hasMethods } from '../../base/validation.ts'
import { LIBRARY_VERSION } from '../../base/version.ts'
import { tracers, type CallResult, type CallTracer } from '../../calls/http/tracing.ts'
import type { Registry } from '../../registry/registry.ts'

/**
 * Gives each HTTP call of the registry's clients, dispatchers and proxies one span, which has the name of the service. The
 * spans of its attempts, from OpenTelemetry's instrumentation of undici, are its children. A redirect is a further call.
 *
 * The span ends with the body of the response. It has the status `ERROR` if the call fails for any reason, or
 * gets a status from 500 on. An abort by the program is no error, unless its reason is a `TimeoutError`. The attributes are `service.peer.name`,
 * `http.request.method`, `http.response.status_code`, `error.type`, and `rollcall.instance.version` and `rollcall.node.name` of the
 * last attempt.
 *
 * A client can also fail before its first request or after a response, as at an invalid header, a refused redirect, or a body that
 * cannot be decoded. That failure gets a span of its own. With `dispatcher`, such steps belong to the library that uses it, and what
 * that library aborts counts as aborted by the program. Likewise, a body that the option `fetch` cannot decode gets no such span.
 *
 * The default `tracer` is that of the global provider. A further call for the same registry replaces the earlier one. Throws
 * `ROLLCALL_INVALID_ARGUMENT`.
 */
export function traceCalls(
  registry: Registry,
  options: { readonly tracer?: Tracer | undefined } = {},
): Subscription {
  checkRegistry(registry)
  checkOptions(options, ['tracer'])
  const { tracer = trace.getTracer('rollcall', LIBRARY_VERSION) } = options
  if (!hasMethods(tracer, ['startSpan']))
    throw argumentError('The option tracer', tracer, 'must be a Tracer of OpenTelemetry')
  const own: CallTracer = (service, method, start) => {
    const attributes = { 'service.peer.name': service, 'http.request.method': method }
    const span = tracer.startSpan(service, { attributes })
    return context.with(trace.setSpan(context.active(), span), () => start((result) => end(span, result)))
  }
  tracers().set(registry, own)
  return subscription(() => {
    if (tracers().get(registry) === own) tracers().delete(registry)
  })
}

function end(span: Span, { instance, status, failure }: CallResult): void {
  const code: unknown = failure && Reflect.get(failure, 'code')
  const kind = typeof code === 'string' ? code : failure?.name
  const type = kind ?? (status !== undefined && status >= 500 ? String(status) : undefined)
  span.setAttributes({
    'http.response.status_code': status,
    'error.type': type,
    'rollcall.instance.version': instance?.version,
    'rollcall.node.name': instance?.nodeName,
  })
  if (type !== undefined)
    span.setStatus({ code: SpanStatusCode.ERROR, ...(failure && { message: failure.message }) })
  span.end()
}
