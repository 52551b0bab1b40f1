import type { NodeId } from '../../core/frame.ts'
import type { Suspicion } from '../../tracker/types.ts'
import type { Instance } from '../api/types.ts'
import { compareVersions } from '../versions/version.ts'

/** The key of `util.inspect.custom`, which `console.log` uses. The symbol avoids an import of `node:util`. */
const INSPECT = Symbol.for('nodejs.util.inspect.custom')

const COLUMNS = ['name', 'version', 'state', 'suspicion', 'node', 'address', 'zone'] as const

type Suspicions = ReadonlyMap<NodeId, Suspicion>

/**
 * Sorts instances by name, then highest version first, then by node. The result is an ordinary frozen array that
 * `console.log` prints as a table. The table has the suspicions of this moment, also if it is printed later.
 */
export function serviceList(instances: readonly Instance[], present: Suspicions): readonly Instance[] {
  const list = instances.toSorted(
    (a, b) =>
      compare(a.name, b.name) ||
      compareVersions(b.version, a.version) ||
      compare(a.nodeName, b.nodeName) ||
      compare(a.id, b.id),
  )
  const suspicions = new Map(present)
  Object.defineProperty(list, INSPECT, { value: () => printServices(list, suspicions) })
  return Object.freeze(list)
}

function printServices(instances: readonly Instance[], suspicions: Suspicions): string {
  if (instances.length === 0) return '(no services)'
  const rows = instances.map(({ name, version, state, node, nodeName, address = '', zone = '' }) => ({
    name,
    version,
    state,
    suspicion: suspicions.get(node) ?? '',
    node: nodeName || node,
    address,
    zone,
  }))
  const columns = COLUMNS.filter((column) => rows.some((row) => row[column] !== ''))
  const widths = columns.map((column) =>
    rows.reduce((widest, row) => Math.max(widest, row[column].length), column.length),
  )
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd()
  return [line(columns), ...rows.map((row) => line(columns.map((column) => row[column])))].join('\n')
}

const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)
