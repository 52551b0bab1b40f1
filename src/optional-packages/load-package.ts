import { RollcallError } from '../base/errors.ts'

/** The result of `require`. */
export type Attempt = { readonly module: unknown } | { readonly error: unknown }

/**
 * Returns the module of an optional package. Throws `ROLLCALL_PACKAGE_ABSENT` or `ROLLCALL_PACKAGE_MISMATCH`.
 *
 * @param major - the version that the message recommends
 */
export function loadPackage(name: string, major: number, attempt: () => Attempt): unknown {
  const result = attempt()
  if ('module' in result) return result.module
  const { error: cause } = result
  const { message = String(cause), code = '' } = cause as Partial<NodeJS.ErrnoException>
  const [reason = ''] = message.split('\n')
  const install = `where rollcall is installed (with -g if it is global), run npm install ${name}@${major}`
  // Node, Jest, Yarn and bundlers have different codes and words.
  const isNotFound = /MODULE_NOT_FOUND|cannot find|could not resolve/i.test(`${code} ${reason}`)
  const words = reason.split(isNotFound ? /['"\s,]/ : /['"]/)
  if (words.includes(name)) {
    // A bundle that cannot `require` has not looked for the package.
    const advice = `A bundle or a copy of the program must include it${isNotFound ? `. If it is not installed: ${install}` : ''}`
    const fault = `this part of rollcall needs the package ${name}, and did not get it (${reason})`
    throw new RollcallError('ROLLCALL_PACKAGE_ABSENT', `${fault}. ${advice}`, { cause })
  }
  const cure = 'the process must be able to read all its files, and a bundle must be able to require it'
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    `loading the package ${name} failed on Node ${process.versions.node} (${reason}): ${cure}`,
    { cause },
  )
}
