import { keyOfAllVersions, sharedByCopies } from '../base/copies.ts'
import type { Tracker } from '../tracker/tracker.ts'

interface OpenNodes {
  /** By cluster and name. */
  readonly counts: Map<string, number>
  hasWarned: boolean
}

/** Warns once if a node with the same name and cluster is open in this process. A server that reloads modules causes that. */
export function warnOfPileUp(tracker: Tracker, cluster: string | undefined): void {
  const open = sharedByCopies<OpenNodes>(keyOfAllVersions('open-nodes'), () => ({
    counts: new Map(),
    hasWarned: false,
  }))
  const key = JSON.stringify([cluster, tracker.name])
  const count = (open.counts.get(key) ?? 0) + 1
  open.counts.set(key, count)
  tracker.attach({
    close: () => {
      const left = (open.counts.get(key) ?? 1) - 1
      if (left > 0) open.counts.set(key, left)
      else open.counts.delete(key)
      return Promise.resolve()
    },
  })
  if (count === 1 || open.hasWarned) return
  open.hasWarned = true
  process.emitWarning(`This process runs several nodes with the name ${JSON.stringify(tracker.name)}.`, {
    type: 'RollcallWarning',
    code: 'ROLLCALL_NODES_PILE_UP',
    detail:
      'If your server reloads modules, the old nodes and their services stay. Keep one node on globalThis: see docs/frameworks.md.',
  })
}
