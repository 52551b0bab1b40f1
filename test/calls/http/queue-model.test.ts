import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { getEventListeners } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CALL_CHANNELS, type CallEvent, type RequestOptions } from '../../../src/calls/http/index.ts'
import type { Explanation } from '../../../src/index.ts'
import { CallTracker } from '../../../src/registry/balance/call-tracker.ts'
import { FailedKeys } from '../../../src/registry/balance/failed-keys.ts'
import { Selector } from '../../../src/registry/lookup/selector.ts'
import { effort } from '../../support/effort.ts'
import { onStage, type Call, type Server, type Stage } from './queue-stage.ts'

// Random calls and events, against a model of the queue. The lookup says which instances a call may use. `queue.test.ts` checks
// that part, and the times.

const LOOKUPS: readonly RequestOptions[] = [
  {},
  { balance: 'round-robin' },
  { balance: 'least-pending' },
  { balance: 'random', zone: 'near' },
  { balance: 'hash' },
  { balance: 'first' },
]
const TIMEOUT_MS = 3_000

class Model {
  readonly #stage: Stage
  readonly #connections: number
  /** The ids of the instances at which each call has failed, also without reaching them. */
  readonly #tried = new Map<Call, string[]>()
  /** Since the last check. */
  readonly #sent: (readonly [Call, Server])[] = []
  /** For each call that waited at the last check. */
  #couldUse = new Map<Call, Server[]>()
  /** For each key, the number of calls when it was last seen away from its usual instance. */
  readonly #movedAt = new Map<unknown, number>()

