/** Counts the calls that have no response yet. They may still have to choose an instance, even after their registry has closed. */
export class UnansweredCalls {
  #count = 0
  #whenNone: (() => void) | undefined

  add(): void {
    this.#count++
  }

  remove(): void {
    if (--this.#count === 0 && this.#whenNone !== undefined) this.whenNone(this.#whenNone)
  }

  /** Runs the work once, now or after the last of them. */
  whenNone(work: () => void): void {
    this.#whenNone = this.#count === 0 ? undefined : work
    if (this.#count === 0) work()
  }
}
