import type { Examination, Finding } from '../../registry/operations/doctor/types.ts'
import { printable } from './table.ts'

/** Formats the findings, the gravest first, and a last line with the result. Control characters are escaped. */
export function printExamination({
  by,
  tookMs,
  views,
  unanswered,
  findings,
  confirmed,
}: Examination): string {
  const count = findings.length === 1 ? '1 finding' : `${findings.length || 'No'} findings`
  const answers = `${views.length} of ${views.length + unanswered.length} nodes answered ${by.name} in ${tookMs} ms`
  const note = confirmed ? [] : ['The timeout was too short to ask twice. A finding may be a passing change.']
  return [...findings.flatMap(linesOf), `${count}. ${answers}.`, ...note].map(printable).join('\n')
}

const linesOf = ({ severity, code, summary, evidence, cause, advice, runbook }: Finding): string[] => [
  `${severity.toUpperCase()} ${code}: ${summary}`,
  ...evidence.map((line, at) => `  ${at === 0 ? 'evidence' : '        '}  ${line}`),
  `  cause     ${cause}`,
  `  advice    ${advice}`,
  ...(runbook === undefined ? [] : [`  runbook   docs/runbooks/${runbook}.md`]),
  '',
]
