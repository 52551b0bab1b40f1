import { createHash, randomUUID } from 'node:crypto'
import type { ServiceRef } from '../registry/api/types.ts'
import { nameOf, requirementOf, schemaOf } from '../registry/lookup/query.ts'
import type { CallPlan } from './options.ts'

const identities = new WeakMap<object, string>()

/** For what has no JSON. Random, because a cache may outlive this process. */
function identityOf(object: object): string {
  if (!identities.has(object)) identities.set(object, randomUUID())
  return identities.get(object) as string
}

/**
 * A fragment for the URL of a call. A wrapper of `fetch` may merge or cache requests, and does not know our options. So calls
 * that differ in them get different URLs. `fetch` sends no fragment, and the URL of a response has none.
 */
export function markOf(registry: object, service: ServiceRef, plan: CallPlan): string {
  const schema = schemaOf(service)
  const facts = [
    identityOf(registry),
    nameOf(service),
    requirementOf(service, undefined),
    schema && identityOf(schema),
    plan,
  ]
  // A hash, because tracers record URLs, and the option `key` may name a user.
  return `#${createHash('sha256').update(textOf(facts)).digest('base64url').slice(0, 22)}`
}

/** The fragment of a URL, if it has the form that `markOf` gives it. */
export const markIn = (url: string): string | undefined => /#[\w-]{22}$/.exec(url)?.[0]

function textOf(facts: unknown): string {
  try {
    return JSON.stringify(facts)
  } catch {
    // All valid options are JSON. The lookup names the invalid one.
    return randomUUID()
  }
}
