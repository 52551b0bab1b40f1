import { printValue } from '../../base/validation.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import { versionOf } from '../versions/version.ts'
import { describeMismatch } from './explain.ts'
import { judge, type Query } from './query.ts'

/** In an outage, each call asks for its reason. So only a few instances are described. */
const MAX_INSTANCES = 3
const MAX_VERSIONS = 8

/** Why none of the visible instances matches, as sentences for an error. */
export function describeMiss(query: Query, index: ServiceIndex): string[] {
  const record = index.get(query.name)
  if (record === undefined) return similarNames(query.name, index)
  const [texts, versions] = [new Array<string>(), new Set<string>()]
  for (const entry of record.entries) {
    const verdict = judge(query, entry, versionOf(entry.meta.version), index.nodes)
    if (verdict === 'version') versions.add(entry.meta.version)
    else if (texts.length === MAX_INSTANCES) return [...texts, 'registry.explain lists the other instances']
    else if (verdict !== 'eligible') texts.push(describeMismatch(verdict, entry, query, index))
  }
  if (versions.size === 0) return texts
  const listed = [...versions].slice(0, MAX_VERSIONS).join(', ') + (versions.size > MAX_VERSIONS ? ', …' : '')
  return [...texts, `These versions exist, but do not match: ${listed}`]
}

function similarNames(name: string, index: ServiceIndex): string[] {
  const lower = name.toLowerCase()
  for (const other of index.names()) {
    if (other.length === name.length && other.toLowerCase() === lower)
      return [`Names are case-sensitive, and there is a service ${printValue(other)}`]
  }
  return []
}
