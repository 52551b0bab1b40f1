import { createPresence, type Presence, type PresenceOptions } from '../../src/presence/index.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../src/testing/index.ts'
import { internalsOf } from '../../src/tracker/internals.ts'

export const ROOM = 'room:lobby'

/** Longer than a broadcast period. */
export const SPREAD_MS = 2_000

/** Two nodes, each with a presence. */
export interface Rooms {
  readonly net: SimulatedNetwork
  readonly a: SimNode
  readonly b: SimNode
  readonly here: Presence
  readonly there: Presence
}

/** `here` is on the node `a`, and has the options. */
export const withRooms = (
  options: PresenceOptions,
  work: (rooms: Rooms) => Promise<void> | void,
): Promise<void> =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = (await cluster(2, { net })) as [SimNode, SimNode]
    await net.until('both have synced', 1_000, () =>
      [a, b].every(({ tracker }) => internalsOf(tracker).knowledge.has('presence')),
    )
    await work({
      net,
      a,
      b,
      here: createPresence(a.tracker, { graceMs: 0, ...options }),
      there: createPresence(b.registry, { graceMs: 0 }),
    })
  })

/** Records events as `online ada`. */
export function recordKeyEvents(presence: Presence): string[] {
  const events: string[] = []
  for (const event of ['online', 'offline'] as const)
    presence.on(event, ({ key }) => events.push(`${event} ${key}`))
  return events
}
