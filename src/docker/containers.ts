import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { isError } from '../base/realms.ts'
import { performance } from '../base/timers.ts'
import type { Container, ContainerEvent, Engine } from './engine.ts'
import { isOwnLabel } from './label-text.ts'
import { hasLabels } from './labels.ts'
import { SharedNetworks } from './shared-networks.ts'
import { isStopSignal, maxStoppingMs } from './stop-signal.ts'

export interface ContainersPorts {
  /** A labelled container runs or is paused. `isStopping`: it got the signal to end. */
  readonly changed: (container: Container, isStopping: boolean) => void
  readonly gone: (id: string) => void
  /** Everything that the engine has listed is known now. */
  readonly listed: (engineName: string, count: number) => void
  /** The connection to the engine is lost, or there is none yet. Called for each attempt. */
  readonly lost: (error: Error) => void
  /** The engine did not describe one container. What is known of it stays. Called once until it does. */
  readonly inspectionFailed: (id: string, error: Error) => void
}

const MAX_PARALLEL_INSPECTIONS = 8
/** The pause before the next connection doubles, ms. */
const RECONNECT_MS = { first: 100, max: 2_000 }
/** A failed inspection is repeated so often, ms. */
const REPEAT_MS = 2_000

/**
 * Follows the labelled containers of an engine. The engine is the authority: an event or a list only says which container to
 * inspect. So lost, late and repeated events do no harm.
 */
export class Containers {
  readonly #engine: Engine
  readonly #sharedNetworks: SharedNetworks
  readonly #listPeriodMs: number
  readonly #ports: ContainersPorts
  readonly #closed = new AbortController()
  readonly #known = new Map<string, Container>()
  /** When each container got the signal to end, and in which of its runs. */
  readonly #stopping = new Map<string, { readonly at: number; readonly startedAt: string | undefined }>()
  /** Containers to inspect. An inspection that is running for one of them is out of date. */
  readonly #due = new Set<string>()
  readonly #inspecting = new Set<string>()
  /** Containers whose last inspection failed. */
  readonly #failed = new Set<string>()
  /** Containers to inspect once more. Podman 4 sends the event of a health check before it stores the result. */
  readonly #checked = new Set<string>()
  /** The containers of the last list that are not inspected yet, and what to do then. */
  #listing: { readonly ids: Set<string>; readonly done: () => void } | undefined

