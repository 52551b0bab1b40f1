import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { VirtualClock } from '../../src/testing/virtual-clock.ts'

/** Resolves after a chain of `length` promises. */
async function promiseChain(length: number): Promise<void> {
  for (let turn = 0; turn < length; turn += 1) await Promise.resolve()
}

describe('VirtualClock', () => {
  test('runs timers in order of their time, then of their creation', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(20), { maxLength: 40 }), async (delays) => {
        const clock = new VirtualClock()
        const ran: [number, number][] = []
        delays.forEach((ms, index) => clock.setTimer(() => ran.push([clock.now(), index]), ms))
        await clock.advance(20)
        const expected = delays.map((ms, index): [number, number] => [ms, index])
        expect(ran).toEqual(expected.sort((a, b) => a[0] - b[0] || a[1] - b[1]))
        expect(clock.now()).toBe(20)
      }),
    )
  })

  test('does not run timers that are due later or cancelled', async () => {
    const clock = new VirtualClock()
    const ran: string[] = []
    clock.setTimer(() => ran.push('late'), 11)
    const cancelled = clock.setTimer(() => ran.push('cancelled'), 5)
    clock.setTimer(() => cancelled.cancel(), 4)
    clock.setTimer(() => ran.push('edge'), 10)
    await clock.advance(10)
    expect(ran).toEqual(['edge'])
    await clock.advance(1)
    expect(ran).toEqual(['edge', 'late'])
  })

  test('a timer that a callback sets runs in the same advance if it is due', async () => {
    const clock = new VirtualClock()
    let count = 0
    const tick = (): void => {
      count += 1
      clock.setTimer(tick, 10)
    }
    clock.setTimer(tick, 10)
    await clock.advance(1_000)
    expect(count).toBe(100)
  })

  test('all promises settle between two callbacks, even long chains', async () => {
    const clock = new VirtualClock()
    const seen: string[] = []
    for (const name of ['a', 'b']) {
      clock.setTimer(() => {
        void promiseChain(10_000).then(() => seen.push(`${name} at ${clock.now()}`))
      }, 5)
    }
    clock.setTimer(() => seen.push('c'), 5)
    await clock.advance(6)
    expect(seen).toEqual(['a at 5', 'b at 5', 'c'])
  })

  test('two clocks that advance at the same time do not disturb each other', async () => {
    const seen: string[] = []
    const advance = async (name: string): Promise<void> => {
      const clock = new VirtualClock()
      for (let at = 1; at <= 100; at++)
        clock.setTimer(() => {
          seen.push(`${name} starts`)
          void promiseChain(100).then(() => seen.push(`${name} ends`))
        }, at)
      await clock.advance(100)
    }
    await Promise.all([advance('a'), advance('b')])
    expect(seen).toEqual(Array(100).fill(['a starts', 'a ends', 'b starts', 'b ends']).flat())
  })

  test('promises settle before the first callback and after the last one', async () => {
    const clock = new VirtualClock()
    const seen: string[] = []
    void promiseChain(1_000).then(() => {
      clock.setTimer(() => {
        void promiseChain(1_000).then(() => seen.push('settled'))
      }, 1)
    })
    await clock.advance(1)
    expect(seen).toEqual(['settled'])
  })

  test('a callback that throws stops the clock at its time, and the clock can continue', async () => {
    const clock = new VirtualClock()
    let later = false
    clock.setTimer(() => {
      throw new Error('boom')
    }, 5)
    clock.setTimer(() => (later = true), 6)
    await expect(clock.advance(10)).rejects.toThrow('boom')
    expect(clock.now()).toBe(5)
    await clock.advance(1)
    expect(later).toBe(true)
  })

  test('refuses to advance twice at the same time', async () => {
    const clock = new VirtualClock()
    const first = clock.advance(1)
    expect(() => clock.advance(1)).toThrow('already advancing')
    await first
  })

  test('a jump of the wall clock, of one node or of all, does not change monotonic time', async () => {
    const clock = new VirtualClock()
    const [a, b] = [clock.node(), clock.node()]
    const start = clock.wallNow()
    a.jumpWall(3_600_000)
    clock.jumpWall(-1_000)
    await clock.advance(7)
    expect([a.wallNow() - start, b.wallNow() - start]).toEqual([3_600_000 - 1_000 + 7, -1_000 + 7])
    expect([a.now(), b.now(), clock.now()]).toEqual([7, 7, 7])
  })

  test('a stalled node runs its timers late but in order, and other nodes continue', async () => {
    const clock = new VirtualClock()
    const [a, b] = [clock.node(), clock.node()]
    const ran: string[] = []
    a.setTimer(() => {
      ran.push(`a2 at ${clock.now()}`)
      a.setTimer(() => ran.push(`a after at ${clock.now()}`), 0)
    }, 2)
    a.setTimer(() => ran.push(`a1 at ${clock.now()}`), 1)
    a.setTimer(() => ran.push(`a9 at ${clock.now()}`), 9)
    a.setTimer(() => ran.push(`a10 at ${clock.now()}`), 10)
    b.setTimer(() => ran.push(`b at ${clock.now()}`), 3)
    a.stall(10)
    await clock.advance(20)
    expect(ran).toEqual(['b at 3', 'a1 at 10', 'a2 at 10', 'a9 at 10', 'a10 at 10', 'a after at 10'])
  })

  test('a killed node runs no timers', async () => {
    const clock = new VirtualClock()
    const node = clock.node()
    const ran: string[] = []
    node.setTimer(() => ran.push('before'), 1)
    node.setTimer(() => ran.push('after'), 3)
    await clock.advance(2)
    node.kill()
    node.setTimer(() => ran.push('set after'), 0)
    await clock.advance(5)
    expect(ran).toEqual(['before'])
  })
})
