import { expect, test } from 'vitest'
import type { NodeId } from '../../../src/core/frame.ts'
import { Membership } from '../../../src/core/membership.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import type { Conflicts } from '../../../src/tracker/membership/conflicts.ts'
import { DialChecks } from '../../../src/tracker/membership/dial-checks.ts'
import { TRACKER_DEFAULTS } from '../../../src/tracker/options.ts'
import type { Clock, Liveness, Transport } from '../../../src/tracker/ports.ts'
import { StubTransport } from '../stub-transport.ts'

const NO_CONFLICTS = {
  isAtOurPlace: () => false,
  isNeighbour: () => false,
} as Partial<Conflicts> as Conflicts

class CountingTransport extends StubTransport {
  checks = 0

  override checkAlive(peer: NodeId): Promise<Liveness> {
    this.checks++
    return super.checkAlive(peer)
  }
}

const checksOf = (clock: Clock, transport: Transport): DialChecks =>
  new DialChecks(
    { clock, transport, probeTimeoutMs: 1_000 },
    new Membership(TRACKER_DEFAULTS),
    NO_CONFLICTS,
    () => undefined,
  )

test('claims about the place of a node dial it once in 5 s, without a timer that would keep the process running', async () => {
  const time = new VirtualClock()
  const clock = {
    now: () => time.now(),
    wallNow: () => time.wallNow(),
    setTimer: () => {
      throw new Error('a timer')
    },
  }
  const transport = new CountingTransport()
  const checks = checksOf(clock, transport)
  for (const [ms, dials] of [
    [0, 1],
    [4_999, 1],
    [1, 2],
  ] as const) {
    await time.advance(ms)
    checks.placeClaimed('b')
    expect(transport.checks).toBe(dials)
  }
})

test('invented nodes cannot make a check wait for minutes', async () => {
  const transport = new StubTransport()
  transport.checkAlive = () => new Promise(() => undefined)
  const time = new VirtualClock()
  const checks = checksOf(time, transport)
  for (let n = 0; n < 1_000; n++) void checks.isAlive(`invented ${n}`)
  expect(await checks.isAlive('real')).toBe(false)
})
