import type { ServerResponse } from 'node:http'
import { describe, expect, test } from 'vitest'
import { createFetch } from '../../src/calls/http/index.ts'
import type { Registry, ServiceSpec } from '../../src/index.ts'
import { serve } from '../../src/service/index.ts'
import { cluster, simulate } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'

type Sleep = (ms: number) => Promise<void>
type Answer = (response: ServerResponse, sleep: Sleep) => unknown

const answersAfter =
  (ms: number): Answer =>
  (response, sleep) =>
    sleep(ms).then(() => response.end('done'))
const hangs: Answer = () => undefined
const streams: Answer = (response) => response.write('half')

interface Story {
  readonly declared?: Partial<ServiceSpec>
  readonly answers: readonly Answer[]
  /** How long the requests are open before the stop. */
  readonly earlierMs?: number
  readonly stop?: (registry: Registry, after: () => void) => Promise<void>
}

/** Returns how each call has ended, and when `after` began, in half seconds since the stop. */
async function play({
  declared = { timeoutMs: 15_000 },
  answers,
  earlierMs = 0,
  stop = (registry, after) => registry.shutdown({ after }),
}: Story) {
  const seen = { results: [] as string[], afterAt: NaN, warnings: [] as string[] }
  await simulate({ seed: 1, delayMs: [1, 1] }, async (net) => {
    const { logger, warnings } = keptLog()
    const [caller, server] = await cluster(2, { net, each: (at) => (at === 1 ? { logger } : {}) })
    const sleep: Sleep = (ms) => new Promise((resolve) => void net.clock.setTimer(resolve, ms))
    const definition = { name: 'Reports', version: '1.0.0', ...declared }
    await net.settle(
      serve(server.registry, definition, ({ url = '' }, response) =>
        answers[Number(url.slice(1))]!(response, sleep),
      ),
    )
    const fetch = createFetch(caller.registry, { timeoutMs: 60_000 })
    const calls = answers.map((_, index) =>
      fetch(`service://Reports/${index}`, { method: 'POST' })
        .then((response) => response.text())
        .catch(() => 'cut'),
    )
    await net.run(50 + earlierMs)
    const began = net.clock.now()
    const after = () => void (seen.afterAt = Math.round((net.clock.now() - began) / 500) * 500)
    await net.settle(stop(server.registry, after), 100_000)
    seen.results = await net.settle(Promise.all(calls), 100_000)
    seen.warnings = warnings
  })
  return seen
}

describe('a stop with the default graceMs', () => {
  test('waits for a request within the timeoutMs of its service, and ends with it', async () => {
    expect(await play({ answers: [answersAfter(12_000)] })).toEqual({
      results: ['done'],
      afterAt: 12_000,
      warnings: [],
    })
  })

  test.each([
    [5_000, 7_000],
    [12_000, 12_000],
  ])(
    'waits for a function with a timeoutMs of %i until %i ms, whatever others have',
    async (timeoutMs, afterAt) => {
      const declared = {
        timeoutMs: 20_000,
        functions: { '0/0': { timeoutMs }, 'export/0': { timeoutMs: 60_000 } },
      }
      expect(await play({ declared, answers: [hangs] })).toMatchObject({ results: ['cut'], afterAt })
    },
  )

  test('takes the longest timeoutMs of the functions if the path names none', async () => {
    const declared = { functions: { 'make/0': { timeoutMs: 15_000 } } }
    expect(await play({ declared, answers: [answersAfter(12_000)] })).toMatchObject({ results: ['done'] })
  })

  test('waits for a request whose headers are set, but not sent', async () => {
    const answer: Answer = (response, sleep) => answersAfter(12_000)(response.writeHead(200), sleep)
    expect(await play({ answers: [answer] })).toMatchObject({ results: ['done'] })
  })

  test('lets the handler finish after its late response', async () => {
    const answer: Answer = async (response, sleep) => {
      await answersAfter(12_000)(response, sleep)
      await sleep(500)
    }
    expect(await play({ answers: [answer] })).toEqual({ results: ['done'], afterAt: 12_500, warnings: [] })
  })

  test.each([
    ['the default timeoutMs', { declared: {} }, 7_000],
    ['a timeoutMs of 15 s', {}, 15_000],
    ['a timeoutMs of 15 s, of which 4 s have passed', { earlierMs: 4_000 }, 11_000],
    ['a timeoutMs of a minute', { declared: { timeoutMs: 60_000 } }, 25_000],
  ])('cuts a request that hangs, with %s', async (_, story, afterAt) => {
    expect(await play({ ...story, answers: [hangs] })).toEqual({
      results: ['cut'],
      afterAt,
      warnings: [expect.stringContaining('cuts 1 open request')],
    })
  })

  test('is not extended by a stream', async () => {
    expect(await play({ answers: [streams] })).toMatchObject({ results: ['cut'], afterAt: 7_000 })
  })

  test('cuts streams a second after the last response has begun', async () => {
    const streamsLate: Answer = (response, sleep) => sleep(10_000).then(() => response.write('half'))
    expect(await play({ answers: [streams, answersAfter(9_000), streamsLate] })).toMatchObject({
      results: ['cut', 'done', 'cut'],
      afterAt: 11_000,
    })
  })

  test('lets after wait for the request at close() too', async () => {
    const stop: Story['stop'] = (registry, after) =>
      Promise.all([registry.shutdown({ after }), registry.close()]).then(() => undefined)
    expect(await play({ answers: [answersAfter(12_000)], stop })).toEqual({
      results: ['done'],
      afterAt: 12_000,
      warnings: [],
    })
  })
})

test.each([7_000, 10_000])(
  'a graceMs of %i is exact, also beside a stop with the default',
  async (graceMs) => {
    const stop: Story['stop'] = (registry, after) => {
      void registry.shutdown()
      return registry.shutdown({ graceMs, after })
    }
    expect(await play({ answers: [answersAfter(12_000)], stop })).toMatchObject({
      results: ['cut'],
      afterAt: graceMs,
    })
  },
)
