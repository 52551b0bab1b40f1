/** Estimated memory of entries, by their kind, bytes. */
export interface Size {
  application: number
  service: number
  library: number
}

/** Bytes for the entries of all other owners, and for those of one. */
export interface Capacity {
  readonly all: number
  readonly share: number
}

/** `services`: everything but the entries of the application. */
export type Holding = 'whole' | 'services'

export interface Demand {
  readonly size: Readonly<Size>
  readonly status: 'living' | 'silent' | 'dead'
  /** This node has never met the owner, so it may be invented. */
  readonly isStranger: boolean
  /** Where its entries of the application are. */
  readonly entries: 'held' | 'arrived' | 'missing'
  /**
   * Set if its entries of the application keep exceeding this limit. They are then held again only if they fit into
   * `WITH_SPARE_CAPACITY` of it. Otherwise an owner near the limit would be dropped and fetched with each change.
   */
  readonly tightLimit?: keyof Capacity | undefined
}

/** How far entries of the application may fill the capacity. Owners hear of each other late, so together they overshoot. */
const OVERSHOOT = 1.25
/**
 * How far services may fill the capacity. An owner refuses its own writes at `written`, before its peers would refuse them at `held`.
 * Owners that this node has never met are refused earlier, at `ofStrangers`, so that invented ones leave room for real ones.
 */
const SERVICES = { written: 1.325, ofStrangers: 1.35, held: 1.4 }
/** The same for the share of one owner. */
const SERVICES_OF_ONE = { written: 1.125, held: 1.25 }
const WITH_SPARE_CAPACITY = 7 / 8
/** Enough for the `$node` entries of 10,000 nodes, however low the limit is. */
const LEAST_LIBRARY_BYTES = 8 * 1024 * 1024

export const noSize = (): Size => ({ application: 0, service: 0, library: 0 })

/** The bytes that count towards the limits of the user. */
export const limitedBytes = ({ application, service }: Size): number => application + service

/**
 * Decides what a node holds of each owner. Services always stay. Entries of the application get the rest of the capacity, owner by
 * owner. `test/promises` checks these rules:
 *
 * - C1: Holding less takes no owner down or up. A partial copy has the owner's head, its services and its entries of the library.
 * - C2: Entries of the library have their own capacity: a quarter of the limit, and at least 8 MiB.
 * - C3: Living owners get capacity first, then silent ones, then dead ones. `byPrecedence` has the order among equals.
 * - C4: An owner refuses a write above its share, or if any node would then hold more than the limit (`excessOf`).
 * - C5: A node reports each copy that becomes partial, and lists it in its diagnostics and its view.
 *
 * @param taken - by owners that are not in the list
 */
export function holdingsOf<Owner extends Demand>(
  owners: readonly Owner[],
  { all, share }: Capacity,
  taken: Readonly<Size> = noSize(),
): Map<Owner, Holding> {
  let [services, ofStrangers] = [taken.service, 0]
  for (const { size, isStranger } of owners) {
    if (isStranger) ofStrangers += size.service
    else services += size.service
  }
  // The services of strangers may be invented. So they count only up to the margin above the limit, and cannot push out entries of the
  // application that are within the limit.
  services += Math.min(ofStrangers, (SERVICES.held - 1) * all)
  const forLiving = Math.min(OVERSHOOT * all, SERVICES.held * all - services)
  const holdings = new Map<Owner, Holding>()
  let used = taken.application
  for (const owner of owners.toSorted(byPrecedence)) {
    const bytes = owner.size.application
    const capacity = owner.status === 'living' ? forLiving : all - services
    const partOf = (limit: keyof Capacity): number => (owner.tightLimit === limit ? WITH_SPARE_CAPACITY : 1)
    const fits = bytes === 0 || (bytes <= partOf('share') * share && used + bytes <= partOf('all') * capacity)
    if (fits) used += bytes
    holdings.set(owner, fits ? 'whole' : 'services')
  }
  return holdings
}

const STATUS_ORDER = { living: 0, silent: 1, dead: 2 }

/**
 * Entries that are in memory come before missing ones, so that two owners do not keep pushing each other out. Owners that this node has met
 * come before strangers, who may be invented. Small owners come before large ones, so that as many as possible are whole.
 */
const byPrecedence = (a: Demand, b: Demand): number =>
  STATUS_ORDER[a.status] - STATUS_ORDER[b.status] ||
  Number(a.entries === 'missing') - Number(b.entries === 'missing') ||
  Number(a.isStranger) - Number(b.isStranger) ||
  Number(a.entries === 'arrived') - Number(b.entries === 'arrived') ||
  a.size.application - b.size.application

/**
 * Whether an owner's services or entries of the library grow further than an owner with the same limits would ever write. They need this
 * check because `holdingsOf` never drops them.
 */
export function isFlood(
  { size, isStranger }: Demand,
  before: Size,
  capacity: Capacity,
  others: Size,
): boolean {
  const exceeds = (kind: keyof Size, { all, share }: Capacity): boolean =>
    size[kind] > before[kind] &&
    (size[kind] > SERVICES_OF_ONE.held * share ||
      others[kind] + size[kind] > (isStranger ? SERVICES.ofStrangers : SERVICES.held) * all)
  return exceeds('service', capacity) || exceeds('library', capacityOfLibrary(capacity))
}

export function capacityOfLibrary(capacity: Capacity): Capacity {
  const all = Math.max(LEAST_LIBRARY_BYTES, capacity.all / 4)
  return { all, share: all / 4 }
}

/** What the other owners have. */
export interface Peers {
  /** The total of the living owners, including the entries that this node has no room for. */
  readonly size: Size
  /** What this node holds and would keep: all services, and the entries of the application of the living. */
  readonly kept: Size
  /** The `limitedBytes` of the smallest living one. */
  readonly smallest: number
}

/** The bytes of other owners that the fullest node of the cluster holds. That is the node with the fewest entries of its own. */
export const fullestReplica = (own: number, { size, smallest }: Peers, { all }: Capacity): number =>
  own + limitedBytes(size) - Math.min(own, smallest, (OVERSHOOT - 1) * all)

/** The limit that an owner would exceed with `more` bytes of a kind (C4). Undefined if they fit. */
export function excessOf(
  own: Size,
  kind: keyof Size,
  more: number,
  peers: Peers,
  capacity: Capacity,
): 'own_bytes' | 'replica_bytes' | undefined {
  const { all, share } = capacity
  if (kind === 'library')
    return own.library + more > capacityOfLibrary(capacity).share ? 'own_bytes' : undefined
  const accepted = Math.min(own.application, share)
  const application = Math.min(accepted + peers.kept.application, OVERSHOOT * all)
  const isCrowding = application + own.service + peers.kept.service + more > SERVICES.written * all
  if (kind === 'service') {
    if (own.service + more + accepted > SERVICES_OF_ONE.written * share) return 'own_bytes'
    return isCrowding ? 'replica_bytes' : undefined
  }
  const bytes = limitedBytes(own) + more
  if (bytes > share) return 'own_bytes'
  return isCrowding || fullestReplica(bytes, peers, capacity) > all ? 'replica_bytes' : undefined
}
