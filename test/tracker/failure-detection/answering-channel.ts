import type { Channel } from '../../../src/tracker/ports.ts'
import { decodeProbeMessage, encodeProbeMessage, type ProbeMessage } from '../../../src/wire/probe-message.ts'

/** A probe channel to a peer that answers pings immediately, while `answers` is true. It answers the others when it is true again. */
export class AnsweringChannel implements Channel {
  #answers = true
  readonly #unanswered: number[] = []
  readonly #sent: (message: ProbeMessage) => void
  #inbox: Uint8Array[] = []
  #wake: () => void = () => undefined
  #broken: Error | undefined

  /** @param sent - receives each message that this node sends. Pings are then not answered automatically */
  constructor(sent?: (message: ProbeMessage) => void) {
    this.#sent =
      sent ??
      (({ kind, number }) => {
        if (kind === 'ping') this.#unanswered.push(number)
        this.answers = this.#answers
      })
  }

  set answers(answers: boolean) {
    this.#answers = answers
    if (answers) for (const number of this.#unanswered.splice(0)) this.answer(number)
  }

  get unanswered(): number {
    return this.#unanswered.length
  }

  send(message: Uint8Array): Promise<void> {
    if (this.#broken !== undefined) return Promise.reject(this.#broken)
    this.#sent(decodeProbeMessage(message))
    return Promise.resolve()
  }

  answer(number: number): void {
    this.receive({ kind: 'pong', number })
  }

  /** The peer sends a message. */
  receive(message: ProbeMessage): void {
    this.#inbox.push(encodeProbeMessage(message))
    this.#wake()
  }

  readonly messages = this.#read()

  close(): Promise<void> {
    return Promise.resolve()
  }

  abort(reason: Error): void {
    this.#broken = reason
    this.#wake()
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const message = this.#inbox.shift()
      if (this.#broken !== undefined) throw this.#broken
      if (message !== undefined) yield message
      else await new Promise<void>((resolve) => (this.#wake = resolve))
    }
  }
}
