import { toError } from '../base/errors.ts'
import { printLevers } from '../console/output/lever-views.ts'
import { printable } from '../console/output/table.ts'
import { OBEDIENCE_SURVEY_MS, obedienceOf } from '../registry/api/obedience.ts'
import type { Examination } from '../registry/operations/doctor/types.ts'
import { EXIT, type Exit } from './exit.ts'
import type { Printer } from './printer.ts'
import { valuesOf, type CallNode } from './targets.ts'

/** A little more than the nodes get, so that the answers of the others arrive if one hangs. */
const REPORT_MS = OBEDIENCE_SURVEY_MS + 200

async function examineQuickly(call: CallNode): Promise<Examination> {
  const args = { timeoutMs: OBEDIENCE_SURVEY_MS }
  const [examination] = await valuesOf<Examination>(call, 'doctor', args, AbortSignal.timeout(REPORT_MS))
  if (examination === undefined) throw new Error(`no answer within ${REPORT_MS} ms`)
  return examination
}

/** Prints the levers that only other nodes obey, as after a restart of their administrator. */
export async function reportOtherLevers(call: CallNode, printer: Printer): Promise<void> {
  const { reportedLevers = [] }: Partial<Examination> = await examineQuickly(call).catch((error: unknown) => {
    printer.printWarning(printable(`other nodes may obey further levers: ${toError(error).message}`))
    return {}
  })
  if (reportedLevers.length === 0) return
  await printer.write('\nOther nodes say that they still obey these, and this one does not:\n')
  await printer.writeTable(
    printLevers(
      reportedLevers.map(({ lever }) => lever),
      printer.width,
    ),
  )
}

/**
 * Says on the error stream which nodes obey the levers of the node that `call` reaches. Never rejects.
 *
 * Only a node that is known to ignore them is a failure. Levers are often pulled because a node hangs, so one that does
 * not answer is none.
 */
export async function reportObedience(call: CallNode, printer: Printer): Promise<Exit> {
  try {
    const examination = await examineQuickly(call)
    const { total, ignoring, unknown, text } = obedienceOf(examination, examination.views[0]?.id ?? '')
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
