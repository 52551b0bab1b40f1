import type { ExaminedNode } from '../../../tracker/views/types.ts'
import { describeLever } from '../../api/describe-lever.ts'
import { countOf, idsOf, namesOf, short } from '../../observers/words.ts'
import { reportedLevers } from '../levers/reports.ts'
import { lasting, type Check } from './look.ts'

const has = ({ clusterLevers = [] }: ExaminedNode, lever: string): boolean =>
  clusterLevers.some(({ id }) => id === lever)

/** Different lists of administrators have a finding of their own. */
const leverMissing: Check = (earlier, later) =>
  reportedLevers(later.views, 0).flatMap(({ lever }) => {
    const obeying = lasting(earlier, later, (view) => has(view, lever.id))
    const mayObey = ({ options }: ExaminedNode): boolean =>
      options.administrators === obeying[0]?.options.administrators
    const lacking = lasting(
      earlier,
      later,
      (view) => view.clusterLevers !== undefined && view.omitted.levers === 0 && !has(view, lever.id),
    ).filter(mayObey)
    if (lacking.length === 0) return []
    return {
      code: 'lever-missing',
      severity: 'warning',
      summary: `The lever ${lever.id} is missing on ${countOf(lacking.length, 'node')}`,
      evidence: [
        `${short(lever.by.name || lever.by.id)} has pulled it: ${short(describeLever(lever))}`,
        `it is in force on ${namesOf(obeying)}`,
        `it is missing on ${namesOf(lacking)}`,
      ],
      cause:
        'These nodes have started after its administrator stopped, or cannot reach it. Or the others have missed its release.',
      advice: 'If you still need it, pull it again. Then release this one on any administrator.',
      nodes: idsOf(lacking),
    }
  })

export const LEVER_CHECKS: readonly Check[] = [leverMissing]
