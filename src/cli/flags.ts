import { InvalidArgumentError, type Command } from 'commander'
import { splitIds, splitList } from '../node/settings/values.ts'
import { UsageError } from './exit.ts'

/** The parser of a flag that can be repeated. */
export const eachValue = (text: string, list: readonly string[] = []): readonly string[] => [...list, text]

/** The parser of a flag that can be repeated, and also takes `a,b`. For values without commas and spaces. */
export function eachItem(text: string, list: readonly string[] = []): readonly string[] {
  const items = splitList(text)
  if (items.length === 0) throw new InvalidArgumentError('It must not be empty.')
  return [...list, ...items]
}

/** As `eachItem`, for node ids, which a comment may follow. */
export const eachId = (text: string, list: readonly string[] = []): readonly string[] =>
  text.includes('#') ? [...list, ...splitIds(text)] : eachItem(text, list)

/**
 * Makes every other flag refuse a second value, which would replace the first. That holds also for a flag that stands
 * before and after the name of the command.
 */
export function checkRepeatedFlags(command: Command, given = new Map<string, unknown>()): void {
  for (const option of command.options) {
    const parser: unknown = option.parseArg
    if (option.isBoolean() || parser === eachValue || parser === eachItem || parser === eachId) continue
    const flag = `--${option.name()}`
    command.on(`option:${option.name()}`, (value: unknown) => {
      if (given.has(flag) && given.get(flag) !== value)
        throw new UsageError(`${flag} is given twice, but takes one value; see rollcall --help`)
      given.set(flag, value)
    })
  }
  for (const each of command.commands) checkRepeatedFlags(each, given)
}

export function readMs(text: string): number {
  const ms = Number(text)
  if (text.trim() !== '' && Number.isFinite(ms) && ms >= 0) return ms
  throw new InvalidArgumentError('It must be a number of ms, at least 0.')
}
