import { RollcallError, toError } from '../../base/errors.ts'
import { checkOption, hasMethods, printValue } from '../../base/validation.ts'
import type { Presence } from '../presence.ts'

export type TopicFilter = (topic: string) => boolean

/**
 * Turns the option `topics` into a function that never throws. Throws `ROLLCALL_INVALID_OPTION`.
 *
 * If the program's function throws, that topic is not written. The first such error goes to the event `problem`.
 */
export function filterOf(topics: unknown, presence: Presence): TopicFilter {
  if (topics === undefined) return () => true
  if (typeof topics === 'function') return guarded(topics as (topic: string) => unknown, presence)
  const isList = Array.isArray(topics) && topics.every((topic) => typeof topic === 'string')
  checkOption(isList, 'topics', topics, 'must be an array of strings or a function')
  const names = new Set(topics as string[])
  return (topic) => names.has(topic)
}

function guarded(isWanted: (topic: string) => unknown, presence: Presence): TopicFilter {
  let hasFailed = false
  return (topic) => {
    try {
      const result = isWanted(topic)
      if (!hasMethods(result, ['then'])) return Boolean(result)
      // An unhandled rejection would end the process.
      Promise.resolve(result).catch(() => undefined)
      throw new TypeError('the function must not be async')
    } catch (cause) {
      const text = `topics failed for ${printValue(topic)}: ${toError(cause).message}. Topics for which it fails are not saved`
      if (!hasFailed)
        presence.reportProblem(topic, new RollcallError('ROLLCALL_INVALID_OPTION', text, { cause }))
      hasFailed = true
      return false
    }
  }
}
