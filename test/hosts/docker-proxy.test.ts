import { relative } from 'node:path'
import { expect, test } from 'vitest'
import { COMMAND, start } from '../console/processes.ts'
import { whyNoEngine } from '../docker/real-engine.ts'
import { mustSkip } from '../support/programs.ts'

test('the example calls three containers through the proxy, and loses no call when one is killed', async ({
  skip,
}) => {
  skip(mustSkip('the example docker-proxy is skipped', whyNoEngine('docker')))
  const run = start('bash', ['examples/docker-proxy/run.sh'], {
    // The script splits this at spaces, and the path of the clone may have some.
    ROLLCALL: `node ${relative('.', COMMAND[0]!)}`,
  })
  expect(await run.code, run.errors()).toBe(0)
  const answers = (step: string) =>
    new RegExp(`^${step}: +(.*)$`, 'm').exec(run.out())?.[1]?.split(' ').sort()
  expect(answers('three containers')).toEqual(['blue', 'blue', 'green', 'green', 'red', 'red'])
  expect(new Set(answers('green is killed'))).toEqual(new Set(['blue', 'red']))
})
