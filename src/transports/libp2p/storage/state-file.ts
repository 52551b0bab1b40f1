import { randomBytes } from 'node:crypto'
import { open, readdir, rename, stat, unlink } from 'node:fs/promises'
import { isIPv4, isIPv6 } from 'node:net'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeId } from '../../../core/frame.ts'
import { writeNewFile } from './new-file.ts'

/** A node and its addresses, as multiaddrs without a node id. */
export interface KnownPeer {
  readonly id: NodeId
  readonly addresses: readonly string[]
}

export const STATE_LIMITS = {
  /** One live peer is enough to find the cluster, so this is generous. A full list takes about 100 kB. */
  peers: 256,
  /** Per peer. A host has a handful of network interfaces. */
  addresses: 8,
  /** A DNS name has at most 253 characters. */
  addressLength: 300,
  bytes: 256 * 1024,
} as const

const VERSION = 1

/** A base58 hash. It has 46 to 53 characters, depending on the kind of key. */
const PEER_ID = /^[1-9A-HJ-NP-Za-km-z]{40,64}$/

/** Age at which a temporary file is deleted. No write takes this long, so its writer has died. */
const LEFTOVER_MS = 60_000

/** Errors that say that the process lacks descriptors or memory. They say nothing about a file. */
const SHORTAGES: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE', 'ENOMEM'])

const BUSY: ReadonlySet<string> = new Set(['EPERM', 'EACCES', 'EBUSY'])
/** About 2.5 s in all, because a node that closes waits for its last write. */
const RENAME_PAUSES_MS = [10, 20, 40, 80, 150, 200, 400, 600, 1_000]

/** Result of reading a state file. `nothing`: the file does not exist yet. `shortage`: it may be fine. */
export type StateRead =
  | { readonly kind: 'peers'; readonly peers: readonly KnownPeer[]; readonly text: string }
  | { readonly kind: 'nothing' }
  | { readonly kind: 'shortage'; readonly code: string }
  | { readonly kind: 'bad'; readonly why: string; readonly cause?: unknown }

/** The text of a state file. Peers, addresses and bytes above the limits are dropped, the last ones first. */
export function encodeState(cluster: string, peers: readonly KnownPeer[]): string {
  const lines: string[] = []
  let bytes = Buffer.byteLength(envelope(cluster, []))
  for (const { id, addresses } of peers) {
    // Peers can announce any text as an address. A single invalid address would make the whole file unreadable.
    const kept = addresses.filter((address) => isAddressOf(id, address)).slice(0, STATE_LIMITS.addresses)
    const line = `    ${JSON.stringify({ id, addresses: kept })}`
    bytes += Buffer.byteLength(line) + 2
    if (bytes > STATE_LIMITS.bytes || lines.length === STATE_LIMITS.peers) break
    if (kept.length > 0) lines.push(line)
  }
  return envelope(cluster, lines)
}

/** One line per peer, so that people can read the file. */
const envelope = (cluster: string, lines: readonly string[]): string =>
  `{\n  "version": ${String(VERSION)},\n  "cluster": ${JSON.stringify(cluster)},\n  "peers": [\n${lines.join(',\n')}\n  ]\n}\n`

