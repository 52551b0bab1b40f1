import { setTimeout as pause } from 'node:timers/promises'
import { isError } from '../../../base/realms.ts'
import { clearTimeout, performance, setTimeout } from '../../../base/timers.ts'
import { linkedPath } from './linked-path.ts'
import {
  encodeState,
  readState,
  removeLeftovers,
  setAside,
  writeState,
  type KnownPeer,
} from './state-file.ts'
import { systemClock } from '../../../base/time/system.ts'
import { waitAtMost } from '../../../base/time/waits.ts'

/** Delay before the first write, because one change is usually followed by others. */
const WRITE_DELAY_MS = 1_000
/** Shortest time between two writes. A killed process loses at most this much. */
const WRITE_PERIOD_MS = 10_000
/** Pause before the file is read again, while the process lacks descriptors or memory. */
const READ_AGAIN_MS = 1_000
/** How long `stop` waits for the disk. */
const STOP_MS = 1_000

export interface StateSaverPorts {
  /** The peers to save, most useful first. */
  readonly peers: () => readonly KnownPeer[]
  /** The file cannot be used. `cause` is a short id of the problem, `message` is for people. */
  readonly failed: (cause: string, message: string) => void
  /** A write succeeded. */
  readonly written: () => void
}

/** Reads the state file once, and writes it again when its content changes. */
export class StateSaver {
  #path: string
  readonly #cluster: string
  readonly #ports: StateSaverPorts
  /** The content of the file, as far as this node knows. */
  #text = ''
  /** False until the file was read. Stays false when the file is invalid and cannot be renamed. */
  #mayWrite = false
  #timer: NodeJS.Timeout | undefined
  #savedAt = -Infinity
  #work: Promise<unknown> = Promise.resolve()
  #stopped = false

  constructor(path: string, cluster: string, ports: StateSaverPorts) {
    this.#path = path
    this.#cluster = cluster
    this.#ports = ports
  }

  /** Reads the file. Never rejects: an invalid file is renamed and reported, and the result is empty. */
  load(): Promise<readonly KnownPeer[]> {
    const loading = this.#load()
    this.#work = loading
    return loading
  }

  async #load(): Promise<readonly KnownPeer[]> {
    this.#path = await linkedPath(this.#path)
    await removeLeftovers(this.#path)
    let read = await readState(this.#path, this.#cluster)
    while (read.kind === 'shortage') {
      this.#ports.failed('shortage', `the state file ${this.#path} cannot be read yet (${read.code})`)
      await pause(READ_AGAIN_MS, undefined, { ref: false })
      if (this.#stopped) return []
      read = await readState(this.#path, this.#cluster)
    }
    if (read.kind !== 'bad') {
      this.#mayWrite = true
      if (read.kind === 'nothing') return []
      this.#text = read.text
      return read.peers
    }
    this.#mayWrite = await setAside(this.#path)
    const cause = isError(read.cause) ? `: ${read.cause.message}` : ''
    const outcome = this.#mayWrite
      ? `it was renamed to ${this.#path}.broken`
      : 'it cannot be renamed, so no addresses are saved'
    this.#ports.failed('bad', `the state file ${this.#path} ${read.why}${cause}; ${outcome}`)
    return []
  }

  /** The peers to save may have changed. Schedules a write. */
  changed(): void {
    if (this.#stopped || this.#timer !== undefined) return
    const waitMs = Math.max(WRITE_DELAY_MS, this.#savedAt + WRITE_PERIOD_MS - performance.now())
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.#work = this.#work.then(() => this.#save(this.#ports.peers()))
    }, waitMs)
    this.#timer.unref()
  }

  /** Saves the peers known now and waits for the write, at most `STOP_MS`. Never rejects. */
  async stop(): Promise<void> {
    if (this.#stopped) return
    this.#stopped = true
    clearTimeout(this.#timer)
    // Before the file was read, a write would lose its peers.
    const peers = this.#mayWrite ? this.#ports.peers() : undefined
    await waitAtMost(
      systemClock,
      STOP_MS,
      this.#work.then(() => (peers === undefined ? undefined : this.#save(peers))),
    )
  }

  async #save(peers: readonly KnownPeer[]): Promise<void> {
    const text = encodeState(this.#cluster, peers)
    if (!this.#mayWrite || text === this.#text) return
    // Do not create a file without any peer.
    if (peers.length === 0 && this.#text === '') return
    this.#savedAt = performance.now()
    try {
      await writeState(this.#path, text)
      this.#text = text
      this.#ports.written()
    } catch (error) {
      const why = isError(error) ? error.message : String(error)
      this.#ports.failed('unwritable', `the state file ${this.#path} cannot be written: ${why}`)
      // The disk may have room again later.
      this.changed()
    }
  }
}
