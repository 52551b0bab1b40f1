import { RollcallError } from '../../src/base/errors.ts'

/** The code of the `RollcallError` that a call throws, or 'nothing'. Rethrows every other error. */
export function codeOf(call: () => unknown): string {
  try {
    call()
  } catch (error) {
    if (error instanceof RollcallError) return error.code
    throw error
  }
  return 'nothing'
}
