import { toError } from '../base/errors.ts'
import { printable } from '../console/output/table.ts'
import { OBEDIENCE_SURVEY_MS, obedienceOf } from '../registry/api/obedience.ts'
import type { Examination } from '../registry/operations/doctor/types.ts'
import { EXIT, type Exit } from './exit.ts'
import type { Printer } from './printer.ts'
import { valuesOf, type CallNode } from './targets.ts'

/** A little more than the nodes get, so that the answers of the others arrive if one hangs. */
const REPORT_MS = OBEDIENCE_SURVEY_MS + 200

/**
 * Says on the error stream which nodes obey the levers of the node that `call` reaches. Never rejects.
 *
 * Only a node that is known to ignore them is a failure. Levers are often pulled because a node hangs, so one that does
 * not answer is none.
 */
export async function reportObedience(call: CallNode, printer: Printer): Promise<Exit> {
  try {
    const signal = AbortSignal.timeout(REPORT_MS)
    const args = { timeoutMs: OBEDIENCE_SURVEY_MS }
    const [examination] = await valuesOf<Examination>(call, 'doctor', args, signal)
    const author = examination?.views[0]
    if (examination === undefined || author === undefined) throw new Error(`no answer within ${REPORT_MS} ms`)
    const { total, ignoring, unknown, text } = obedienceOf(examination, author.id)
    if (ignoring + unknown > 0) printer.printWarning(printable(text))
    else if (total > 1 && !printer.json) printer.printNote(text)
    return ignoring > 0 ? EXIT.failed : EXIT.ok
  } catch (error) {
    printer.printWarning(
      printable(`the lever is pulled, but it is not known which nodes obey it: ${toError(error).message}`),
    )
    return EXIT.ok
  }
}