/** Parses the text of a state file. If it is invalid or of another cluster, returns a description of the problem. */
export function decodeState(cluster: string, text: string): readonly KnownPeer[] | string {
  let state: unknown
  try {
    state = JSON.parse(text)
  } catch {
    return 'is not valid JSON'
  }
  if (!isObject(state)) return 'is not a state file'
  const { version, peers } = state
  if (version !== VERSION) {
    return `has version ${JSON.stringify(version ?? null).slice(0, 20)}, this release reads version ${String(VERSION)}`
  }
  if (state['cluster'] !== cluster) return 'belongs to another cluster'
  const isList = Array.isArray(peers) && peers.length <= STATE_LIMITS.peers && peers.every(isPeer)
  return isList ? peers.map(({ id, addresses }) => ({ id, addresses })) : 'has an invalid list of peers'
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null

function isPeer(value: unknown): value is KnownPeer {
  if (!isObject(value)) return false
  const { id, addresses } = value
  if (typeof id !== 'string' || !Array.isArray(addresses)) return false
  const isBounded = addresses.length > 0 && addresses.length <= STATE_LIMITS.addresses
  return isBounded && addresses.every((address) => isAddressOf(id, address))
}

/** Whether `id` is a libp2p peer id and `address` a TCP multiaddr without a node id. */
function isAddressOf(id: string, address: unknown): boolean {
  if (typeof address !== 'string' || address.length > STATE_LIMITS.addressLength) return false
  const [, family, host = '', port] =
    /^\/(ip4|ip6|dns|dns4|dns6)\/([^/\s]+)\/tcp\/([1-9]\d{0,4})$/.exec(address) ?? []
  if (family === undefined || Number(port) > 65_535 || !PEER_ID.test(id)) return false
  return family === 'ip4' ? isIPv4(host) : family !== 'ip6' || isIPv6(host)
}

/** Whether something other than a plain file exists at the path: a folder, a device or a pipe. */
export async function isOccupied(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => undefined)
  return found !== undefined && !found.isFile()
}

/** Reads a state file. Never rejects. */
export async function readState(path: string, cluster: string): Promise<StateRead> {
  let text: string
  try {
    const file = await open(path)
    try {
      const { size } = await file.stat()
      if (size > STATE_LIMITS.bytes) return { kind: 'bad', why: `has ${String(size)} bytes` }
      text = await file.readFile('utf8')
    } finally {
      await file.close()
    }
  } catch (cause) {
    const { code = '' } = cause as NodeJS.ErrnoException
    if (SHORTAGES.has(code)) return { kind: 'shortage', code }
    return code === 'ENOENT' ? { kind: 'nothing' } : { kind: 'bad', why: 'cannot be read', cause }
  }
  const peers = decodeState(cluster, text)
  return typeof peers === 'string' ? { kind: 'bad', why: peers } : { kind: 'peers', peers, text }
}

/**
 * Writes a temporary file and renames it to `path`, so that a reader finds either the old or the new text. If two
 * processes write, the last write wins. Rejects with the error of `node:fs`; the old text then remains.
 */
export async function writeState(path: string, text: string): Promise<void> {
  const temporary = `${path}.${randomBytes(6).toString('hex')}.tmp`
  try {
    await writeNewFile(temporary, text)
    await replace(temporary, path)
  } catch (error) {
    await unlink(temporary).catch(() => undefined)
    throw error
  }
}

/** Windows refuses a rename while another write, a reader or a virus scanner has one of the files open. That passes. */
async function replace(from: string, to: string): Promise<void> {
  for (const pauseMs of process.platform === 'win32' ? RENAME_PAUSES_MS : []) {
    try {
      await rename(from, to)
      return
    } catch (error) {
      if (!BUSY.has((error as NodeJS.ErrnoException).code ?? '')) throw error
      // At random, or writers that have met once would meet again.
      await sleep(pauseMs * (0.5 + Math.random()))
    }
  }
  await rename(from, to)
}

/** Renames the file to `<path>.broken`, so that people can inspect it. Returns whether that worked. */
export async function setAside(path: string): Promise<boolean> {
  return replace(path, `${path}.broken`).then(
    () => true,
    () => false,
  )
}

/** Deletes temporary files of processes that were killed while writing. Never rejects. */
export async function removeLeftovers(path: string): Promise<void> {
  const folder = dirname(path)
  const names = await readdir(folder).catch(() => [])
  for (const name of names) {
    if (!name.startsWith(`${basename(path)}.`) || !/\.[0-9a-f]{12}\.tmp$/.test(name)) continue
    const leftover = join(folder, name)
    const found = await stat(leftover).catch(() => undefined)
    // The writer of a younger file may still be running.
    if (found !== undefined && Date.now() - found.mtimeMs > LEFTOVER_MS)
      await unlink(leftover).catch(() => undefined)
  }
}
