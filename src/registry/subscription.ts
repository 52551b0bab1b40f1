import { guarded } from '../base/owned-callbacks.ts'
import { subscription, type Subscription } from '../base/subscription.ts'
import { inThisContext } from '../base/context.ts'
import { EventQueue } from '../base/emitter.ts'
import { throwUncaught } from '../base/uncaught.ts'
import { argumentError } from '../base/validation.ts'
import type { RegistryEvents } from './api/events.ts'
import type { Instance } from './api/types.ts'

const TYPES = ['service_up', 'service_changed', 'service_down'] as const
type Type = (typeof TYPES)[number]

/** An event about an instance, with its name as `type`. See `registry.subscribe`. */
export type ServiceEvent = { [Name in Type]: { readonly type: Name } & RegistryEvents[Name][0] }[Type]

type Listener = (event: RegistryEvents[Type][0]) => void

export interface SubscriptionSource {
  services(): readonly Instance[]
  on(type: Type, listener: Listener): unknown
  off(type: Type, listener: Listener): unknown
}

/**
 * See `registry.subscribe`.
 *
 * @param whenQuiet - calls back when every change that `services` shows has been emitted
 */
export function subscribe(
  source: SubscriptionSource,
  whenQuiet: (callback: () => void) => void,
  listener: (event: ServiceEvent) => void,
): Subscription {
  if (typeof (listener as unknown) !== 'function')
    throw argumentError('The listener', listener, 'must be a function')
  let isActive = true
  const call = guarded(listener, () => stop())
  const tell = inThisContext((event: ServiceEvent): void => {
    try {
      if (isActive) call(event)
    } catch (error) {
      throwUncaught(error)
    }
  })
  // What the listener itself changes comes after all that exists.
  const queue = new EventQueue()
  const listeners = TYPES.map((type): [Type, Listener] => [
    type,
    (event) => queue.push(() => tell({ type, ...event } as ServiceEvent)),
  ])
  const stop = (): void => {
    isActive = false
    for (const [type, each] of listeners) source.off(type, each)
  }
  whenQuiet(() => {
    if (!isActive) return
    for (const [type, each] of listeners) source.on(type, each)
    const existing = source.services()
    queue.push(() => {
      for (const instance of existing) tell({ type: 'service_up', instance })
    })
  })
  return subscription(stop)
}
