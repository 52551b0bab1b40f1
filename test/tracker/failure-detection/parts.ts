import { newMember, type Member } from '../../../src/core/life/member.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { StubTransport } from '../stub-transport.ts'

export const DOWN_MS = 30_000

export const names = (count: number, prefix = 'n') => Array.from({ length: count }, (_, n) => `${prefix}${n}`)

/** What the parts of the failure detector see of a cluster with rare heartbeats, in which `n0`, `n1`, … are up. This node is `a`. */
export function largeCluster(size: number, neighbours: readonly string[] = []) {
  const clock = new VirtualClock()
  const peers = [...neighbours]
  const hangUps: string[] = []
  const transport = Object.assign(new StubTransport('a'), {
    neighbours: () => [...peers],
    hangUp: (peer: string) => void hangUps.push(peer),
  })
  const members = new Map<string, Member>()
  const set = (node: string, { heardAt = 0, ...fields }: Partial<Member> & { heardAt?: number } = {}) =>
    members.set(node, {
      ...newMember(node, { incarnation: 1, beat: 1, promiseMs: 100_000, heardAt }),
      status: 'up',
      life: { is: 'up', upAt: -60_000 },
      ...fields,
    })
  for (const node of names(size)) set(node)
  const counts = { all: size, joining: 0, up: size, rare: size, silent: 0, searched: 0 }
  const membership = {
    counts,
    size,
    upCount: size,
    heardAt: ({ lastBeat }: Member) => lastBeat.heardAt,
    get: (node: string) => members.get(node),
    all: () => members.values(),
  }
  const load = { stretch: 1, hasLongDelays: false, areManyStarting: false }
  const options = resolveTrackerOptions({ transport, clock, random: new SeededRandom(1) })
  return {
    clock,
    transport,
    peers,
    hangUps,
    members,
    set,
    counts,
    load,
    options,
    membership: membership as never,
  }
}

export const DOWN = { status: 'down', life: { is: 'down', reason: 'silent', since: 0 } } as const
