import { expect, test } from 'vitest'
import { differences } from './judge.ts'
import { drawStory } from './story.ts'

const outcome = (stopMs: number, wallMs = stopMs) => ({
  lines: [],
  errors: '',
  end: 0,
  stopMs,
  wallMs,
  results: {},
  lateStates: [],
})

test('a stop is worse if it takes over 1.5 s longer than on the release', () => {
  expect(differences(drawStory(29), outcome(3_850), outcome(5_350))).toEqual([])
  expect(differences(drawStory(29), outcome(3_850), outcome(5_351))).toEqual(['it took 5351 ms, not 3850'])
})

test('a stop is not worse because the machine was busy on one side', () => {
  expect(differences(drawStory(29), outcome(3_850, 5_750), outcome(5_750))).toEqual([])
  expect(differences(drawStory(29), outcome(1_000), outcome(1_500, 3_500))).toEqual([])
})
