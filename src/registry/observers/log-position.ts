/** The numbers that lead from a log line to the journal. */
export interface LogPosition {
  /** The revision of the registry that writes the line. */
  readonly revision: number
  /** Of the instance's node. If the line is not about an instance: of the node that writes it. */
  readonly incarnation: number
}

const SUFFIX = / \[revision (\d+), incarnation (\d+)\]$/

/** The numbers are part of the text, because loggers do not agree on how they take fields. */
export const withPosition = (line: string, { revision, incarnation }: LogPosition): string =>
  `${line} [revision ${revision}, incarnation ${incarnation}]`

/** The reverse of `withPosition`. A line without the numbers has no position. */
export function splitPosition(line: string): readonly [text: string, position: LogPosition | undefined] {
  const found = SUFFIX.exec(line)
  if (found === null) return [line, undefined]
  return [line.slice(0, found.index), { revision: Number(found[1]), incarnation: Number(found[2]) }]
}
