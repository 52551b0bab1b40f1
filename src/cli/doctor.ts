import { setTimeout as pause } from 'node:timers/promises'
import { printExamination } from '../console/output/examination.ts'
import { printTime } from '../console/output/views.ts'
import type { Examination } from '../registry/operations/doctor/types.ts'
import { firstSignal } from '../base/stop/signals.ts'
import { EXIT } from './exit.ts'
import type { Exit } from './exit.ts'
import type { Printer } from './printer.ts'

/** Pause between two examinations with `--watch`, ms. */
const WATCH_PAUSE_MS = 2_000

/** Asks a node for one examination. Yields nothing if the signal aborts. */
type Examine = (signal?: AbortSignal) => AsyncIterable<unknown>

/** Prints one examination. Resolves with the exit code. */
export async function runDoctor(examine: Examine, printer: Printer): Promise<Exit> {
  let exit: Exit = EXIT.failed
  for await (const value of examine()) exit = await print(value as Examination, printer)
  return exit
}

/**
 * Examines again and again, until Ctrl-C or until it has printed `count` results. Prints the first result, and each one
 * with other findings. Resolves with the exit code of the last result.
 */
export async function watchDoctor(examine: Examine, count: number, printer: Printer): Promise<Exit> {
  const abort = new AbortController()
  const { signal } = abort
  using interrupt = firstSignal(['SIGINT'])
  void interrupt.received.then(() => abort.abort())
  let exit: Exit = EXIT.ok
  let last: string | undefined
  let left = count
  while (!signal.aborted) {
    for await (const value of examine(signal)) {
      const examination = value as Examination
      const key = keyOf(examination)
      if (key === last) continue
      if (!printer.json)
        await printer.write(`${last === undefined ? '' : '\n'}${printTime(examination.at)}\n`)
      last = key
      exit = await print(examination, printer)
      left--
    }
    if (left <= 0) break
    await pause(WATCH_PAUSE_MS, undefined, { signal }).catch(() => undefined)
  }
  return exit
}

/** Leaves out the texts, because the times in them always change. */
const keyOf = ({ findings }: Examination): string =>
  findings
    .map(({ code, severity, service, nodes }) => JSON.stringify([code, severity, service, nodes.toSorted()]))
    .sort()
    .join()

async function print(examination: Examination, printer: Printer): Promise<Exit> {
  await (printer.json ? printer.writeJson(examination) : printer.write(`${printExamination(examination)}\n`))
  const severities = examination.findings.map(({ severity }) => severity)
  return severities.includes('critical')
    ? EXIT.critical
    : severities.includes('warning')
      ? EXIT.warning
      : EXIT.ok
}