  constructor(engine: Engine, listPeriodMs: number, ports: ContainersPorts) {
    this.#engine = engine
    this.#sharedNetworks = new SharedNetworks(engine)
    this.#listPeriodMs = listPeriodMs
    this.#ports = ports
    setMaxListeners(0, this.#closed.signal)
  }

  /** Connects again and again until `close`. Never rejects. */
  async run(): Promise<void> {
    const { signal } = this.#closed
    for (
      let pauseMs = RECONNECT_MS.first;
      !signal.aborted;
      pauseMs = Math.min(2 * pauseMs, RECONNECT_MS.max)
    ) {
      const startedAt = performance.now()
      const error = await this.#connect()
      if (this.#closed.signal.aborted) return
      this.#ports.lost(error)
      if (performance.now() - startedAt > RECONNECT_MS.max) pauseMs = RECONNECT_MS.first
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined)
    }
  }

  close(): void {
    this.#closed.abort()
  }

  /** Resolves with the error that ends the connection. */
  async #connect(): Promise<Error> {
    const connection = new AbortController()
    const end = (): void => connection.abort()
    const { signal } = connection
    this.#closed.signal.addEventListener('abort', end)
    try {
      // Events first. Otherwise a change between the list and the first event would be lost.
      const { name, events } = await this.#engine.connect(signal)
      await Promise.race([this.#follow(events), this.#listRegularly(name, signal)])
      return new Error('it closed the connection')
    } catch (error) {
      return error as Error
    } finally {
      end()
      this.#listing = undefined
      this.#closed.signal.removeEventListener('abort', end)
    }
  }

  async #follow(events: AsyncIterable<ContainerEvent>): Promise<void> {
    for await (const event of events) {
      const { id, action } = event
      for (const user of this.#sharedNetworks.usersOf(id)) this.#inspectSoon(user)
      const known = this.#known.get(id)
      if (
        known === undefined &&
        !this.#inspecting.has(id) &&
        action !== 'start' &&
        action !== 'restart' &&
        action !== 'restore'
      )
        continue
      // The engine answers no inspection while it cleans up. So these two do not wait for one.
      if (action === 'die') this.#remove(id)
      else if (action === 'health_status') this.#checked.add(id)
      else if (known !== undefined && isStopSignal(event, known)) {
        this.#stopping.set(id, { at: performance.now(), startedAt: known.State?.StartedAt })
        this.#ports.changed(known, true)
      }
      this.#inspectSoon(id)
    }
  }

  async #listRegularly(engineName: string, signal: AbortSignal): Promise<void> {
    for (;;) {
      const listAt = performance.now() + this.#listPeriodMs
      const ids = new Set([...(await this.#engine.list(isOwnLabel, signal)), ...this.#known.keys()])
      this.#listing = { ids, done: () => this.#ports.listed(engineName, this.#known.size) }
      for (const id of [...ids]) this.#inspectSoon(id)
      this.#checkListing()
      while (performance.now() < listAt) {
        const checked = [...this.#checked]
        this.#checked.clear()
        await sleep(Math.min(REPEAT_MS, listAt - performance.now()), undefined, { signal })
        for (const id of checked) this.#inspectSoon(id)
        for (const id of this.#failed) if (!this.#inspecting.has(id)) this.#inspectSoon(id)
      }
    }
  }

  #checkListing(): void {
    const listing = this.#listing
    if (listing === undefined || listing.ids.size > 0) return
    this.#listing = undefined
    listing.done()
  }

  #inspectSoon(id: string): void {
    this.#due.add(id)
    this.#startInspections()
  }

  #startInspections(): void {
    for (const id of this.#due) {
      if (this.#inspecting.size === MAX_PARALLEL_INSPECTIONS) return
      if (this.#inspecting.has(id)) continue
      this.#due.delete(id)
      this.#inspecting.add(id)
      void this.#inspect(id)
    }
  }

  async #inspect(id: string): Promise<void> {
    const { signal } = this.#closed
    const result = await this.#describe(id, signal).catch((error: unknown) => error as Error)
    if (signal.aborted) return
    this.#inspecting.delete(id)
    if (!this.#due.has(id)) {
      const hasFailedBefore = this.#failed.delete(id)
      if (isError(result)) {
        this.#failed.add(id)
        if (!hasFailedBefore) this.#ports.inspectionFailed(id, result)
      } else if (result !== undefined) this.#update(result)
      else this.#remove(id)
      this.#listing?.ids.delete(id)
      this.#checkListing()
    }
    this.#startInspections()
  }

  /** Undefined if the container has ended, or has no labels. */
  async #describe(id: string, signal: AbortSignal): Promise<Container | undefined> {
    const container = await this.#engine.inspect(id, signal)
    if (container !== undefined && container.Id !== id) throw new Error('it describes another container')
    return container !== undefined && isPresent(container)
      ? this.#sharedNetworks.complete(container, signal)
      : undefined
  }

  #update(container: Container): void {
    const { Id: id, State } = container
    const stopping = this.#stopping.get(id)
    const isStopping =
      stopping !== undefined &&
      stopping.startedAt === State?.StartedAt &&
      performance.now() - stopping.at < maxStoppingMs(container)
    this.#known.set(id, container)
    this.#ports.changed(container, isStopping || State?.Status === 'stopping')
  }

  #remove(id: string): void {
    this.#stopping.delete(id)
    this.#sharedNetworks.forget(id)
    if (this.#known.delete(id)) this.#ports.gone(id)
  }
}

const isPresent = (container: Container): boolean =>
  hasLabels(container) && ['running', 'paused', 'stopping'].includes(container.State?.Status ?? '')
