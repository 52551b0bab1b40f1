/** One server-sent event. */
export interface StreamEvent {
  readonly name: string
  readonly data: string
  /** '' when the server has not sent an id. */
  readonly id: string
}

/** A CR at the very end may be the first half of a CRLF, so it does not end the line yet. */
const LINE_END = /\r\n|\n|\r(?!$)/

/** Parses server-sent events from text that arrives in arbitrary pieces. */
export class EventParser {
  #incompleteLine = ''
  #name = ''
  #data: string[] = []
  #id = ''

  /** Returns the events that this piece completes. */
  push(text: string): StreamEvent[] {
    const lines = (this.#incompleteLine + text).split(LINE_END)
    this.#incompleteLine = lines.pop() ?? ''
    return lines.flatMap((line) => this.#parseLine(line) ?? [])
  }

  #parseLine(line: string): StreamEvent | undefined {
    if (line === '') return this.#completeEvent()
    const [, field = '', value = ''] = /^([^:]*)(?:: ?(.*))?$/s.exec(line) ?? []
    if (field === 'event') this.#name = value
    else if (field === 'data') this.#data.push(value)
    else if (field === 'id' && !value.includes('\0')) this.#id = value
    return undefined
  }

  #completeEvent(): StreamEvent | undefined {
    const event = { name: this.#name || 'message', data: this.#data.join('\n'), id: this.#id }
    const isEmpty = this.#data.length === 0
    this.#name = ''
    this.#data = []
    return isEmpty ? undefined : event
  }
}
