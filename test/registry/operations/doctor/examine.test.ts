import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import type { ExamineOptions } from '../../../../src/index.ts'
import { cluster, simulate, type SimNode } from '../../../../src/testing/index.ts'
import { examine, summariesOf } from './examined.ts'

const scenario = (run: (a: SimNode, b: SimNode) => Promise<void>) =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await cluster(2, { net })
    await net.run(3_000)
    await run(a!, b!)
  })

test('a healthy, idle cluster is asked once. The result is frozen JSON', () =>
  scenario(async (a, b) => {
    const examination = await examine(a)
    expect(examination).toMatchObject({ by: { id: a.id, name: 'a' }, findings: [], confirmed: true })
    expect(examination.tookMs).toBeLessThan(100)
    expect(examination.views[0]?.nodes).toMatchObject([{ id: b.id, status: 'up', dial: 'accepted' }])
    expect(JSON.parse(JSON.stringify(examination))).toStrictEqual(examination)
    expect([examination, examination.views[1]?.options].map(Object.isFrozen)).toEqual([true, true])
  }))

test('a write on its way is a finding only if there is no time to ask twice', () =>
  scenario(async (a, b) => {
    b.registry.register({ name: 'Mail', version: '1.0.0' })
    const hasty = await examine(a, { timeoutMs: 1_000 })
    expect([hasty.confirmed, hasty.findings[0]?.code]).toEqual([false, 'heads-differ'])
    b.registry.register({ name: 'Orders', version: '1.0.0' })
    const patient = await examine(a)
    expect([patient.confirmed, summariesOf(patient)]).toEqual([true, []])
  }))

test('calls share an examination, and a signal ends only its own wait', () =>
  scenario(async (a) => {
    const controller = new AbortController()
    const [first, second] = [a.registry.examine(), a.registry.examine()]
    const aborted = a.registry.examine({ signal: controller.signal })
    controller.abort(new Error('no time'))
    await expect(aborted).rejects.toThrow('no time')
    expect(await a.net.settle(first)).toBe(await second)
  }))

test('a signal that never aborts keeps no listener', () =>
  scenario(async ({ net, registry }) => {
    const { signal } = new AbortController()
    await net.settle(Promise.all([registry.examine({ signal }), registry.pubsubs(undefined, { signal })]))
    await net.run(0)
    expect(getEventListeners(signal, 'abort')).toEqual([])
  }))

test('calls without a pause stay below the limits of other nodes', () =>
  scenario(async (a) => {
    for (let count = 0; count < 30; count++)
      expect((await examine(a, { timeoutMs: 1_000 })).unanswered).toEqual([])
  }))

test('at most four examinations run, and close ends them at once', () =>
  scenario(async (a, b) => {
    b.stall(60_000)
    const calls = [1, 2, 3, 4, 5].map((at) => a.registry.examine({ timeoutMs: 50_000 + at }))
    const results = Promise.allSettled(calls)
    await a.net.run(100)
    const { registry } = a
    void registry.close()
    const codes = [...Array<string>(4).fill('ROLLCALL_CLOSED'), 'ROLLCALL_LIMIT_EXCEEDED']
    expect(await a.net.settle(results, 10)).toMatchObject(codes.map((code) => ({ reason: { code } })))
    await expect(registry.examine()).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
  }))

test.each([
  { timeoutMs: 999 },
  { timeoutMs: NaN },
  { timeoutMs: '5000' },
  { signal: 1 },
  { timeout: 1 },
  null,
])('the options %j are invalid', (options) =>
  scenario(async (a) => {
    const call = a.registry.examine(options as ExamineOptions)
    await expect(call).rejects.toMatchObject({ code: 'ROLLCALL_INVALID_ARGUMENT' })
  }),
)

test('a node with very many services lists the first 2,000, and counts the rest', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const [a] = await cluster(1, { net })
    for (let at = 5_000; at > 0; at--) a!.registry.register({ name: `s${100_000 + at}`, version: '1.0.0' })
    const { services, omitted } = (await examine(a!)).views[0]!
    expect([services[0]?.name, services.at(-1)?.name, omitted.services]).toEqual([
      's100001',
      's102000',
      3_000,
    ])
  }))
