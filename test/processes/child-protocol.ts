import { flushCompileCache } from 'node:module'
import { readFileSync } from 'node:fs'
import { RollcallError } from '../../src/base/errors.ts'

/** The functions of a child that its parent can call. Arguments and results are plain data. */
// `never[]` allows any parameters, without the type `any`.
export type Commands = Readonly<Record<string, (...args: never[]) => unknown>>

/** A function call, sent to a child. */
export interface ChildCall {
  readonly ask: number
  readonly name: string
  readonly args: readonly unknown[]
}

/** An event that a child reports. */
export interface ChildEvent {
  /** Monotonic ms, the same clock in every process of the machine. */
  readonly at: number
  readonly kind: string
  readonly node?: string
  readonly incarnation?: number
  /** Name of a service or a node. */
  readonly name?: string
  readonly reason?: string
  readonly code?: string
  readonly text?: string
}

/** A message from a child: a result, an error or an event. */
export type ChildMessage =
  | { readonly answer: number; readonly value: unknown }
  | { readonly answer: number; readonly failure: string }
  | ChildEvent

/** CLOCK_MONOTONIC in ms. It is the same for all processes of a machine. */
export const monotonicNow = (): number => Number(process.hrtime.bigint()) / 1e6

/** Time in ms for which this process was ready to run, but had no CPU. Only Linux measures it. */
export function waitedForCpuMs(): number {
  try {
    return Number(readFileSync('/proc/self/schedstat', 'utf8').split(' ')[1]) / 1e6
  } catch {
    return 0
  }
}

const send = (message: ChildMessage): void => {
  if (process.connected) process.send?.(message)
}

/** Reports an event to the parent. */
export function reportEvent(kind: string, what: Omit<ChildEvent, 'at' | 'kind'> = {}): void {
  send({ at: monotonicNow(), kind, ...what })
}

/** From now on, the channel to the parent does not keep the child alive. */
export function standAlone(): void {
  process.channel?.unref()
}

/** Answers the calls of the parent. The child exits when its parent has ended. */
export function serve(commands: Commands): void {
  process.on('message', (message) => void answer(commands, message as ChildCall))
  process.on('disconnect', () => process.exit(3))
}

async function answer(commands: Commands, { ask, name, args }: ChildCall): Promise<void> {
  try {
    const command = commands[name] as ((...args: readonly unknown[]) => unknown) | undefined
    if (command === undefined) throw new Error(`no such command: ${name}`)
    const value = await command(...args)
    // Node would save the compiled code for other processes at the exit, but most of these are killed.
    if (name === 'open') flushCompileCache()
    send({ answer: ask, value })
  } catch (error) {
    const code = error instanceof RollcallError ? `${error.code}: ` : ''
    send({ answer: ask, failure: `${code}${error instanceof Error ? error.message : String(error)}` })
  }
}
