import type { Balance } from '../../../src/index.ts'
import { SeededRandom } from '../../../src/testing/index.ts'
import { FAULTS, type Extent, type Fault } from './faults.ts'

/** The servers of one service, their callers, and what goes wrong. */
export interface Fleet {
  readonly seed: number
  /** The numbers of servers with the old and with the new version. */
  readonly old: number
  readonly fresh: number
  /** The calls, as a share of what the version with more servers can serve. */
  readonly load: number
  /** Undefined: the default, which depends on `safeRollouts`. */
  readonly balance: Balance | undefined
  readonly callers: number
  /** Whether a full server answers 503. Otherwise its queue grows. */
  readonly sheds: boolean
  readonly faults: readonly (Extent & { readonly name: keyof typeof FAULTS })[]
}

const BALANCES = [undefined, 'weighted', 'round-robin', 'random', 'least-pending', 'hash', 'first'] as const
const NAMES = Object.keys(FAULTS) as (keyof typeof FAULTS)[]

export function drawFleet(seed: number): Fleet {
  const random = new SeededRandom(`fleet ${seed}`)
  const percent = (min: number, max: number): number => Math.round(random.between(min, max)) / 100
  const names = Array.from({ length: random.pick([1, 2]) }, () => random.pick(NAMES))
  const needsNew = names.some((name) => (FAULTS[name] as Fault).needsNew)
  const old = random.pick([1, 2, 3, 4, 6, 9])
  const fresh = needsNew || random.chance(0.4) ? random.pick([1, 2, 3, 5]) : 0
  return {
    seed,
    old,
    fresh,
    load: percent(20, 95),
    balance: random.pick(BALANCES),
    callers: random.pick([1, 1, 2, 5]),
    sheds: random.chance(0.5),
    faults: names.map((name) => ({
      name,
      share: percent(8, 50),
      server: Math.floor(random.next() * (old + fresh)),
      status: random.pick([500, 503] as const),
      ms: 1_000 * random.pick([1, 5, 20, 35]),
    })),
  }
}

export const faultsOf = ({ faults }: Fleet): (Fault & Extent)[] =>
  faults.map((extent) => ({ ...FAULTS[extent.name], ...extent }))

/** For each server, the part of the usual capacity with which it works. */
export const capacitiesOf = (fleet: Fleet): number[] =>
  Array.from({ length: fleet.old + fleet.fresh }, (_, server) =>
    Math.min(
      1,
      ...faultsOf(fleet).map((fault) => fault.works?.({ server, isNew: server >= fleet.old }, fault) ?? 1),
    ),
  )

/** How many servers the calls keep busy. */
export const demandOf = ({ load, old, fresh }: Fleet): number => load * Math.max(old, fresh)

/** How busy the working servers are if they share all calls. */
export const busyShareOf = (fleet: Fleet): number =>
  demandOf(fleet) / capacitiesOf(fleet).reduce((sum, capacity) => sum + capacity, 0)
