import { onTestFinished } from 'vitest'
import type { ServicePick } from '../../../src/index.ts'
import { observer } from '../../cluster/scripted.ts'
import { keptLog } from '../../support/kept-log.ts'

export type End = 'ok' | 'error' | 'rejected' | 'abandoned' | 'overdue' | 'released' | 'open'
export const [OLD, NEW] = ['1.0.0', '1.0.1']

export function finish(pick: ServicePick, end: End) {
  if (end === 'open') return
  if (end === 'released') pick.release()
  if (end === 'abandoned' || end === 'overdue') pick.note(end)
  if (end === 'rejected') pick.endTrial(true)
  pick.report(end === 'error' ? end : 'ok')
}

/** One instance for each version. It is known by its place in that list. */
export async function setUp(versions: string[], options = {}) {
  const { logger, warnings } = keptLog()
  const { registry, clock } = await observer({ logger, ...options })
  onTestFinished(() => registry.close())
  const registrations = versions.map((version, at) =>
    registry.register({ name: 'Web', version, metadata: { at } }),
  )
  const totals = versions.map(() => 0)
  /** Returns how many of the calls each instance got. `answer` gets the instance, and the number of its call. */
  function call(count: number, answer: (at: number, number: number) => End, key?: string) {
    const loads = versions.map(() => 0)
    for (let done = 0; done < count; done++) {
      const pick = registry.acquire('Web', OLD, key === undefined ? undefined : { balance: 'hash', key })
      const at = Number(pick.service!.metadata['at'])
      loads[at]++
      finish(pick, answer(at, ++totals[at]))
    }
    return loads
  }
  const outliers = () => registry.diagnostics().services.outliers
  /** Waits until no instance is avoided, and returns the seconds. */
  async function pause() {
    let seconds = 0
    for (; outliers() > 0; seconds++) await clock.advance(1_000)
    return seconds
  }
  return { registry, registrations, clock, warnings, call, outliers, pause }
}

export const secondIsFlaky = (at: number, number: number): End =>
  at === 1 && number % 3 === 0 ? 'error' : 'ok'
export const secondIsBroken = (at: number): End => (at === 1 ? 'error' : 'ok')
