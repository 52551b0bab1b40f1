import { setImmediate } from 'node:timers/promises'
import type { Instance, LookupResult, Registry } from 'rollcall'
import type { Role } from './processes.ts'

// What the observer does with its registry. Functions with a signal stop waiting when it aborts.

/** The service that the observer looks up and calls. */
const NAME = 'MasterData'
const REQUIREMENT = '^2.2'

/** Number of lookups after a node is gone. They check that it does not come back. */
const LOOKUPS_AFTER = 1_000

/** Returns the addresses at which other nodes can join. */
export const addressesOf = (registry: Registry): readonly string[] => registry.nodes()[0]?.addresses ?? []

/** Returns the result of a lookup as text: `2.1.0 on alpha`, or the error. */
export function describeLookup(registry: Registry, name: string, requirement: string): string {
  const result = registry.lookup(name, requirement)
  return result.ok ? `${result.service.version} on ${result.service.nodeName}` : result.error
}

/** Waits for all services of a node and returns them. */
export function servicesOf(registry: Registry, role: Role, signal: AbortSignal): Promise<Instance[]> {
  const options = { node: role.name, signal }
  return Promise.all(
    role.services.map(({ name, version }) => registry.waitFor(name, `== ${version}`, options)),
  )
}

/** Makes HTTP calls, one after another. Looks up the service for each call. Returns the responses. */
export async function callRepeatedly(
  registry: Registry,
  times: number,
  signal: AbortSignal,
): Promise<string[]> {
  const responses: string[] = []
  while (responses.length < times) {
    const found = registry.lookup(NAME, REQUIREMENT)
    if (!found.ok) throw new Error(`${NAME} '${REQUIREMENT}' cannot be called: ${found.error}`)
    const response = await fetch(`http://${found.service.address ?? ''}`, { signal })
    responses.push(await response.text())
  }
  return responses
}

interface LookupCounts {
  readonly lookups: number
  /** Lookups that returned the node that was stopped. */
  readonly wrong: number
}

export interface StopResult {
  /** Time from the call of `stop` until a lookup no longer found a service on the node. */
  readonly goneMs: number
  readonly before: LookupCounts
  readonly after: LookupCounts
  /** Null if a signal ended the process. */
  readonly exitCode: number | null
}

/** Stops a node and makes one lookup per turn of the event loop, until the node is gone and for a while after. */
export async function stopAndLookUp(
  registry: Registry,
  node: string,
  stop: () => Promise<number | null>,
  signal: AbortSignal,
): Promise<StopResult> {
  const onAnyNode = registry.select(NAME, REQUIREMENT)
  const onThisNode = registry.select(NAME, REQUIREMENT, { node })
  const isWrong = (result: LookupResult): boolean => result.ok && result.service.nodeName === node
  const before = { lookups: 0, wrong: 0 }
  const after = { lookups: LOOKUPS_AFTER, wrong: 0 }
  const startedAt = performance.now()
  const exited = stop()
  while (onThisNode.next().ok) {
    before.lookups++
    if (isWrong(onAnyNode.next())) before.wrong++
    await setImmediate(undefined, { signal })
  }
  const goneMs = performance.now() - startedAt
  for (let lookup = 0; lookup < LOOKUPS_AFTER; lookup++) {
    if (isWrong(onAnyNode.next())) after.wrong++
    await setImmediate(undefined, { signal })
  }
  return { goneMs, before, after, exitCode: await exited }
}
