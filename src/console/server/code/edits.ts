/** The global constant by which edited code reaches the helpers of its session. */
export const HELPERS = '__rollcall'

interface Range {
  readonly start: number
  readonly end: number
}

/** Each insertion begins with this and its length. The space keeps a `/` before it from starting a comment. */
const MARK = ` /*${HELPERS}:`

/** Returns edited code, or its beginning, as it was typed. */
export const withoutInsertions = (code: string): string =>
  code
    .split(MARK)
    .map((part, index) => (index === 0 ? part : part.slice(part.indexOf('*/') + 2 + Number.parseInt(part))))
    .join('')

/** Changes to the text of one input. Nothing is moved and no line is added, so each place can be traced back. */
export class Edits {
  #code: string
  readonly #wraps: (Range & { readonly before: string; readonly after: string })[] = []

  constructor(code: string) {
    this.#code = code
  }

  /** Of two calls for the same range, the first is the outer one. */
  wrap({ start, end }: Range, before: string, after = ''): void {
    this.#wraps.push({ start, end, before, after })
  }

  /** Overwrites a word with spaces. */
  blank(at: number, { length }: string): void {
    this.#code = this.#code.slice(0, at) + ' '.repeat(length) + this.#code.slice(at + length)
  }

  apply(): string {
    const outerFirst = this.#wraps.toSorted((a, b) => a.start - b.start || b.end - a.end)
    const insertions = [
      ...outerFirst.toReversed().map(({ end, after }) => ({ at: end, text: after })),
      ...outerFirst.map(({ start, before }) => ({ at: start, text: before })),
    ].sort((a, b) => a.at - b.at)
    let edited = ''
    let from = 0
    for (const { at, text } of insertions) {
      edited += this.#code.slice(from, at) + (text && `${MARK}${text.length}*/${text}`)
      from = at
    }
    return edited + this.#code.slice(from)
  }
}
