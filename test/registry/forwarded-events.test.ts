import { EventEmitter } from 'node:events'
import { expect, test } from 'vitest'
import { RollcallError } from '../../src/base/errors.ts'
import {
  FORWARDED_EVENTS,
  onForwardedEvents,
  type ForwardedEvent,
} from '../../src/registry/forwarded-events.ts'
import type { Registry } from '../../src/registry/registry.ts'

/** Event emitters in place of a registry and its tracker. */
function sources() {
  const [services, tracker] = [new EventEmitter(), new EventEmitter()]
  const registry = Object.assign(services, { tracker }) as unknown as Registry
  return { services, tracker, registry }
}

test('each event is read from the object that emits it', () => {
  const { services, tracker, registry } = sources()
  const received: unknown[] = []
  onForwardedEvents(registry, FORWARDED_EVENTS, (event, payload) => received.push([event, payload]))
  for (const event of FORWARDED_EVENTS) {
    services.emit(event, { by: 'registry' })
    tracker.emit(event, { by: 'tracker' })
  }
  expect(received).toEqual(
    FORWARDED_EVENTS.map((event) => [
      event,
      { by: /^(service_.*|lever_.*|degraded|restored)$/.test(event) ? 'registry' : 'tracker' },
    ]),
  )
})

test('an error is reported as plain JSON', () => {
  const { tracker, registry } = sources()
  const received: unknown[] = []
  onForwardedEvents(registry, ['problem'], (_, payload) => received.push(payload))
  const error = new RollcallError('ROLLCALL_PEER_UNREACHABLE', 'no answer')
  tracker.emit('problem', { where: 'somewhere', error })
  expect(received).toEqual([
    { where: 'somewhere', error: { code: 'ROLLCALL_PEER_UNREACHABLE', message: 'no answer' } },
  ])
})

test('only the chosen events are reported, and none after stop', () => {
  const { services, tracker, registry } = sources()
  const received: ForwardedEvent[] = []
  const stop = onForwardedEvents(registry, ['service_up', 'node_up'], (event) => received.push(event))
  services.emit('service_up', {})
  services.emit('service_down', {})
  tracker.emit('node_up', {})
  expect(received).toEqual(['service_up', 'node_up'])
  stop()
  expect([...services.eventNames(), ...tracker.eventNames()]).toEqual([])
})
