import { toError } from '../base/errors.ts'
import { printable } from '../console/output/table.ts'
import type { Examination } from '../registry/operations/doctor/types.ts'
import type { Printer } from './printer.ts'
import { valuesOf, type CallNode } from './targets.ts'

type ExaminedNode = Examination['views'][number]

/** The nodes get a little less than the whole time, so that the answers of the others arrive if one hangs. */
const [SURVEY_MS, REPORT_MS] = [1_800, 2_000]

const namesOf = (nodes: readonly Pick<ExaminedNode, 'id' | 'name'>[]): string =>
  nodes.map(({ id, name }) => name || id).join(', ')

/** Undefined if the node only tells that its list of administrators is another one, because the list is too long for its view. */
function obeys({ administrators, options }: ExaminedNode, author: ExaminedNode): boolean | undefined {
  if (administrators) return administrators.includes(author.id)
  if (options.administrators === null) return false
  return options.administrators === author.options.administrators || undefined
}

/** Says on the error stream which nodes obey the levers of the node that `call` reaches. Never rejects. */
export async function reportObedience(call: CallNode, printer: Printer): Promise<void> {
  try {
    const signal = AbortSignal.timeout(REPORT_MS)
    const [examination] = await valuesOf<Examination>(call, 'doctor', { timeoutMs: SURVEY_MS }, signal)
    const author = examination?.views[0]
    if (examination === undefined || author === undefined) throw new Error(`no answer within ${REPORT_MS} ms`)
    const registries = examination.views.filter(({ administrators }) => administrators !== null)
    const those = (verdict?: boolean): ExaminedNode[] =>
      registries.filter((view) => obeys(view, author) === verdict)
    const [obeying, ignoring] = [those(true), those(false)]
    const unknown = [...those(), ...examination.unanswered.filter(({ reason }) => reason !== 'dead')]
    const total = obeying.length + ignoring.length + unknown.length
    let text = `${obeying.length} of ${total} nodes obey the lever`
    if (ignoring.length > 0)
      text += `. These ignore it, because their option administrators lacks ${author.id}: ${namesOf(ignoring)}`
    if (unknown.length > 0) text += `. These did not say whether they do: ${namesOf(unknown)}`
    if (obeying.length < total) printer.printWarning(printable(text))
    else if (total > 1 && !printer.json) printer.printNote(text)
  } catch (error) {
    printer.printWarning(
      printable(`the lever is pulled, but it is not known which nodes obey it: ${toError(error).message}`),
    )
  }
}
