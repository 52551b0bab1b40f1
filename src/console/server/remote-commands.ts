import { RollcallError } from '../../base/errors.ts'
import { mainScript } from '../../base/main-script.ts'
import { argumentError, checkKeys } from '../../base/validation.ts'
import {
  nestsOptions,
  QUESTION_NAMES,
  QUESTIONS,
  type Args,
  type Question,
  type QuestionName,
} from '../../questions/questions.ts'
import { trackerOf, type Subject } from '../../questions/subject.ts'
import { surveysOf } from '../../registry/operations/doctor/surveys.ts'
import { SCRIPT_COMMAND, type ConsoleMessage } from '../message.ts'
import { liveEvents } from './live-events.ts'
import { printMetrics } from './metrics-text.ts'

type Result = Iterable<unknown> | AsyncIterable<unknown>

/** A console answers these in its own way, and also for a tracker. */
const OWN_WAYS: Partial<Record<QuestionName, Question['run']>> = {
  events: (subject, _args, signal) => liveEvents(subject, signal as AbortSignal),
  metrics: printMetrics,
  pubsubs: (subject, { name, options }, signal) =>
    surveysOf(trackerOf(subject)).pubsubs(name, { signal, ...options }),
}

export const answer = (subject: Subject, name: QuestionName, args: Args, signal?: AbortSignal): unknown =>
  (OWN_WAYS[name] ?? QUESTIONS[name].run)?.(subject, args, signal)

/**
 * Runs a command of a client and returns the values of its result.
 *
 * Rejects with `ROLLCALL_INVALID_ARGUMENT` for an unknown command or field, for a command that a tracker lacks, and
 * with every error of the registry. `watch` and `events` throw `ROLLCALL_CLOSED` when the node closes.
 */
export async function runCommand(
  subject: Subject,
  command: string,
  given: Readonly<Record<string, unknown>>,
  signal: AbortSignal,
): Promise<Result> {
  if (command === SCRIPT_COMMAND) return [mainScript()]
  const name = QUESTION_NAMES.find((each) => each === command)
  if (name === undefined)
    throw argumentError('The command', command, `must be one of ${QUESTION_NAMES.join(', ')}`)
  const question = QUESTIONS[name]
  const flags = Object.entries(question.options ?? {}).flatMap(([option, { flag }]) => (flag ? option : []))
  const isNested = nestsOptions(question)
  checkKeys(`The command ${command}`, given, [
    ...Object.keys(question.args ?? {}),
    ...(isNested ? ['options'] : flags),
  ])
  const args = isNested
    ? given
    : { ...given, options: Object.fromEntries(flags.map((option) => [option, given[option]])) }
  const result = await answer(subject, name, args, signal)
  return Array.isArray(result) || Symbol.asyncIterator in Object(result) ? (result as Result) : [result]
}

/** Returns the message that reports this error to the client. */
export const failureOf = (error: unknown): ConsoleMessage & { readonly kind: 'failure' } =>
  error instanceof RollcallError
    ? { kind: 'failure', code: error.code, message: error.message }
    : { kind: 'failure', code: 'ROLLCALL_CONSOLE_FAILED', message: String(error) }
