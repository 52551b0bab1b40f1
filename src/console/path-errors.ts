import type { Stats } from 'node:fs'
import { lstat } from 'node:fs/promises'
import { RollcallError } from '../base/errors.ts'
import { argumentError, quote } from '../base/validation.ts'

/** The status of a file or link. Undefined if there is none. Errors name `path`. */
export async function statOf(file: string, path = file): Promise<Stats | undefined> {
  try {
    return await lstat(file)
  } catch (error) {
    const code = codeOf(error)
    if (code === 'ENOENT') return undefined
    if (code === 'EACCES') throw untrusted(path, 'must be accessible to this user')
    throw pathError(path, `cannot read its status (${code})`, error)
  }
}

export const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? String(error)

export const pathError = (path: string, rule: string, cause?: unknown): RollcallError =>
  new RollcallError('ROLLCALL_CONSOLE_PATH', `The path is ${quote(path)}: ${rule}`, { cause })

export const untrusted = (path: string, rule: string): RollcallError =>
  argumentError('The path', path, rule, 'ROLLCALL_CONSOLE_UNTRUSTED')

export const absent = (path: string, rule: string): RollcallError =>
  argumentError('The path', path, rule, 'ROLLCALL_CONSOLE_ABSENT')

export const inUse = (path: string, cause?: unknown): RollcallError =>
  new RollcallError('ROLLCALL_CONSOLE_IN_USE', `Another console already listens at ${quote(path)}`, {
    cause,
  })

export const hangs = (path: string, seconds: number): RollcallError =>
  new RollcallError(
    'ROLLCALL_CONSOLE_TIMEOUT',
    `The process at ${path} did not answer for ${seconds} s: it hangs or is stopped. It may still run the request when it continues`,
  )
