import { context, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { TracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import { CALL_CHANNELS } from '../../../src/calls/http/index.ts'
import { traceCalls } from '../../../src/metrics/opentelemetry/index.ts'
import { onStage, type Stage } from '../../calls/http/queue-stage.ts'

function startSdk() {
  const ended: ReadableSpan[] = []
  const provider = new TracerProvider({
    spanProcessors: [{ onStart() {}, onEnd: (span) => ended.push(span) }],
  })
  trace.setGlobalTracerProvider(provider)
  context.setGlobalContextManager(new AsyncLocalStorageContextManager())
  onTestFinished(() => {
    trace.disable()
    context.disable()
  })
  return { ended, tracer: provider.getTracer('test') }
}

test('a call has one span, below that of its caller and around its queue and its attempts', () =>
  onStage({ pool: { connections: 1 }, retry: { limit: 1, afterMs: 0 } }, async (stage) => {
    const { ended, tracer } = startSdk()
    const around: unknown[] = []
    const onAttempt = () => around.push(trace.getActiveSpan())
    subscribe(CALL_CHANNELS.attempt, onAttempt)
    onTestFinished(() => void unsubscribe(CALL_CHANNELS.attempt, onAttempt))
    traceCalls(stage.caller.registry)
    const server = stage.serve()
    const parents = ['first', 'queued'].map((name) =>
      tracer.startActiveSpan(name, (span) => (stage.call(), span.spanContext().spanId)),
    )
    await stage.net.run(0)
    for (const status of [503, 200, 200]) await stage.answer(server, status)

    expect(ended.map(({ name, parentSpanContext }) => [name, parentSpanContext?.spanId])).toEqual(
      parents.map((id) => ['Web', id]),
    )
    expect(around.map((span) => ended.indexOf(span as ReadableSpan)).toSorted((a, b) => a - b)).toEqual([
      0, 0, 1,
    ])
    expect(ended[0].attributes).toEqual({
      'service.peer.name': 'Web',
      'http.request.method': 'GET',
      'http.response.status_code': 200,
      'rollcall.instance.version': '1.0.0',
      'rollcall.node.name': server.handle.instance.nodeName,
    })
  }))

test.each<[string, (stage: Stage) => unknown, string | undefined]>([
  ['no instance', () => undefined, 'ROLLCALL_CALL_NOSERVICE'],
  ['a 500', (stage) => stage.answer(stage.servers[0], 500), '500'],
  ['a time-out', (stage) => stage.net.run(6_000), 'ROLLCALL_CALL_TIMEOUT'],
  ['a 499', (stage) => stage.answer(stage.servers[0], 499), undefined],
  ['an abort', (stage) => stage.calls[0].aborter.abort(), undefined],
  [
    'an abort with a time-out',
    (stage) => stage.calls[0].aborter.abort(new DOMException('', 'TimeoutError')),
    'TimeoutError',
  ],
  ['an abort with an error', (stage) => stage.calls[0].aborter.abort(new Error('user left')), undefined],
  ['an abort with null', (stage) => stage.calls[0].aborter.abort(null), undefined],
])('the span of a call that ends with %s says so', (name, end, type) =>
  onStage({}, async (stage) => {
    const { ended, tracer } = startSdk()
    traceCalls(stage.caller.registry, { tracer })
    if (name !== 'no instance') stage.serve()
    stage.call()
    await stage.net.run(0)
    await end(stage)
    expect(ended.map(({ attributes, status }) => [attributes['error.type'], status.code])).toEqual([
      [type, type === undefined ? SpanStatusCode.UNSET : SpanStatusCode.ERROR],
    ])
  }),
)

test('only the latest subscription of a registry traces, until it ends', () =>
  onStage({}, async (stage) => {
    const { ended } = startSdk()
    const [first, second] = [traceCalls(stage.caller.registry), traceCalls(stage.caller.registry)]
    for (const end of [() => undefined, first, second]) {
      end()
      stage.call()
    }
    expect(ended).toHaveLength(2)
    expect(() => traceCalls(stage.caller.registry, { tracer: {} })).toThrow('must be a Tracer')
    await stage.net.run(0)
  }))
