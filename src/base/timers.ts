import { performance as realPerformance } from 'node:perf_hooks'
import * as timers from 'node:timers'
import { outsideRequests } from './context.ts'

// These replace the global functions, which belong to the program. A test may put fakes in their place, and later drop all
// that waits for them. So each fake timer gets a real spare, which takes over when the fakes are gone.

const real = { ...timers }

/** Those of Node, also if a test fakes the global ones. */
export const realTimers: Pick<typeof timers, 'setTimeout' | 'clearTimeout'> = real

/** Resolves in a later turn of the event loop, also if a test fakes the timers. */
export const nextTurn = (): Promise<void> => new Promise((resolve) => real.setImmediate(resolve))

/** The function that cancels a spare and its fake timer. */
const cancels = new WeakMap<object, ClearTimer>()
/** A timer that a real timer sets is real too. So a test that runs all its timers does not run periodic work for ever. */
let isInRealTimer = false

function runReal(callback: () => void): void {
  isInRealTimer = true
  try {
    callback()
  } finally {
    isInRealTimer = false
  }
}

type Kind = 'Timeout' | 'Interval' | 'Immediate'
type SetTimer = (callback: () => void, ms?: number) => { unref?(): unknown }
type ClearTimer = (timer: unknown) => void

function timersOf<Timer extends object>(
  kind: Kind,
): readonly [set: (callback: () => void, ms?: number) => Timer, clear: (timer: Timer | undefined) => void] {
  const [setName, clearName] = [`set${kind}`, `clear${kind}`] as const
  const [setReal, clearReal] = [real[setName] as SetTimer, real[clearName] as ClearTimer]
  const clear = (timer: Timer | undefined): void => {
    if (timer !== undefined) (cancels.get(timer) ?? clearReal)(timer)
  }
  const withSpare = (setFake: SetTimer, callback: () => void, ms = 0): Timer => {
    const clearFake = globalThis[clearName] as ClearTimer
    const isFaked = (): boolean => globalThis[setName] === setFake
    let isCancelled = false
    const cancel = (): void => {
      isCancelled = true
      real.clearInterval(spare)
      if (isFaked()) clearFake(fake)
    }
    const fire = (): void => {
      if (isCancelled) return
      if (kind !== 'Interval') cancel()
      callback()
    }
    const fake = setFake(fire, ms)
    // The spare decides whether the process stays alive, but not for fakes that are never removed.
    if (kind !== 'Immediate') fake.unref?.()
    const spare = real.setInterval(() => {
      if (isFaked()) spare.unref()
      else runReal(fire)
    }, ms)
    cancels.set(spare, cancel)
    return spare as Timer
  }
  const set = (callback: () => void, ms?: number): Timer =>
    outsideRequests(() => {
      // jsdom has no `setImmediate`.
      const global = (globalThis[setName] as SetTimer | undefined) ?? setReal
      if (global !== setReal && !isInRealTimer) return withSpare(global, callback, ms)
      return setReal(() => runReal(callback), ms) as Timer
    })
  return [set, clear]
}

export const [setTimeout, clearTimeout] = timersOf<NodeJS.Timeout>('Timeout')
export const [setInterval, clearInterval] = timersOf<NodeJS.Timeout>('Interval')
export const [setImmediate, clearImmediate] = timersOf<NodeJS.Immediate>('Immediate')

/** Jest also fakes the global function of this name. The callback must not throw. */
export const queueMicrotask = (callback: () => void): void => void Promise.resolve().then(callback)

/** What fake clocks have added to the real time, ms. */
let skippedMs = 0
let fake: { readonly source: object; readonly offsetMs: number; latest: number } | undefined

/** A fake clock starts at 0, and stands still. This one follows it, catches up for real timers, and never goes back. */
export const performance = {
  now(): number {
    const source = globalThis.performance
    const realNow = realPerformance.now()
    if (fake !== undefined && fake.source !== source) {
      skippedMs = Math.max(skippedMs, fake.latest - realNow)
      fake = undefined
    }
    const now = realNow + skippedMs
    if (source === realPerformance) return now
    fake ??= { source, offsetMs: Math.ceil(now - source.now()), latest: now }
    return (fake.latest = Math.max(fake.latest, isInRealTimer ? now : 0, source.now() + fake.offsetMs))
  },
}
