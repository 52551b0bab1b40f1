import { guarded } from '../../base/owned-callbacks.ts'
import { subscription, type Subscription } from '../../base/subscription.ts'
import { inThisContext } from '../../base/context.ts'
import { checkSignal } from '../../base/checks.ts'
import { argumentError, checkOptions, isRecord } from '../../base/validation.ts'
import { FILTER_FIELDS, readQuery, STALE_FIELDS } from '../lookup/query.ts'
import type { Query } from '../lookup/query.ts'
import { positionOf } from './position.ts'
import { numberFault } from '../definition/validation.ts'
import type { ServiceRef } from '../api/types.ts'
import type { SubscriptionParts } from './subscription.ts'
import { WatchListener } from './listener.ts'
import { WatchIterator } from './iterator.ts'
import type { ServiceWatch, Since, Snapshot, WatchOptions } from '../api/watches.ts'
import type { Watches } from './watches.ts'

const WATCH_FIELDS = [...FILTER_FIELDS, ...STALE_FIELDS, 'signal', 'since'] as const

/** Checks the arguments of `registry.watch`, and returns the watch. */
export function openWatch<S extends ServiceRef>(
  watches: Watches,
  service: S,
  requirement: string | undefined,
  options: WatchOptions<S> = {},
): ServiceWatch<S> {
  checkOptions(options, WATCH_FIELDS)
  const { signal, since, ...filters } = options as WatchOptions
  const query = readQuery(watches.sources.queries, service, requirement, filters)
  return new Watch(watches, query, { signal, since }) as ServiceWatch<S>
}

/** See `ServiceWatch`. A watch without readers costs nothing. */
export class Watch implements ServiceWatch {
  readonly #watches: Watches
  readonly #query: Query
  readonly #signal: AbortSignal | undefined
  readonly #since: Since | undefined

  /** Throws `ROLLCALL_INVALID_ARGUMENT`, or the reason of a signal that has already aborted. */
  constructor(watches: Watches, query: Query, { signal, since }: Pick<WatchOptions, 'signal' | 'since'>) {
    checkSignal(signal)
    checkSince(since)
    signal?.throwIfAborted()
    this.#watches = watches
    this.#query = query
    this.#signal = signal
    this.#since = since && { epoch: since.epoch, revision: since.revision, degraded: since.degraded }
  }

  get service(): string {
    return this.#query.name
  }

  get silentMs(): number {
    const { tracker } = this.#watches.sources
    let age = 0
    for (const { node } of this.#present.instances) age = Math.max(age, tracker.silenceOf(node))
    return age
  }

  get stale(): boolean {
    return this.#present.stale
  }

  [Symbol.asyncIterator](): AsyncIterator<Snapshot, undefined> {
    const loop = new WatchIterator(this.#begin())
    loop.enter(this.#watches.closed)
    return loop
  }

  subscribe(listener: (snapshot: Snapshot) => void): Subscription {
    if (typeof (listener as unknown) !== 'function') {
      throw argumentError('The listener', listener, 'must be a function')
    }
    const called: WatchListener = new WatchListener(
      this.#begin(),
      inThisContext(guarded(listener, () => called.stop())),
    )
    called.enter(this.#watches.closed)
    return subscription(() => called.stop())
  }

  get #present(): Snapshot {
    return this.#watches.viewOf(this.#query).snapshot()
  }

  #begin(): SubscriptionParts {
    const { index, epoch } = this.#watches.sources
    const present = {
      epoch,
      revision: index.revisionOf(this.#query.name),
      oldest: index.oldestRevision,
    }
    const position = this.#since && positionOf(this.#since, present)
    // `degraded` can change without a new revision. A reader whose `since` has the present revision but another
    // `degraded` must still get a snapshot.
    const isDegraded = index.nodes.isDegraded
    const isSame = (this.#since?.degraded ?? isDegraded) === isDegraded
    return {
      subscribers: this.#watches.subscribersOf(this.#query),
      position: position === 'present' && !isSame ? 'past' : position,
      signal: this.#signal,
    }
  }
}

function checkSince(since: unknown): void {
  if (since === undefined) return
  if (!isRecord(since) || typeof since['epoch'] !== 'string') {
    throw argumentError('The option since', since, 'must be an object of epoch and revision')
  }
  const { revision } = since
  if (numberFault(revision, 0, Number.MAX_SAFE_INTEGER) === undefined && Number.isInteger(revision)) return
  throw argumentError(
    'The revision of since',
    revision,
    `must be a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`,
  )
}
