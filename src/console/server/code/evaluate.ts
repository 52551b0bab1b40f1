import { constants, Script, type Context } from 'node:vm'
import { addCheckpoints, addHandovers, interruption } from './checkpoints.ts'
import type { Reading } from './syntax.ts'
import { wrapAwait } from './top-level-await.ts'

export type Outcome = { readonly value: unknown } | { readonly error: unknown }

/**
 * Runs one input. Returns a promise only if it awaits. Never throws or rejects.
 *
 * @param signal - stops the code at its next checkpoint. Without it, nothing stops the code
 */
export function evaluate(input: Reading, context: Context, signal?: AbortSignal): Outcome | Promise<Outcome> {
  if (input.is !== 'complete') return input
  try {
    const code = (signal === undefined ? addHandovers : addCheckpoints)(input.code, input.program)
    const wrapped = wrapAwait(code)
    const script = new Script(wrapped ?? code, {
      filename: 'console',
      importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
    })
    const run = (): unknown => script.runInContext(context, { displayErrors: false })
    const value = signal === undefined ? run() : interruption.run(signal, run)
    if (wrapped === undefined) return { value }
    return Promise.resolve(value as Promise<Outcome | undefined>).then(
      (outcome) => outcome ?? { value: undefined },
      (error: unknown) => ({ error }),
    )
  } catch (error) {
    return { error }
  }
}
