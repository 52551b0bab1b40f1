import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Store, type PageState } from '../../src/page/data/store.ts'
import type { Instance } from '../../src/registry/api/types.ts'
import { VirtualClock } from '../../src/testing/virtual-clock.ts'
import { instance } from './sample-data.ts'

/** A server whose events and snapshots arrive only when the test says so. */
class Scene {
  readonly clock = new VirtualClock()
  readonly truth = new Map<string, Instance>()
  state: PageState | undefined
  snapshots = 0
  /** The query of each request for an explanation. */
  readonly explained: object[] = []
  #queued = ['event: begin\nid: e:0\ndata: {}\n\n']
  #stream: ReadableStreamDefaultController<Uint8Array> | undefined
  #request:
    | { resolve: (all: Instance[]) => void; reject: (error: Error) => void; taken?: Instance[] }
    | undefined

  constructor() {
    new Store({
      api: {
        events: (_, signal) =>
          Promise.resolve(
            new ReadableStream({
              start: (stream) => {
                this.#stream = stream
                signal.addEventListener('abort', () => {
                  this.#stream = undefined
                  stream.error(signal.reason)
                })
              },
            }),
          ),
        services: () => {
          this.snapshots++
          return new Promise((resolve, reject) => (this.#request = { resolve, reject }))
        },
        levers: () => Promise.resolve([]),
        lastRecords: () => Promise.resolve([]),
        nodes: () => Promise.resolve([]),
        explain: (name, query) => {
          this.explained.push(query)
          return Promise.resolve([
            { instance: instance({ id: 'old', name }), node: 'a', returned: true, reason: 'stale', text: '' },
          ])
        },
      },
      clock: this.clock,
      random: { next: () => 0 },
      onChange: (state) => (this.state = state),
    }).start()
  }

  change(id: string, weight: number): void {
    const changed = instance({ id, weight })
    if (weight === 0) this.truth.delete(id)
    else this.truth.set(id, changed)
    this.#queued.push(
      `event: ${weight === 0 ? 'service_down' : 'service_up'}\ndata: ${JSON.stringify({ instance: changed })}\n\n`,
    )
  }

  becomeStale(name: string): void {
    this.#queued.push(`event: service_stale\ndata: ${JSON.stringify({ name })}\n\n`)
  }

  readonly steps = {
    deliver: () =>
      this.#stream?.enqueue(
        new TextEncoder().encode(`event: status\ndata: {"levers": []}\n\n${this.#queued.splice(0).join('')}`),
      ),
    overflow: () => void (this.#queued = ['event: reset\nid: e:1\ndata: {}\n\n']),
    take: () => {
      if (this.#request) this.#request.taken ??= [...this.truth.values()]
    },
    answer: () => this.#request?.taken && this.#request.resolve(this.#request.taken),
    fail: () => this.#request?.reject(new Error('not now')),
  }

  /** Lets everything arrive, for 6 s. */
  async settle(): Promise<void> {
    for (let turn = 0; turn < 12; turn++) {
      for (const step of ['deliver', 'take', 'answer'] as const) this.steps[step]()
      await this.clock.advance(500)
    }
  }
}

const weights = (instances: Iterable<Instance> = []): string[] =>
  [...instances].map(({ id, weight }) => `${id} ${weight}`).sort()

test('the page ends with the instances of the server, in whatever order snapshots, events and resets arrive', async () => {
  const step = fc.oneof(
    fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.nat(3)),
    fc.constantFrom(...(['deliver', 'overflow', 'take', 'answer', 'fail'] as const)),
    fc.constantFrom(...(['deliver', 'take'] as const)),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 25, size: 'max' }), async (steps) => {
      const scene = new Scene()
      for (const each of steps) {
        if (typeof each === 'string') scene.steps[each]()
        else scene.change(...each)
        await scene.clock.advance(300)
      }
      await scene.settle()
      expect(weights(scene.state?.instances)).toEqual(weights(scene.truth.values()))
      expect(scene.state).toMatchObject({ link: { kind: 'open' }, isSynced: true, problem: '' })
    }),
  )
})

test('changes cause no further snapshot, and only the newest 200 events are kept', async () => {
  const scene = new Scene()
  await scene.settle()
  for (let at = 1; at <= 300; at++) scene.change(`i${at}`, 1)
  await scene.settle()
  expect([scene.snapshots, scene.state?.instances?.length, scene.state?.events.length]).toEqual([1, 300, 200])
  expect(scene.state?.events[0]?.number).toBe(300)
})

test('of a stale service the page reads only the stale instances, and again only after its own changes', async () => {
  const scene = new Scene()
  scene.becomeStale('Other')
  await scene.settle()
  scene.change('a', 1)
  scene.steps.deliver()
  await scene.clock.advance(1_000)
  expect(scene.explained).toEqual([{ stale: 'keep-last', reason: 'stale' }])
  scene.becomeStale(instance({}).name)
  await scene.settle()
  scene.explained.length = 0
  scene.change('a', 2)
  scene.steps.deliver()
  await scene.clock.advance(1_000)
  expect(scene.explained).toHaveLength(2)
})

test('a server that freezes is shown as lost within 5 s, and that time stays while the page retries', async () => {
  const scene = new Scene()
  await scene.settle()
  scene.steps.deliver()
  await scene.clock.advance(3_500)
  expect(scene.state?.link.kind).toBe('open')
  await scene.clock.advance(1_000)
  const lost = scene.state?.link
  expect(lost).toMatchObject({ kind: 'lost', reason: 'the server stopped sending data' })
  // Each new stream opens, but brings no data.
  await scene.clock.advance(31_500)
  expect(scene.state?.link).toEqual(lost)
})
