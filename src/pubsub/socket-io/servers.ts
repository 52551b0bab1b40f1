import type { ClusterMessage, Room } from 'socket.io-adapter'
import { RollcallError } from '../../base/errors.ts'
import { clearTimeout, setTimeout } from '../../base/timers.ts'
import { nameFault } from '../../core/name.ts'
import type { LocalNode } from '../../tracker/local-node.ts'
import { RepeatedWarnings } from '../../tracker/log/repeated-warnings.ts'
import { WIRE_LIMITS } from '../../wire/limits.ts'
import type { PubSub } from '../pubsub.ts'
import { decode, encode } from './encoding.ts'

// Every server answers every request, also for a namespace that it does not have. So the members of the pubsub are the list of
// servers, and no namespace needs heartbeats. The whole answer of a server is a count, and then so many values. A later count
// of 0 ends it early.
//
// The event of a broadcast is its address: the namespace and the rooms as a JSON array. So a server with nobody in these rooms does
// not decode it. A request has no address, and neither has a broadcast whose address is no valid name of an event.

type Answer =
  | { readonly count: number }
  | { readonly value: unknown }
  | { readonly failure: string; readonly subject?: string }

interface Request {
  /** The number of values that each server still owes. Infinity until its count has come. */
  readonly owed: Map<string, number>
  readonly take: (value: unknown) => void
  readonly end: (error?: Error) => void
}

export interface Receiver {
  /** The server of Socket.IO. */
  readonly server: unknown
  /** An empty list means the whole namespace. */
  hasSocketsIn(rooms: readonly Room[]): boolean
  receive(message: ClusterMessage): void
  /** Answers no more requests, and frees their timers. */
  endAnswers(): void
}

/** A message of the cluster adapter. The receiver sets `uid` to the node that has sent it. */
export interface Message {
  readonly nsp: string
  readonly type: number
  readonly data?: object
}

/** The default of all adapters of Socket.IO. */
export const TIMEOUT_MS = 5_000

/** The other servers, as all namespaces of this one see them. */
export class Servers {
  readonly pubsub: PubSub<{ message: Buffer; answer: Buffer }>
  readonly namespaces = new Map<string, Receiver>()
  readonly #requests = new Map<string, Request>()
  readonly #local: LocalNode
  readonly #warnings: RepeatedWarnings
  #nextId = 0
  #hasWarnedOfRecovery = false

  constructor(pubsub: Servers['pubsub'], local: LocalNode) {
    this.pubsub = pubsub
    this.#local = local
    this.#warnings = new RepeatedWarnings(local.clock, local.warn)
    pubsub.subscribe('message', ({ event, payload, node }) => {
      if (node === pubsub.id || !this.#isWanted(event)) return
      this.#receive(Object.assign(decode(payload) as ClusterMessage, { uid: node }))
    })
    pubsub.subscribe('answer', ({ payload, node }) =>
      this.#takeAnswer(node, ...(decode(payload) as [string, Answer])),
    )
    pubsub.watchMembers(() => this.#forgetAbsent())
    pubsub.on('close', () => {
      this.#warnings.stop()
      this.#forgetAbsent()
      for (const namespace of this.namespaces.values()) namespace.endAnswers()
    })
  }

  get others(): readonly string[] {
    return this.pubsub.closed ? [] : this.pubsub.members
  }

  /** This server, and the others that have not closed Socket.IO. */
  get count(): number {
    return 1 + (this.pubsub.closed ? 0 : this.pubsub.activeMembers.length)
  }

  add(name: string, namespace: Receiver): void {
    this.namespaces.set(name, namespace)
    this.pubsub.setIdle(false)
  }

  /** Socket.IO closes all its namespaces when it closes. The node may run on, and still sends and asks. */
  remove(name: string): void {
    this.namespaces.delete(name)
    this.pubsub.setIdle(this.namespaces.size === 0)
  }

  /**
   * Throws if the message is too large, or cannot be encoded.
   *
   * @param rooms - only servers with sockets in these need the message
   */
  tell(message: Message, rooms?: Iterable<Room>): void {
    const bytes = encode(message)
    const event = rooms && JSON.stringify([message.nsp, ...rooms])
    const hasAddress = nameFault(event, WIRE_LIMITS.maxKeyBytes) === undefined
    this.pubsub.publish('message', bytes, hasAddress ? { event } : undefined)
  }

  /** Throws as `tell`. Resolves when each server has answered or is gone. */
  ask(message: Message, take: Request['take'], timeoutMs = TIMEOUT_MS): Promise<void> {
    // With the time in the id, a node that restarts under the same identity does not take an old answer for that of a new request.
    const requestId = `${Date.now()}-${this.#nextId++}`
    const owed = new Map(this.others.map((node) => [node, Infinity]))
    this.tell({ ...message, data: { ...message.data, requestId } })
    if (owed.size === 0) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const end = (error?: Error): void => {
        clearTimeout(timer)
        this.#requests.delete(requestId)
        if (error === undefined) resolve()
        else reject(error)
      }
      const timer = setTimeout(() => {
        const text = `timeout reached: no answer within ${timeoutMs} ms from ${[...owed.keys()].join(', ')}`
        end(new RollcallError('ROLLCALL_CALL_TIMEOUT', text))
      }, timeoutMs)
      this.#requests.set(requestId, { owed, take, end })
    })
  }

