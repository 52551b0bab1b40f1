export const REACHES = [
  'all to all',
  'all to all',
  'hub and spokes',
  'chain of sites',
  'outbound only',
  'equal addresses',
] as const

/** Who can dial whom. Hosts are numbered from 0. */
export interface Layout {
  readonly size: number
  readonly reach: (typeof REACHES)[number]
  /** The first hosts. All others join them, except in a chain. */
  readonly hubs: number
  /** What a firewall does to a dial. */
  readonly wall: 'drops' | 'rejects'
}

/** The first host of each site is its gateway. */
const siteSize = ({ size }: Layout) => Math.max(2, Math.ceil(size / 4))

export function seedsOf(layout: Layout, host: number): number[] {
  if (layout.reach !== 'chain of sites') return [0, 1].filter((hub) => hub < layout.hubs && hub !== host)
  return host === 0 ? [] : [host - (host % siteSize(layout) || siteSize(layout))]
}

/** With equal addresses, the hosts after the hubs are containers on two machines in turn. Each two share an address. */
export const addressOf = ({ reach, hubs }: Layout, host: number): number =>
  reach === 'equal addresses' && host >= hubs ? host - ((host - hubs) % 2) : host

/** The host at which a dial arrives. Undefined: it meets a firewall. */
export function route(layout: Layout, from: number, address: number): number | undefined {
  const { reach, hubs, size } = layout
  if (reach === 'chain of sites') {
    const isOneSite = Math.floor(from / siteSize(layout)) === Math.floor(address / siteSize(layout))
    const isBridge = seedsOf(layout, from).includes(address) || seedsOf(layout, address).includes(from)
    return isOneSite || isBridge ? address : undefined
  }
  if (reach === 'all to all' || address < hubs || (reach === 'hub and spokes' && from < hubs)) return address
  const container = address + ((from - hubs) % 2)
  return reach === 'equal addresses' && from >= hubs && container < size ? container : undefined
}

export const canDial = (layout: Layout, from: number, to: number): boolean =>
  route(layout, from, addressOf(layout, to)) === to
