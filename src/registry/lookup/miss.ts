import type { ServiceIndex } from '../state/service-index.ts'
import { versionOf } from '../versions/version.ts'
import { describeMismatch } from './explain.ts'
import { judge, type Query } from './query.ts'

/** An error must stay short. */
const MAX_INSTANCES = 3
const MAX_VERSIONS = 8

/** Why none of the visible instances matches, as sentences for an error. */
export function describeMiss(query: Query, index: ServiceIndex): string[] {
  const [texts, versions] = [new Array<string>(), new Set<string>()]
  for (const entry of index.entries(query.name)) {
    const verdict = judge(query, entry, versionOf(entry.meta.version), index.nodes)
    if (verdict === 'version') versions.add(entry.meta.version)
    else if (texts.length === MAX_INSTANCES) return [...texts, 'registry.explain lists the other instances']
    else if (verdict !== 'eligible') texts.push(describeMismatch(verdict, entry, query, index))
  }
  if (versions.size === 0) return texts
  const listed = [...versions].slice(0, MAX_VERSIONS).join(', ') + (versions.size > MAX_VERSIONS ? ', …' : '')
  return [...texts, `These versions exist, but do not match: ${listed}`]
}
