import { expect, test } from 'vitest'
import { play } from '../promises/play.ts'
import { realStage } from '../promises/real-stage.ts'
import { STORIES } from '../promises/stories.ts'
import { SLACK_MS } from './host.ts'
import { describeFaults } from './suite.ts'

describeFaults('the promises of liveness hold on real hosts', () => {
  test.each(Object.entries(STORIES))('when %s', async (_, story) => {
    expect(await play(story, { ...(await realStage(story)), slackMs: SLACK_MS })).toBeUndefined()
  })
})
