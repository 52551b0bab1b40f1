import { describe, expect, test } from 'vitest'
import { allSee, cluster, STACKS, print, start, startProcess, useProcesses, withDefaults } from './cluster.ts'
import type { Child } from './fleet.ts'
import type { ChildCommands } from './child.ts'

useProcesses()

/**
 * Checks that the process ends soon after `closedAt`. It prints the time itself, as the parent notices the end late.
 */
async function expectEnd(
  child: Child<ChildCommands>,
  {
    closedAt,
    waitedMs,
    left,
  }: { readonly closedAt: number; readonly waitedMs: number; readonly left: readonly string[] },
): Promise<void> {
  expect(await child.ended).toMatchObject({ code: 0, signal: null })
  const [, at, waited] = /^exit at (\S+), waited (\S+)$/m.exec(child.lines.join('\n')) ?? []
  const afterMs = Number(at) - closedAt - (Number(waited) - waitedMs)
  print('time from close to the end of the process, without waiting for a CPU', [afterMs])
  // An idle machine takes 100 ms. Timers that libp2p leaves behind would last a second.
  expect(afterMs).toBeLessThan(500)
  // Timers are allowed here, because a long one would delay the end of the process.
  expect(left.filter((each) => each !== 'Timeout')).toEqual([])
}

async function closeAndExpectEnd(child: Child<ChildCommands>): Promise<number> {
  const closed = await child.ask('close')
  expect(closed.same).toBe(true)
  await expectEnd(child, closed)
  return closed.tookMs
}

describe.each(STACKS.slice(0, 2))('$title', ({ stacks }) => {
  const [stack] = stacks

  test('a node with neighbours closes, and its process ends', async () => {
    const [first, second] = await cluster(2, stacks)
    print('close took', [await closeAndExpectEnd(second!.child)])
    await allSee([first!], 'shared', [first!])
    print('close without neighbours took', [await closeAndExpectEnd(first!.child)])
  })

  test('a node closes in time when a neighbour hangs', async () => {
    const [first, second] = await cluster(2, stacks, { tracker: { leaveTimeoutMs: 1_000 } })
    second!.child.signal('SIGSTOP')
    const tookMs = await closeAndExpectEnd(first!.child)
    print('close took', [tookMs])
    // leaveTimeoutMs is 1 s, and stopping libp2p may take another.
    expect(tookMs).toBeLessThan(3_000)
  })

  test('a node closes while it dials seeds that do not answer', async () => {
    const frozen = await start({ stack, name: 'frozen' })
    frozen.child.signal('SIGSTOP')
    const node = await start({ stack, name: 'node', join: [frozen.address, '127.0.0.1:1'] })
    await node.child.waitFor('problem')
    await closeAndExpectEnd(node.child)
  })

  test('a node closes at once after its start', async () => {
    const seed = await start({ stack, name: 'seed' })
    const child = startProcess()
    await expectEnd(
      child,
      await child.ask('openAndClose', withDefaults({ stack, name: 'brief', join: [seed.address] })),
    )
    expect(seed.child.find('error')).toBeUndefined()
  })
})
