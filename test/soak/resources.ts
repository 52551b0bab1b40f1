import { setTimeout } from 'node:timers/promises'
import { queryObjects } from 'node:v8'
import type { Registry } from '../../src/index.ts'
import { Ticker } from '../../src/base/time/ticker.ts'
import { Exchange } from '../../src/calls/http/exchange.ts'
import { OwnerState } from '../../src/core/owner-state.ts'
import { RegistrationHandle } from '../../src/registry/registration/handle.ts'
import { internalsOf } from '../../src/tracker/internals.ts'
import { MonitorState } from '../../src/tracker/monitors/monitor-state.ts'
import { FramedChannel } from '../../src/transports/libp2p/channels/framed-channel.ts'
import type { NodeLike } from '../../src/transports/libp2p/stack/libp2p-node.ts'
import type { Sample } from './messages.ts'

/**
 * Live objects of these classes are counted: the main ones of this package, and maps, which all code uses. Sets are left
 * out, because gossipsub keeps one for each message of the last two minutes.
 *
 * Each count blocks the event loop. On a busy machine this takes so long that syncs overlap and connections break. So
 * channels are counted first.
 */
const CLASSES = { FramedChannel, Map, OwnerState, MonitorState, RegistrationHandle, Exchange } as const

/** Timers and streams come and go, so they are counted several times. */
const READINGS = 12
const BETWEEN_MS = 100

type Tally = Record<string, number>

/** Measures what the process uses after garbage collection. This blocks the event loop several times. */
export async function sample(registry: Registry, libp2p: NodeLike, neighbours: number): Promise<Sample> {
  const { ticks } = internalsOf(registry.tracker)
  if (!(ticks instanceof Ticker)) throw new Error('the ticks of the tracker are not those of a Ticker')
  const resources: Tally[] = []
  const streams: Tally[] = []
  const connections: number[] = []
  for (let reading = 0; reading < READINGS; reading++) {
    await setTimeout(BETWEEN_MS)
    const open = libp2p.getConnections()
    connections.push(open.length)
    streams.push(tally(open.flatMap((each) => each.streams.map(({ protocol }) => protocol || 'none yet'))))
    const all = tally(process.getActiveResourcesInfo())
    resources.push({
      ...all,
      TCPSocketWrap: Math.max(0, (all['TCPSocketWrap'] ?? 0) - open.length),
      // Chance decides whether the next probe of a neighbour waits for a tick or for a timer. Only the sum is steady.
      Timeout: (all['Timeout'] ?? 0) + ticks.plannedCount,
    })
  }
  const objects: Tally = {}
  for (const [name, type] of Object.entries(CLASSES)) {
    // This collects garbage several times and reads all objects, which takes a third of a second.
    objects[name] = queryObjects(type, { format: 'count' })
    await setTimeout(BETWEEN_MS)
  }
  const heapBytes = await heap()
  return {
    neighbours,
    connections: Math.min(...connections),
    heapBytes,
    objects,
    resources: least(resources),
    listeners: {
      ...listenersOf('registry', registry),
      ...listenersOf('tracker', registry.tracker),
      ...listenersOf('process', process),
    },
    streams: least(streams),
  }
}

async function heap(): Promise<number> {
  const { gc } = globalThis
  if (gc === undefined) throw new Error('run with --expose-gc')
  gc()
  // The second run frees what the first one has left to finalisers.
  await setTimeout(BETWEEN_MS)
  gc()
  return process.memoryUsage().heapUsed
}

interface EmitterLike<Event> {
  eventNames(): Event[]
  listenerCount(event: Event): number
}

const listenersOf = <Event>(whose: string, emitter: EmitterLike<Event>): Tally =>
  Object.fromEntries(
    emitter.eventNames().map((event) => [`${whose} ${String(event)}`, emitter.listenerCount(event)]),
  )

function tally(names: readonly string[]): Tally {
  const counts: Tally = {}
  for (const name of names) counts[name] = (counts[name] ?? 0) + 1
  return counts
}

/** The lowest count of each kind. */
function least(tallies: readonly Tally[]): Tally {
  const kinds = new Set(tallies.flatMap((each) => Object.keys(each)))
  return Object.fromEntries(
    [...kinds]
      .map((kind) => [kind, Math.min(...tallies.map((each) => each[kind] ?? 0))] as const)
      .filter(([, count]) => count > 0)
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  )
}
