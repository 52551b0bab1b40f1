import { backoff } from '../../base/backoff.ts'
import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import { TurnLimiter } from '../../base/time/turn-limiter.ts'
import { ConnectionEnd } from './connection.ts'
import type { Process } from './connection.ts'
import { CPU_MS, spend } from './cpu-costs.ts'
import { deliveryDelays, resolveSettings } from './settings.ts'
import type { MemoryNetworkOptions, NetworkSettings } from './settings.ts'

/**
 * First wait before a lost dial is sent again; doubles. TCP waits 1 s, but simulations should use a healed link soon.
 */
const REDIAL_LOST_MS = 500

/** Room for one signature. It has the length of those of a real network. */
const signature = Buffer.alloc(64)

/**
 * Result of a dial.
 * - `connected`: the dial opened a connection.
 * - `met`: the peer is there, but another connection with it exists or is being opened.
 * - `refused`: nothing listens at the address.
 * - `replaced`: another node listens there.
 * - `unknown`: no answer in time, or the process was killed before it answered.
 */
export type DialOutcome = 'connected' | 'met' | FailedDial

export type FailedDial = 'refused' | 'replaced' | 'unknown'

/** @internal A node, as the simulated servers and callers in its process see it. */
export interface Host {
  readonly network: MemoryNetwork
  readonly process: Process
  /** Each is called when the transport stops or crashes. */
  readonly onStop: Set<() => void>
  hasCrashed: boolean
}

/** A process that accepts connections. */
export interface Listener extends Process {
  /** False when a connection with the dialler exists or is being opened. */
  accepts(dialler: Process): boolean
  /** A dial that it did not accept has had the round trip of a handshake. */
  met?(dialler: Process): void
}

export interface Dial {
  readonly from: Process
  readonly address: string
  /** The node id that must answer. Undefined: any. */
  readonly expected: NodeId | undefined
  /** Multiplies `dialTimeoutMs`. Default: 1. */
  readonly timeoutFactor?: () => number
  /** @param acceptedAt - when the dial reached a host at which a process listens */
  readonly done: (outcome: DialOutcome, acceptedAt?: number) => void
}

/** What happens to a dial after it arrived at its address. */
interface DialCallbacks {
  /** @param confirm - runs at the other end if the answer has arrived in time */
  readonly answer: (outcome: DialOutcome, confirm?: () => void) => void
  readonly connecting: (end: ConnectionEnd) => void
  readonly accepted: (end: ConnectionEnd) => void
  readonly broken: () => void
  readonly reached: () => void
  readonly isGivenUp: () => boolean
}

/**
 * A network inside one process. It connects the transports that `memoryTransport` creates on it. Messages are always
 * delivered asynchronously. Without a `policy`, none is lost or delayed.
 *
 * @example
 * ```ts
 * const network = new MemoryNetwork()
 * const a = memoryTransport(network)
 * const b = memoryTransport(network, { join: a.addresses() })
 * ```
 */
export class MemoryNetwork {
  /** Internal: used by the transports of this network. */
  readonly settings: NetworkSettings
  /** @internal What `serve` and `serveInMemory` have started, by origin. An entry stays, so that calls of a stopped server are refused. */
  readonly servers = new Map<string, (caller: Host) => unknown>()
  readonly #listeners = new Map<string, Listener>()
  /** A real node begins one handshake in each turn of its event loop, so its neighbours do not wait for all of them. */
  readonly #gates = new WeakMap<Listener, TurnLimiter>()
  /** What resets each dial that a host has accepted for its process, and that the process has not answered yet. */
  readonly #backlogs = new WeakMap<Listener, Set<() => void>>()
  #lastName = 0

  constructor(options: MemoryNetworkOptions = {}) {
    this.settings = resolveSettings(options)
  }

  /** Returns a node id that this network has not returned before. */
  nextId(): NodeId {
    return `memory-${(this.#lastName += 1)}`
  }

  /**
   * Signs a text as a node of this network. Only a checksum, so that a simulation stays fast. It differs between nodes
   * and texts, and a simulated node can ask only for its own.
   */
  signatureOf(node: NodeId, text: string): string {
    let [a, b] = [0x811c9dc5, 0x9e3779b9]
    for (const part of [node, '\n', text]) {
      for (let index = 0; index < part.length; index++) {
        const unit = part.charCodeAt(index)
        a = Math.imul(a ^ unit, 0x01000193)
        b = Math.imul(b + unit, 0x85ebca6b) ^ (b >>> 13)
      }
    }
    signature.writeInt32BE(a, 0)
    signature.writeInt32BE(b, 4)
    return signature.toString('base64')
  }

