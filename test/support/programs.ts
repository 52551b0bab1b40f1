import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'

/** The first of these programs that is not installed. Undefined if all are. */
export const firstMissing = (programs: readonly string[]): string | undefined =>
  programs.find(
    (program) =>
      !(process.env['PATH'] ?? '').split(delimiter).some((folder) => existsSync(join(folder, program))),
  )

/** Whether tests must be skipped for this reason. It then prints one line. In CI it returns false, so that they fail there. */
export function mustSkip(skipped: string, why: string | undefined): boolean {
  if (why === undefined || process.env['CI'] === 'true') return false
  process.stdout.write(`      ${skipped}: ${why}\n`)
  return true
}

/** `mustSkip` for tests that need one program. */
export const isProgramMissing = (program: string, skipped: string): boolean =>
  mustSkip(skipped, firstMissing([program]) && `${program} is not installed (Debian package ${program})`)
