import { expect, onTestFinished } from 'vitest'
import { Monitor } from '../../../src/index.ts'
import type { SimNode } from '../../../src/testing/index.ts'

export const OPTIONS = { administrators: ['a-1'], maxReplicaBytes: 400_000 }
export const EXCEEDED: unknown = expect.objectContaining({ code: 'ROLLCALL_LIMIT_EXCEEDED' })

/** Tracks entries of an estimated 500 bytes, until there are `most` or the node refuses. */
export function fill({ tracker }: SimNode, most = 1_000) {
  const tabs: Monitor[] = []
  onTestFinished(() => tabs.forEach((tab) => tab.close()))
  try {
    while (tabs.length < most) {
      const tab = new Monitor()
      tracker.track(tab, 'room', 'user', 'x'.repeat(230))
      tabs.push(tab)
    }
  } catch (error) {
    expect(error).toEqual(EXCEEDED)
  }
  return tabs
}