  /** Throws `ROLLCALL_START_FAILED` when another process listens at the address. */
  listen(listener: Listener): void {
    if (this.#listeners.has(listener.address)) {
      throw new RollcallError('ROLLCALL_START_FAILED', `${listener.address} is in use`)
    }
    this.#listeners.set(listener.address, listener)
    this.#backlogs.set(listener, new Set())
    if (this.settings.realistic) this.#gates.set(listener, new TurnLimiter(listener.clock, 1))
  }

  unlisten(listener: Listener): void {
    if (this.#listeners.get(listener.address) === listener) this.#listeners.delete(listener.address)
    const waiting = this.#backlogs.get(listener) ?? []
    this.#backlogs.delete(listener)
    for (const reset of waiting) reset()
  }

  /** Dials once. Calls `done` once, never synchronously, unless the returned timer is cancelled. */
  dial(dial: Dial): Timer {
    const { clock, dialTimeoutMs } = this.settings
    const { from } = dial
    let isOver = false
    let openingEnd: ConnectionEnd | undefined
    let losses = 0
    let acceptedAt: number | undefined
    const finish = (outcome: DialOutcome): void => {
      if (isOver) return
      isOver = true
      timeout.cancel()
      dial.done(outcome, acceptedAt)
    }
    const timeout = from.clock.setTimer(
      () => finish('unknown'),
      dialTimeoutMs * (dial.timeoutFactor?.() ?? 1),
    )
    const send = (): void => {
      if (isOver) return
      if (this.#pass(from.address, dial.address, () => this.#arrived(dial, callbacks))) return
      clock.setTimer(send, backoff(REDIAL_LOST_MS, Infinity, losses++))
    }
    const answer: DialCallbacks['answer'] = (outcome, confirm) => {
      const receive = (): void => {
        if (!isOver && confirm !== undefined) this.#pass(from.address, dial.address, confirm)
        finish(outcome)
      }
      if (isOver || this.#pass(dial.address, from.address, () => from.clock.setTimer(receive, 0))) return
      clock.setTimer(send, backoff(REDIAL_LOST_MS, Infinity, losses))
    }
    const callbacks: DialCallbacks = {
      answer,
      connecting: (end) => {
        openingEnd = end
      },
      accepted: (end) => {
        spend(from.clock, CPU_MS.handshake)
        if (isOver || from.state !== 'running') {
          end.close()
          return
        }
        end.confirm()
        from.opened(end)
        finish('connected')
      },
      // The answer was lost. Sending the dial again finds the process that listens there now.
      broken: send,
      reached: () => void (acceptedAt = clock.now()),
      isGivenUp: () => isOver,
    }
    send()
    return {
      cancel() {
        isOver = true
        timeout.cancel()
        // The other end may be open already. The host of a stopped dialler resets it.
        if (from.state === 'stopped') openingEnd?.close()
      },
    }
  }

  /** Sends something over the link. Returns false when the link loses it. */
  #pass(from: string, to: string, arrive: () => void): boolean {
    const [delay] = deliveryDelays(this.settings, { from, to, kind: 'control', payload: undefined })
    if (delay === undefined) return false
    this.settings.clock.setTimer(arrive, delay)
    return true
  }

  #arrived(dial: Dial, callbacks: DialCallbacks): void {
    const target = this.#listeners.get(dial.address)
    if (target === undefined || this.settings.rejects(dial.from.address, dial.address)) {
      callbacks.answer('refused')
      return
    }
    callbacks.reached()
    const reset = (): void => callbacks.answer('unknown')
    this.#backlogs.get(target)?.add(reset)
    const answer = (): void => {
      if (this.#backlogs.get(target)?.delete(reset) !== true) return
      // The host of a stopped dialler aborts the connection before it is established.
      if (dial.from.state === 'stopped' || (this.settings.realistic && callbacks.isGivenUp())) return
      if (target.state !== 'running') callbacks.answer('refused')
      else if (dial.expected !== undefined && dial.expected !== target.id) callbacks.answer('replaced')
      else if (target.accepts(dial.from)) {
        spend(target.clock, CPU_MS.handshake)
        callbacks.connecting(
          ConnectionEnd.accept(this.settings, dial.from, target, callbacks.accepted, callbacks.broken),
        )
      } else callbacks.answer('met', () => target.clock.setTimer(() => target.met?.(dial.from), 0))
    }
    const gate = this.#gates.get(target)
    // A stalled process does not answer, because its clock stands still.
    target.clock.setTimer(() => (gate === undefined ? answer() : gate.run(answer)), 0)
  }
}
