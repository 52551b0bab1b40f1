import { constants } from 'node:os'
import { expect, test } from 'vitest'
import { isStopSignal } from '../../src/docker/stop-signal.ts'

const ALL = Array.from({ length: 64 }, (_, index) => index + 1)

/** The signals that make a container with this stop signal drain. */
const draining = (StopSignal: string | number | undefined): Set<number> =>
  new Set(
    ALL.filter((signal) =>
      isStopSignal(
        { id: 'c1', action: 'kill', signal },
        { Id: 'c1', Config: StopSignal === undefined ? {} : { StopSignal } },
      ),
    ),
  )

test.each([
  [undefined, 15],
  ['', 15],
  [0, 15],
  ['SIGNOTHING', 15],
  ['SIGQUIT', 3],
  ['sigint', 2],
  ['Winch', 28],
  ['SIGCLD', 17],
  ['2', 2],
  ['+03', 3],
  [37, 37],
  ['RTMIN', 34],
  ['SIGRTMIN+3', 37],
  ['sigrtmax-14', 50],
  ['SIGRTMAX', 64],
])('the stop signal %j is number %i, and SIGKILL counts too', (written, number) => {
  expect(draining(written)).toEqual(new Set([number, 9]))
})

test.runIf(process.platform === 'linux')('each name has the number that Linux gives it', () => {
  for (const [name, number] of Object.entries(constants.signals))
    expect(draining(name), name).toEqual(new Set([number, 9]))
})
