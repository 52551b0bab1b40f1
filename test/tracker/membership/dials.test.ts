import { expect, onTestFinished, test, vi } from 'vitest'
import { newMember } from '../../../src/core/life/member.ts'
import { Dials } from '../../../src/tracker/membership/dials.ts'
import { StubTransport } from '../stub-transport.ts'

const member = (node: string, incarnation = 1) =>
  newMember(node, { incarnation, beat: 1, promiseMs: 1, heardAt: 0 })

test('invented nodes cannot make a dial wait for minutes, or delay the dial after a hint', async () => {
  const transport = new StubTransport()
  const checkAlive = vi.spyOn(transport, 'checkAlive').mockReturnValue(new Promise(() => undefined))
  const dials = new Dials(transport)
  for (let n = 0; n < 1_000; n++) void dials.dial(member(`invented ${n}`), 'queued')
  await expect.poll(() => checkAlive).toHaveBeenCalledTimes(16)
  expect(dials.dial(member('real'), 'queued')).toBeUndefined()
  void dials.dial(member('real'), 'port')
  expect(checkAlive).toHaveBeenLastCalledWith('real', true)
})

test('all queued dials get their turn, and only those of one incarnation share it', async () => {
  // The fake timers of Jest do this. A queue that uses the global function then starts no waiting task.
  vi.stubGlobal('queueMicrotask', () => undefined)
  onTestFinished(() => void vi.unstubAllGlobals())
  const transport = new StubTransport()
  const checkAlive = vi.spyOn(transport, 'checkAlive')
  const dials = new Dials(transport)
  await Promise.all(Array.from({ length: 100 }, async (_, n) => dials.dial(member('b', n % 50), 'queued')))
  expect(checkAlive).toHaveBeenCalledTimes(50)
  await dials.dial(member('b'), 'queued')
  expect(checkAlive).toHaveBeenCalledTimes(51)
  expect(checkAlive).toHaveBeenLastCalledWith('b', false)
})

test.each([
  ['refused', () => Promise.resolve(true), 'refused'],
  ['unknown', () => Promise.resolve(true), 'alive'],
  ['unknown', () => Promise.resolve(false), 'unknown'],
  ['unknown', () => Promise.resolve(undefined), 'alive'],
  ['unknown', undefined, 'alive'],
] as const)(
  'a dial that is %s counts as accepted unless a check of the addresses fails: %#',
  async (found, isAccepting, result) => {
    const transport = Object.assign(new StubTransport(), { isAccepting })
    const checkAlive = vi.spyOn(transport, 'checkAlive').mockResolvedValue(found)
    expect(await new Dials(transport).dial(member('b'), 'accepted')).toBe(result)
    expect(checkAlive.mock.calls).toEqual([['b', true]])
  },
)