  /**
   * Throws as `tell`. Returns the size of the encoded answer. If the asking server has gone, or this pubsub has closed, nothing is
   * published, so no dropped message is counted.
   */
  answer(to: string, requestId: string, answer: Answer): number {
    const bytes = encode([requestId, answer])
    if (this.others.includes(to)) this.pubsub.publish('answer', bytes, { to })
    return bytes.length
  }

  /** Logs each kind at a limited rate. */
  warn(kind: string, text: string): void {
    if (!this.pubsub.closed) this.#warnings.warn({ kind, where: '', text: () => text })
  }

  warnOfRecovery(): void {
    if (this.#hasWarnedOfRecovery) return
    this.#hasWarnedOfRecovery = true
    this.#local.warn(
      'the option connectionStateRecovery of Socket.IO has no effect, because the adapter stores nothing. Remove it: it sends each socket.emit to all servers',
    )
  }

  #isWanted(event: string): boolean {
    if (!event.startsWith('[')) return true
    const address = JSON.parse(event) as string[]
    return this.namespaces.get(address.shift() as string)?.hasSocketsIn(address) === true
  }

  #receive(message: ClusterMessage): void {
    const namespace = this.namespaces.get(message.nsp)
    const { requestId } = (message as Message).data as { requestId?: string }
    if (namespace !== undefined) namespace.receive(message)
    else if (requestId !== undefined) this.answer(message.uid, requestId, { count: 0 })
  }

  #takeAnswer(node: string, requestId: string, answer: Answer): void {
    const request = this.#requests.get(requestId)
    const owed = request?.owed.get(node)
    if (request === undefined || owed === undefined) return
    if ('failure' in answer) {
      const text = `${node} cannot send ${answer.subject ?? 'its answer'}: ${answer.failure}`
      request.end(new RollcallError('ROLLCALL_CALL_FAILED', text))
      return
    }
    if (!('count' in answer)) request.take(answer.value)
    const left = 'count' in answer ? answer.count : owed - 1
    if (left > 0) request.owed.set(node, left)
    else request.owed.delete(node)
    if (request.owed.size === 0) request.end()
  }

  #forgetAbsent(): void {
    const present = new Set(this.others)
    for (const { owed, end } of this.#requests.values()) {
      for (const node of owed.keys()) if (!present.has(node)) owed.delete(node)
      if (owed.size === 0) end()
    }
  }
}
