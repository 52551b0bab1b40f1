import { expect } from 'vitest'
import type { Examination, ExamineOptions, Finding, FindingCode } from '../../../../src/index.ts'
import type { SimNode } from '../../../../src/testing/index.ts'

/** Examines the cluster from a simulated node. */
export const examine = (node: SimNode, options?: ExamineOptions): Promise<Examination> =>
  node.net.settle(node.registry.examine(options))

/** The code and the summary of each finding. A failed test then shows what was found. */
export const summariesOf = ({ findings }: Examination): string[] =>
  findings.map(({ code, summary }) => `${code}: ${summary}`)

/** Expects exactly one finding, with this code and all its texts, and returns it. */
export function expectOnly(examination: Examination, code: FindingCode): Finding {
  expect(summariesOf(examination)).toEqual([expect.stringMatching(`^${code}: `)])
  const finding = examination.findings[0]!
  for (const text of [finding.evidence[0], finding.cause, finding.advice]) expect(text).toMatch(/\w+ \w+/)
  expect(examination.confirmed).toBe(true)
  return finding
}
