import { performance as realPerformance } from 'node:perf_hooks'
import timers from 'node:timers'
import promises from 'node:timers/promises'
import { outsideRequests } from './context.ts'

// These replace the global functions, which belong to the program. A test may put fakes in their place, and later drop all
// that waits for them. So each fake timer gets a real spare, which takes over when the fakes are gone.

const real = { ...timers }

/** `node:test` also puts its mocks into the module `node:timers`. They are bound methods. */
const isMock = ({ name }: { readonly name: string }): boolean => name.startsWith('bound ')
const hasMocks = (): boolean => [timers.setTimeout, timers.setInterval, timers.setImmediate].some(isMock)
/** If the package is loaded under such mocks, no timer has a spare until they are gone. */
let isRealKnown = !hasMocks()

function findRealTimers(): void {
  if (isRealKnown || hasMocks()) return
  Object.assign(real, timers)
  isRealKnown = true
}

/** Whether `node:test` mocks the timers. Its time jumps to the end of a `tick` before the first timer fires. */
export const areTimersMocked = (): boolean =>
  (!isRealKnown || timers.setTimeout !== real.setTimeout) && isMock(timers.setTimeout)

/** Those of Node, also if a test fakes the global ones. */
export const realTimers: Pick<typeof timers, 'setTimeout' | 'clearTimeout'> = real

/** Resolves in a later turn of the event loop, also if a test fakes the timers. */
export const nextTurn = (): Promise<void> => promises.scheduler.yield()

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
  const clear = (timer: Timer | undefined): void => {
    if (timer !== undefined) (cancels.get(timer) ?? (real[clearName] as ClearTimer))(timer)
  }
  const withSpare = (setFake: SetTimer, callback: () => void, ms = 0): Timer => {
    const clearFake = globalThis[clearName] as ClearTimer
    // `node:test` uses the same global mocks after each reset, and only renews this one.
    const { setTimeout: mockOfThisTest } = promises
    const isFaked = (): boolean => globalThis[setName] === setFake && promises.setTimeout === mockOfThisTest
    let dueAt = performance.now() + ms
    let isCancelled = false
    const cancel = (): void => {
      isCancelled = true
      if (spare !== undefined) real.clearInterval(spare)
      if (isFaked()) clearFake(fake)
    }
    const fire = (): void => {
      if (isCancelled) return
      if (kind !== 'Interval') cancel()
      callback()
    }
    const fake = setFake(() => {
      if (areTimersMocked()) skipTo(dueAt)
      dueAt += ms
      fire()
    }, ms)
    // The spare decides whether the process stays alive, but not for fakes that are never removed.
    if (kind !== 'Immediate') fake.unref?.()
    const spare: NodeJS.Timeout | undefined = isRealKnown
      ? real.setInterval(() => (isFaked() ? spare?.unref() : runReal(fire)), ms)
      : undefined
    cancels.set(spare ?? fake, cancel)
    return (spare ?? fake) as Timer
  }
  const set = (callback: () => void, ms?: number): Timer =>
    outsideRequests(() => {
      findRealTimers()
      const setReal = real[setName] as SetTimer
      // jsdom has no `setImmediate`.
      const global = (globalThis[setName] as SetTimer | undefined) ?? setReal
      if (isRealKnown ? global !== setReal && !isInRealTimer : isMock(global))
        return withSpare(global, callback, ms)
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
let fake: { readonly source: { now(): number }; offsetMs: number; latest: number } | undefined

/** A test need not mock `Date`. Then only its timers show that time has passed. */
function skipTo(time: number): void {
  const now = performance.now()
  if (fake !== undefined && now < time) fake.offsetMs += Math.ceil(time - (fake.source.now() + fake.offsetMs))
}

/** A fake clock starts at 0, and stands still. This one follows it, catches up for real timers, and never goes back. */
export const performance = {
  now(): number {
    // `node:test` has no mock of `performance`.
    const source = areTimersMocked() ? Date : globalThis.performance
    const realMs = realNow()
    if (fake !== undefined && fake.source !== source) {
      skippedMs = Math.max(skippedMs, fake.latest - realMs)
      fake = undefined
    }
    const now = realMs + skippedMs
    if (source === realPerformance) return now
    fake ??= { source, offsetMs: Math.ceil(now - source.now()), latest: now }
    return (fake.latest = Math.max(fake.latest, isInRealTimer ? now : 0, source.now() + fake.offsetMs))
  },
}

/** As `performance.now`, but no fake clock changes it. */
export const realNow = (): number => realPerformance.now()
