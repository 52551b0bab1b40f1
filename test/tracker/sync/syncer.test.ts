import { expect, test } from 'vitest'
import type { NodeId } from '../../../src/core/frame.ts'
import type { Channel, ChannelPurpose } from '../../../src/tracker/ports.ts'
import { createTracker } from '../../../src/tracker/tracker.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { encodeSyncMessage } from '../../../src/wire/sync-message.ts'
import { StubTransport } from '../stub-transport.ts'

/** A connection that is silently broken. A channel never opens, and no error is reported. */
class HangingTransport extends StubTransport {
  readonly opening: AbortSignal[] = []

  override open(_peer?: NodeId, purpose?: ChannelPurpose, signal?: AbortSignal): Promise<Channel> {
    if (purpose === 'sync' && signal !== undefined) this.opening.push(signal)
    return new Promise((_resolve, reject) => {
      signal?.addEventListener('abort', () => reject(signal.reason as Error))
    })
  }
}

async function startHanging() {
  const transport = new HangingTransport('a')
  const clock = new VirtualClock()
  const random = new SeededRandom(1)
  const tracker = await createTracker({ transport, clock, random, syncTimeoutMs: 2_000 })
  const problems: string[] = []
  tracker.on('problem', ({ where, error: { code, message } }) => problems.push(`${where} ${code} ${message}`))
  return { transport, clock, tracker, problems }
}

test('a sync fails if its channel does not open within syncTimeoutMs', async () => {
  const { transport, clock, tracker, problems } = await startHanging()
  transport.events?.connected('b')
  await clock.advance(1_999)
  expect(transport.opening.map(({ aborted }) => aborted)).toEqual([false])
  expect(problems).toEqual([])
  await clock.advance(1)
  expect(problems).toEqual(['b ROLLCALL_SYNC_FAILED no channel within 2000 ms'])
  await tracker.close()
})

test('notSubscribed resolves if no channel opens within syncTimeoutMs', async () => {
  const { transport, clock, tracker } = await startHanging()
  let resolved = false
  void transport.events?.notSubscribed('b').then(() => (resolved = true))
  await clock.advance(1_999)
  expect(resolved).toBe(false)
  await clock.advance(1)
  expect(resolved).toBe(true)
  await tracker.close()
})

test('close aborts a channel that is being opened', async () => {
  const { transport, tracker, problems } = await startHanging()
  transport.events?.connected('b')
  await tracker.close()
  expect(transport.opening.map(({ aborted }) => aborted)).toEqual([true])
  expect(problems).toEqual([])
})

/** Every channel receives a message that breaks the protocol of syncs. */
class BreakingTransport extends StubTransport {
  override neighbours(): readonly NodeId[] {
    return ['b']
  }

  override open(): Promise<Channel> {
    return Promise.resolve({
      send: () => Promise.resolve(),
      messages: (async function* () {
        yield await Promise.resolve(encodeSyncMessage({ kind: 'done' }))
      })(),
      close: () => Promise.resolve(),
      abort: () => undefined,
    })
  }
}

test('a sync is repeated soon after the peer has broken the protocol, because its frames are still missing', async () => {
  const transport = new BreakingTransport('a')
  const clock = new VirtualClock()
  const tracker = await createTracker({ transport, clock, random: new SeededRandom(1) })
  const rejected: string[] = []
  tracker.on('rejected', ({ code }) => rejected.push(code))
  transport.events?.connected('b')
  await clock.advance(100)
  expect(rejected).toContain('ROLLCALL_FRAME_INVALID')
  await clock.advance(1_600)
  expect(tracker.diagnostics().syncs.retry.begun).toBe(1)
  await tracker.close()
})
