import { RollcallError } from '../base/errors.ts'

/** The result of `require`. */
export type Attempt = { readonly module: unknown } | { readonly error: unknown }

/**
 * Returns the module of an optional package. Throws `ROLLCALL_PACKAGE_ABSENT` or `ROLLCALL_PACKAGE_MISMATCH`.
 *
 * @param major - a version that works on every supported Node
 */
export function loadPackage(name: string, major: number, attempt: () => Attempt): unknown {
  const result = attempt()
  if ('module' in result) return result.module
  const { error: cause } = result
  const { message = String(cause) } = cause as Partial<Error>
  const [reason = ''] = message.split('\n')
  const advice = `where rollcall is installed (with -g if it is global), run npm install ${name}@${major}`
  // Node, Jest and bundlers have different codes, but all quote the name.
  if (reason.split(/['"]/).some((quoted) => quoted === name || quoted === `${name}/index.js`)) {
    throw new RollcallError(
      'ROLLCALL_PACKAGE_ABSENT',
      `this part of rollcall needs the package ${name}: ${advice}`,
      { cause },
    )
  }
  const fault = `the installed package ${name} cannot be loaded on Node ${process.versions.node} (${reason})`
  throw new RollcallError('ROLLCALL_PACKAGE_MISMATCH', `${fault}: ${advice}`, { cause })
}
