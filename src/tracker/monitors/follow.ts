import { ChildProcess } from 'node:child_process'
import { errorMonitor } from 'node:events'
import { Server } from 'node:net'
import { Worker } from 'node:worker_threads'
import { isAbortSignal } from '../../base/realms.ts'
import { hasMethods, isRecord } from '../../base/validation.ts'
import { endingOf, isEmitter, type EmitterLike } from './connections.ts'
import { MonitorState } from './monitor-state.ts'

/** A socket of `node:dgram`. */
interface UdpSocket extends EmitterLike {
  bind(): unknown
  address(): { readonly port: number }
}

/** Anything that ends: a monitor, a signal, a connection, or an emitter of `close` or `exit`. */
export type Followable = MonitorState | EventTarget | EmitterLike

type OnEnd = (reason: unknown) => void

interface Followers {
  readonly onEnds: Map<symbol, OnEnd>
  readonly stop: () => void
}

/**
 * The callbacks for each source. They share one set of listeners. With one set each, a server with eleven services
 * would cause Node's warning about a leak. The map is weak, so a source can be garbage collected.
 */
const followersOf = new WeakMap<Followable, Followers>()

export function isFollowable(source: unknown): source is Followable {
  if (source instanceof MonitorState || isAbortSignal(source)) return true
  if (typeof source !== 'object' || source === null) return false
  return isEmitter(source) || endingOf(source) !== undefined
}

/**
 * Calls back once when the source ends. The reason is that of the monitor or signal, or the name of the event.
 * Returns a function that cancels this.
 */
export function follow(source: Followable, onEnd: OnEnd): () => void {
  const followers = followersOf.getOrInsertComputed(source, startFollowing)
  const key = Symbol('follower')
  followers.onEnds.set(key, onEnd)
  return () => {
    if (followersOf.get(source) !== followers) return
    followers.onEnds.delete(key)
    if (followers.onEnds.size > 0) return
    followersOf.delete(source)
    followers.stop()
  }
}

function startFollowing(source: Followable): Followers {
  const onEnds = new Map<symbol, OnEnd>()
  const stop = listen(source, (reason) => {
    followersOf.delete(source)
    stop()
    for (const onEnd of onEnds.values()) onEnd(reason)
  })
  return { onEnds, stop: () => stop() }
}

function listen(source: Followable, end: OnEnd): () => void {
  if (source instanceof MonitorState) return source.onClose(end)
  if (isAbortSignal(source)) {
    const onAbort = (): void => end(source.reason)
    source.addEventListener('abort', onAbort)
    return () => source.removeEventListener('abort', onAbort)
  }
  const ending = endingOf(source)
  if (ending !== undefined) {
    const onEnd = (): void => end(ending.reason)
    const stop = ending.listen(onEnd)
    if (!isFollowable(ending.carrier)) return stop
    const unfollow = follow(ending.carrier, onEnd)
    return () => {
      stop()
      unfollow()
    }
  }
  return listenToEmitter(source as EmitterLike, end)
}

function listenToEmitter(source: EmitterLike, end: OnEnd): () => void {
  // A child process that could not be started emits only `close`, and a worker only `exit`. The first event counts.
  const onClose = (): void => end('close')
  const onExit = (): void => end('exit')
  source.on('close', onClose)
  source.on('exit', onExit)
  const stopErrors = isServer(source) || isUdpSocket(source) ? onFailedListen(source, onClose) : undefined
  return () => {
    source.off('close', onClose)
    source.off('exit', onExit)
    stopErrors?.()
  }
}

/** On Bun, a server of `node:http` does not inherit from that of `node:net`. */
export const isServer = (source: unknown): source is Server =>
  source instanceof Server || hasMethods(source, ['listen', 'address', 'closeIdleConnections'])

/** No other object of Node has both methods. */
const isUdpSocket = (source: Followable): source is UdpSocket =>
  'bind' in source &&
  typeof source.bind === 'function' &&
  'address' in source &&
  typeof source.address === 'function'

/**
 * Calls back when a server cannot listen, or a UDP socket cannot be bound. Node reports this only as an `error`, without
 * `close`. Other errors, as of one connection, do not count.
 */
function onFailedListen(source: Server | UdpSocket, callback: () => void): () => void {
  const emitter: EmitterLike = source
  const onError = (): void => {
    if (!(isServer(source) ? source.listening : stateOfUdp(source) === 'bound')) callback()
  }
  // A listener of `error` itself would hide the error from a program that does not listen for it.
  emitter.on(errorMonitor, onError)
  return () => void emitter.off(errorMonitor, onError)
}

/** Node has no property for this. The address of an unbound socket cannot be read, or has port 0. */
function stateOfUdp(socket: UdpSocket): 'unbound' | 'bound' | 'closed' {
  try {
    return socket.address().port === 0 ? 'unbound' : 'bound'
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    return code === 'ERR_SOCKET_DGRAM_NOT_RUNNING' ? 'closed' : 'unbound'
  }
}

/** Closes a monitor whose connection has ended, without waiting for the event `close`. A slow client can delay that event without limit. */
export function closeIfEnded(state: MonitorState): void {
  const { source } = state
  const ending = source && endingOf(source)
  if (ending?.hasEnded === true) state.close(ending.reason)
}

/** Whether what a monitor follows can still take a message. A half-closed stream cannot, though its monitor is open. */
export function canWrite(state: MonitorState): boolean {
  closeIfEnded(state)
  if (state.closed) return false
  const { source } = state
  if (source instanceof MonitorState) return canWrite(source)
  return !isRecord(source) || (source['writableEnded'] !== true && source['destroyed'] !== true)
}

/** Returns the reason if the source has already ended. Undefined if it is alive or has not begun. */
export function endOf(source: Followable): { readonly reason: unknown } | undefined {
  if (source instanceof MonitorState) return source.closed ? { reason: source.reason } : undefined
  if (isAbortSignal(source)) return source.aborted ? { reason: source.reason } : undefined
  const ending = endingOf(source)
  if (ending !== undefined) {
    const hasEnded = ending.hasEnded || (isFollowable(ending.carrier) && endOf(ending.carrier) !== undefined)
    return hasEnded ? { reason: ending.reason } : undefined
  }
  if (source instanceof ChildProcess) {
    return source.exitCode !== null || source.signalCode !== null ? { reason: 'exit' } : undefined
  }
  if (source instanceof Worker) return source.threadId === -1 ? { reason: 'exit' } : undefined
  if (isServer(source)) return hasListened(source) && !source.listening ? { reason: 'close' } : undefined
  if (isUdpSocket(source)) return stateOfUdp(source) === 'closed' ? { reason: 'close' } : undefined
  return 'destroyed' in source && source.destroyed === true ? { reason: 'close' } : undefined
}

/**
 * The documented interface cannot tell a closed server from one that has not listened yet. `listen` has set this
 * property since Node 0.12. If it disappears, the tests for closed servers fail.
 */
const hasListened = (server: Server): boolean =>
  '_connectionKey' in server && server._connectionKey !== undefined
