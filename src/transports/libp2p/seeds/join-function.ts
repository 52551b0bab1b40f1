import { clearTimeout, setTimeout } from '../../../base/timers.ts'
import { toError } from '../../../base/errors.ts'
import { beforeAbort } from '../../../base/time/waits.ts'
import { parseJoinAddress, type JoinAddress } from '../addresses.ts'
import type { JoinFunction } from '../options.ts'

/** The valid addresses that a function returned, and what went wrong. */
export interface Found {
  readonly addresses: readonly JoinAddress[]
  /** `message` continues a sentence that begins with the name of the function. */
  readonly fault?: { readonly cause: 'failed' | 'timeout' | 'invalid'; readonly message: string }
}

const MAX_MESSAGE_LENGTH = 300

/** An error of an API can hold a whole page. */
function oneLine(error: unknown): string {
  try {
    return toError(error)
      .message.replaceAll(/[\s\p{Cc}]+/gu, ' ')
      .slice(0, MAX_MESSAGE_LENGTH)
  } catch {
    return 'a value without a text'
  }
}

/**
 * Calls a function of the option `join`. Never rejects.
 *
 * @param stopped - ends the wait, and the work of the function
 */
export async function callJoinFunction(
  find: JoinFunction,
  timeoutMs: number,
  stopped: AbortSignal,
): Promise<Found> {
  const controller = new AbortController()
  const { signal } = controller
  const abort = (): void => controller.abort()
  const timer = setTimeout(abort, timeoutMs).unref()
  stopped.addEventListener('abort', abort)
  try {
    const found = Promise.resolve().then(() => find({ signal }))
    return parseResult(await beforeAbort(found, signal))
  } catch (error) {
    const fault: Found['fault'] = signal.aborted
      ? { cause: 'timeout', message: `did not answer within ${String(timeoutMs)} ms` }
      : { cause: 'failed', message: `failed: ${oneLine(error)}` }
    return { addresses: [], fault }
  } finally {
    clearTimeout(timer)
    stopped.removeEventListener('abort', abort)
  }
}

/** One wrong address must not hide the others. */
function parseResult(result: unknown): Found {
  const addresses: JoinAddress[] = []
  let message: string | undefined
  for (const item of [result].flat()) {
    try {
      if (typeof item === 'string') addresses.push(parseJoinAddress(item))
      else message ??= `must return strings such as 'host:7400', not a value of the type ${typeof item}`
    } catch (error) {
      message ??= `returned a wrong value: ${oneLine(error)}`
    }
  }
  return message === undefined ? { addresses } : { addresses, fault: { cause: 'invalid', message } }
}
