import { describe, expect, test } from 'vitest'
import { drawDay } from '../promises/day.ts'
import type { Step, Story } from '../promises/story.ts'
import { compareDays } from './days.ts'
import type { Figures } from './figures.ts'
import { playDay } from './play-day.ts'

const dayWith = (...steps: Step[]): Story => ({
  seed: 1,
  size: 4,
  reach: 'all to all',
  hubs: 1,
  wall: 'drops',
  maxBackoffMs: 30_000,
  options: Array.from({ length: 4 }, () => ({ profile: 'default' })),
  steps,
})

test('the figures tell a kill from a lost host, and the packets tell two days apart', async () => {
  const kill = dayWith({ atMs: 0, do: 'kill', host: 3 })
  const [killed, again] = [await playDay(kill), await playDay(kill)]
  const lost = await playDay(dayWith({ atMs: 0, do: 'loseHost', host: 3 }))
  expect(killed.figures.killed).toSatisfy((seconds) => seconds > 0 && seconds < 0.5)
  expect(lost.figures.listed).toSatisfy((seconds) => seconds > 20 && seconds < 35)
  expect([lost.figures.killed, killed.broken, lost.broken]).toEqual([0, undefined, undefined])
  expect(again.packets).toBe(killed.packets)
  expect(lost.packets).not.toBe(killed.packets)
})

describe('a comparison', () => {
  const SEED = Array.from({ length: 20 }, (_, seed) => seed).find((seed) =>
    drawDay(seed).steps.some((step) => step.do === 'kill'),
  )!
  const CALM: Figures = {
    listed: 0,
    killed: 0,
    stopped: 0,
    silentShare: 0,
    falseDowns: 0,
    suspicions: 0,
    quietSuspicions: 0,
    failingDials: 0,
    messages: 100,
    ready: 0,
  }
  const versionWith = (outcomeOf: (day: Story) => object) => ({
    folder: () => Promise.resolve(''),
    play: (day: Story) => Promise.resolve({ figures: CALM, packets: 'same', ...outcomeOf(day) }),
  })
  async function compare(outcomeOf: (day: Story) => object) {
    const lines: string[] = []
    const [before, after] = [versionWith(() => ({})), versionWith(outcomeOf)]
    const isGood = await compareDays({
      before,
      after,
      seeds: [SEED],
      shortening: Infinity,
      print: (line) => lines.push(line),
    })
    return { isGood, text: lines.join('\n') }
  }
  const SLOW = { figures: { ...CALM, killed: 30 }, packets: 'other' }

  test('says that nothing has changed', async () => {
    const { isGood, text } = await compare(() => ({}))
    expect([isGood, text]).toEqual([true, expect.stringContaining('All packets were identical.')])
  })

  test('prints a worse day with only the step that matters', async () => {
    const { isGood, text } = await compare(({ steps }) =>
      steps.some((step) => step.do === 'kill') ? SLOW : {},
    )
    expect([isGood, text.match(/do:\w+/g)]).toEqual([false, ['do:kill']])
    expect(text).toContain(`day ${SEED} is clearly worse: killed 0 → 30`)
  })

  test('does not count a day that was worse by chance', async () => {
    const { isGood, text } = await compare(({ seed }) => (seed === SEED ? SLOW : {}))
    expect([isGood, text]).toEqual([true, expect.stringContaining('The packets differed on 1 days.')])
  })

  test('fails for a broken promise', async () => {
    const { isGood, text } = await compare(() => ({ broken: 'P1 at 5 ms' }))
    expect([isGood, text]).toEqual([false, expect.stringContaining(`day ${SEED} breaks P1`)])
  })
})
