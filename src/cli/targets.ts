import type { QuestionName } from '../questions/questions.ts'
import type { Instance } from '../registry/api/types.ts'
import { UsageError } from './exit.ts'

type Args = Readonly<Record<string, unknown>>

/** Runs a command in a node, over its console or over HTTP, and yields each value of the result. */
export type CallNode = (command: QuestionName, args: Args, signal?: AbortSignal) => AsyncIterable<unknown>

/** Runs a command that ends by itself, and returns its values. */
export const valuesOf = async <T>(
  call: CallNode,
  command: QuestionName,
  args: Args,
  signal?: AbortSignal,
): Promise<T[]> => await allOf(call(command, args, signal))

export async function allOf<T>(result: AsyncIterable<unknown>): Promise<T[]> {
  const values: T[] = []
  for await (const value of result) values.push(value as T)
  return values
}

/** Lists instances for advice. Undefined if that fails, because a caller may have the right to pull, but not to read. */
export const instancesOf = (call: CallNode, args: Args): Promise<Instance[] | undefined> =>
  valuesOf<Instance>(call, 'services', args).catch(() => undefined)

/** Splits the values of a flag at their commas, and drops repeats. Rejects with a `UsageError`. */
export async function splitTargets(
  call: CallNode,
  flag: string,
  values: readonly string[],
): Promise<string[]> {
  const targets: string[] = []
  for (const value of values) {
    if (!value.includes(',') || (await isOneTarget(call, flag, value))) {
      targets.push(value)
      continue
    }
    const parts = value.split(',').map((part) => part.trim())
    // A variable of the shell was probably not set.
    if (parts.includes('')) throw new UsageError(`${JSON.stringify(value)} has an empty item`)
    targets.push(...parts)
  }
  return [...new Set(targets)]
}

/** A name or a URL can contain a comma itself. */
async function isOneTarget(call: CallNode, flag: string, value: string): Promise<boolean> {
  if (flag === 'address') return !value.split(',').every((part) => part.includes(':'))
  if (flag !== 'service' && flag !== 'node' && flag !== 'zone') return false
  const found = await instancesOf(
    call,
    flag === 'service' ? { name: value } : flag === 'node' ? { node: value } : {},
  )
  return found?.some(({ zone }) => flag !== 'zone' || zone === value) === true
}