  constructor(stage: Stage, connections: number) {
    this.#stage = stage
    this.#connections = connections
    stage.onArrival = (call, server) => {
      stage.net.note(`the call ${call.number} reaches ${server.id}`)
      this.#sent.push([call, server])
    }
    const onAttempt = (event: unknown): void => {
      const { path, attempts } = event as CallEvent
      this.#tried.set(
        stage.calls[Number(path.slice(1))],
        attempts.map(({ instance }) => instance.id),
      )
    }
    const avoidedBy = Reflect.get(FailedKeys.prototype, 'avoidedBy')
    const movedAt = this.#movedAt
    const spy = vi.spyOn(FailedKeys.prototype, 'avoidedBy').mockImplementation(function (
      this: FailedKeys,
      name,
      key,
    ) {
      const avoided = avoidedBy.call(this, name, key)
      if (avoided !== undefined) movedAt.set(key, stage.calls.length)
      return avoided
    })
    onTestFinished(() => spy.mockRestore())
    subscribe(CALL_CHANNELS.attempt, onAttempt)
    onTestFinished(() => void unsubscribe(CALL_CHANNELS.attempt, onAttempt))
  }

  #selectorOf({ options: { balance, zone } }: Call) {
    return this.#stage.caller.registry.internals.lookups.selectorOfCalls('Web', undefined, { balance, zone })
  }

  /** The running servers whose free slot the call must take. A retry may take others too, if it has tried all of these. */
  #serversOf(call: Call): Server[] {
    const { balance, key } = call.options
    const { caller, servers } = this.#stage
    const selector = this.#selectorOf(call)
    const tried = this.#tried.get(call) ?? []
    const isPinned = balance === 'hash' || balance === 'first'
    // An instance with a reduced share is the first one only for that share of the calls.
    const isReduced = ({ returned, instance }: Explanation) =>
      returned && !selector.takers().has(instance!.id)
    if (balance === 'first' && caller.registry.explain('Web', undefined, { balance }).some(isReduced))
      return []
    const hit = isPinned ? selector.choose(key, tried) : undefined
    const own = hit?.ok === true ? hit.service.id : undefined
    // A key that moves after its failures takes a waiting call along only when that has its turn, or the instances change.
    if (call.number < (this.#movedAt.get(key) ?? 0)) return []
    return servers.filter(
      ({ id, handle }) =>
        handle.active && !tried.includes(id) && selector.takers().has(id) && (!isPinned || id === own),
    )
  }

  /** @param isOneEvent - at most one event has changed the lookups since the last check */
  check(isOneEvent: boolean): void {
    const { waiting, servers, net } = this.#stage
    for (const { open } of servers) expect(open.size).toBeLessThanOrEqual(this.#connections)
    const sent = this.#sent.splice(0)
    // A call that tests an outlier is a second event.
    const wasSteady = isOneEvent && sent.every(([call, { id }]) => this.#selectorOf(call).takers().has(id))
    const couldUse = this.#couldUse
    this.#couldUse = new Map(waiting.map((call) => [call, this.#serversOf(call)]))
    for (const [call, usable] of this.#couldUse) {
      const free = usable.find(({ open }) => open.size < this.#connections)
      expect(free?.id, `the call ${call.number} waits beside a free slot`).toBeUndefined()
      const always = usable.filter((server) => couldUse.get(call)?.includes(server))
      const later = sent.find(([{ number }, server]) => number > call.number && always.includes(server))
      if (wasSteady) expect(later?.[0].number, `the call ${call.number} was overtaken`).toBeUndefined()
      expect(net.clock.now()).toBeLessThanOrEqual(call.madeAt + (call.options.deadlineMs ?? Infinity) + 1)
    }
  }
}

test.each(Array.from({ length: effort(1_000, 100) }, (_, at) => at + 1))(
  'the queue follows its model, seed %i',
  (seed) => {
    const connections = 1 + (seed % 3)
    return onStage({ seed, nodes: 2, pool: { connections }, timeoutMs: TIMEOUT_MS }, async (stage) => {
      const { net, caller, servers, calls } = stage
      const { random } = net
      const model = new Model(stage, connections)
      const lookups = [random.pick(LOOKUPS), random.pick(LOOKUPS)]
      const broken = new Set<Server>()
      const listeners = () =>
        (['service_down', 'service_changed'] as const).map((name) => caller.registry.listenerCount(name))
      const listenersBefore = listeners()
      const followers = new Set<unknown>()
      const follow = caller.registry.internals.lookups.follow.bind(caller.registry.internals.lookups)
      vi.spyOn(caller.registry.internals.lookups, 'follow').mockImplementation((onChange) => {
        const stop = follow(onChange)
        followers.add(onChange)
        return () => {
          followers.delete(onChange)
          stop()
        }
      })

      const picks = vi.spyOn(Selector.prototype, 'pickOf').mockClear()
      const begins = vi.spyOn(CallTracker.prototype, 'begin').mockClear()
      const ends = vi.spyOn(CallTracker.prototype, 'end').mockClear()

      const some = <Item>(items: readonly Item[], act: (item: Item) => unknown) =>
        items.length > 0 && act(random.pick(items))
      const active = () => servers.filter(({ handle }) => handle.active)
      const join = () =>
        stage.serve(
          { zone: random.pick(['near', 'far']), weight: random.pick([0, 1, 1, 1, 1, 1]) },
          random.pick([caller, ...stage.nodes]),
        )
      const call = () => {
        const lookup = random.pick(lookups)
        stage.call({
          ...lookup,
          key: lookup.balance === 'hash' ? `user ${random.uint32() % 9}` : undefined,
          retry: { limit: random.pick([0, 0, 2]), afterMs: 0 },
          deadlineMs: random.pick([undefined, undefined, 2_000, 20_000]),
        })
      }
      const answer = () =>
        some(
          servers.filter(({ open }) => open.size > 0),
          (server) => random.pick([...server.open.values()])(broken.has(server) ? 503 : 200),
        )
      const often = { call, answer }
      const rarely = {
        join,
        leave: () => some(active(), ({ handle }) => handle.unregister()),
        drain: () => some(active(), ({ handle }) => void handle.drain()),
        flip: () => some(active(), (server) => broken.delete(server) || broken.add(server)),
        abort: () => some(stage.waiting, ({ aborter }) => aborter.abort()),
        crash: () =>
          some(stage.nodes, (node) => {
            for (const server of servers) if (server.node === node) server.open.clear()
            return node.restart()
          }),
      }

      broken.add(join())
      for (let count = 0; count < 2; count++) join()
      await net.run(2_000)
      for (let step = 0; step < 300; step++) {
        // Servers hang while time passes.
        const ms = random.chance(0.1) ? random.pick([10, 300, 1_000]) : 0
        const [name, act] = random.pick<[string, () => unknown]>(
          Object.entries(random.chance(0.08) ? rarely : often),
        )
        net.note(ms > 0 ? `${ms} ms pass` : name)
        if (ms === 0) await act()
        if (step % 60 === 0) for (let count = 0; count < 10; count++) call()
        await net.run(ms)
        model.check(ms === 0)
      }

      await net.until('all calls end', 60_000, () => calls.every(({ end }) => end !== undefined), 500)
      await net.run(5_000)
      expect(followers.size).toBe(0)
      expect(listeners()).toEqual(listenersBefore)
      expect(calls.flatMap(({ aborter }) => getEventListeners(aborter.signal, 'abort'))).toEqual([])
      // The garbage collector may end unread responses of earlier tests meanwhile.
      const ownEnds = ends.mock.contexts.filter((tracker) => begins.mock.contexts.includes(tracker))
      expect(ownEnds).toHaveLength(picks.mock.calls.length)
      await net.settle(stage.fetch.close())
      await net.settle(Promise.all([caller, ...stage.nodes].map((node) => node.close())))
      await net.run(1_000)
      const { steps } = net.clock
      await net.run(3_600_000)
      expect(net.clock.steps, 'timers were left').toBe(steps)
    })
  },
)
