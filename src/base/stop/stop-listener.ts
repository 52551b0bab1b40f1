import { overhearMessages } from './parent-messages.ts'
import { getsSignals, isHandled, isUnderPm2, onFirstSignal, type SignalListener } from './signals.ts'

/** A signal, or `message` for the message `shutdown` of pm2. */
export type StopCause = NodeJS.Signals | 'message'

/** Listens for requests to stop this process. It keeps those that come before anybody can act on them. */
export class StopListener {
  readonly #signals: SignalListener | undefined
  readonly #endMessages: (() => void) | undefined
  #isFatal = false
  readonly #causes: StopCause[] = []
  #onRequest: (cause: StopCause) => void = () => undefined

  /** @param takesMessage - also listens for the message of pm2. Under any other parent, that text may mean something else. */
  constructor(signals: readonly NodeJS.Signals[], takesMessage = false) {
    if (!getsSignals) return
    this.#signals = onFirstSignal(signals, (signal) => {
      this.#isFatal = !isHandled(signal)
      this.#note(signal)
    })
    if (takesMessage && isUnderPm2()) this.#endMessages = overhearMessages(this.#onMessage)
  }

  get isRequested(): boolean {
    return this.#causes.length > 0
  }

  /** Whether a signal has come that the program did not listen for. Without this listener, it would have ended the process. */
  get isFatal(): boolean {
    return this.#isFatal
  }

  /** Replaces the callback. It gets the first signal and the first message, at once if they have come already. */
  onRequest(callback: (cause: StopCause) => void): void {
    this.#onRequest = callback
    for (const cause of this.#causes) callback(cause)
  }

  /**
   * Stops listening. After a signal, that ends the process, unless the program handles the signal. Idempotent.
   *
   * Nothing shows whether the program handles the message too, and still cleans up. So the process then ends when its
   * work does: only the channel to pm2 stops keeping it alive.
   */
  finish(): void {
    this.#endMessages?.()
    if (this.#causes.includes('message')) process.channel?.unref()
    this.#signals?.finish()
  }

  #note(cause: StopCause): void {
    if (this.#causes.includes(cause)) return
    this.#causes.push(cause)
    this.#onRequest(cause)
  }

  readonly #onMessage = (message: unknown): void => {
    if (message === 'shutdown') this.#note('message')
  }
}
