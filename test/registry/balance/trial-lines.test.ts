import { expect, test } from 'vitest'
import { NEW, OLD, setUp, type End } from './caller.ts'

const MINUTE_MS = 60_000

async function rareCaller(versions: string[], options = {}) {
  const made = await setUp(versions, options)
  /** Makes one call a minute, and returns how many each instance got. */
  async function callRarely(count: number, answer: (at: number) => End) {
    const loads = versions.map(() => 0)
    for (let done = 0; done < count; done++) {
      loads[made.call(1, answer).indexOf(1)]!++
      await made.clock.advance(MINUTE_MS)
    }
    return loads
  }
  return { ...made, callRarely }
}

const sum = (loads: number[]) => loads.reduce((a, b) => a + b)
const onlyFirstWorks = (at: number): End => (at === 0 ? 'ok' : 'error')

test.each([
  ['a broken instance', [OLD, OLD]],
  ['two instances of a broken release', [OLD, NEW, NEW]],
  ['five broken instances', [OLD, OLD, OLD, OLD, OLD, OLD]],
])('at one call a minute, a tenth of the calls test %s', async (_, versions) => {
  const { callRarely } = await rareCaller(versions)
  await callRarely(100, onlyFirstWorks)
  const [, ...trials] = await callRarely(200, onlyFirstWorks)
  expect(sum(trials)).toBeLessThanOrEqual(20)
  expect(Math.min(...trials)).toBeGreaterThanOrEqual(Math.floor(14 / trials.length))
})

test('a repaired instance comes back while another one stays broken', async () => {
  const { callRarely, outliers } = await rareCaller([OLD, OLD, OLD])
  await callRarely(100, onlyFirstWorks)
  const secondIsBroken = (at: number): End => (at === 1 ? 'error' : 'ok')
  await callRarely(25, secondIsBroken)
  expect(outliers()).toBeLessThanOrEqual(1)
  expect((await callRarely(100, secondIsBroken))[2]).toBeGreaterThanOrEqual(40)
})

test('if the last working instance fails too, the calls find the one that is repaired', async () => {
  const { callRarely } = await rareCaller([OLD, NEW, NEW])
  await callRarely(100, onlyFirstWorks)
  expect(sum(await callRarely(50, () => 'error'))).toBe(50)
  const thirdWorks = (at: number): End => (at === 2 ? 'ok' : 'error')
  await callRarely(50, thirdWorks)
  expect((await callRarely(100, thirdWorks))[2]).toBeGreaterThanOrEqual(90)
})

/** All instances but the first have failed their first trial, which began a pause of 2 s. */
async function afterFailedTrials(count: number, options = {}) {
  const made = await setUp(Array<string>(count + 1).fill(OLD), options)
  const callAt = (at: number, end: 'ok' | 'error', times = 1) => {
    for (let done = 0; done < times; done++)
      made.registry.acquire('Web', OLD, { metadata: { at } }).report(end)
  }
  for (let at = 1; at <= count; at++) callAt(at, 'error', 5)
  await made.clock.advance(1_000)
  for (let at = 1; at <= count; at++) callAt(at, 'error')
  return { ...made, callAt }
}

test('the pauses of a busy caller end by time alone', async () => {
  const { callAt, clock, outliers } = await afterFailedTrials(3)
  callAt(0, 'ok', 30)
  await clock.advance(1_999)
  expect(outliers()).toBe(3)
  await clock.advance(1)
  expect(outliers()).toBe(0)
})

test('the tenth call to the service ends a pause whose time is over, and other services do not count', async () => {
  const { registry, callAt, clock, outliers } = await afterFailedTrials(1)
  registry.register({ name: 'Other', version: OLD })
  await clock.advance(MINUTE_MS)
  for (let done = 0; done < 20; done++) registry.acquire('Other').report('ok')
  callAt(0, 'ok', 9)
  expect(outliers()).toBe(1)
  registry.acquire('Web', OLD).release()
  expect(outliers()).toBe(0)
})

test('an instance that has gone takes no turn from the others', async () => {
  const { registrations, callAt, clock, outliers } = await afterFailedTrials(2)
  registrations[1]!.unregister()
  await clock.advance(MINUTE_MS)
  expect(outliers()).toBe(1)
  callAt(0, 'ok', 10)
  expect(outliers()).toBe(0)
})

test('without safeRollouts, a pause ends by time alone', async () => {
  const { clock, outliers } = await afterFailedTrials(1, { safeRollouts: false })
  expect(outliers()).toBe(1)
  await clock.advance(2_000)
  expect(outliers()).toBe(0)
})
