/** Counts the bytes that one turn of the event loop adds to the queues. Nothing is sent before the turn ends, so all must fit at once. */
export class TurnBytes {
  #forAll = 0
  /** The bytes of messages with the option `to`, by the member that gets them. */
  readonly #forOne = new Map<string, number>()
  #mostForOne = 0

  /** The bytes that this turn has added so far to the queue of `to`. Without `to`, those of the queue that has got the most. */
  before(to: string | undefined): number {
    return this.#forAll + (to === undefined ? this.#mostForOne : (this.#forOne.get(to) ?? 0))
  }

  add(to: string | undefined, bytes: number): void {
    if (to === undefined) {
      this.#forAll += bytes
      return
    }
    const sum = bytes + (this.#forOne.get(to) ?? 0)
    this.#forOne.set(to, sum)
    this.#mostForOne = Math.max(this.#mostForOne, sum)
  }

  clear(): void {
    if (this.#mostForOne > 0) this.#forOne.clear()
    this.#forAll = this.#mostForOne = 0
  }
}
