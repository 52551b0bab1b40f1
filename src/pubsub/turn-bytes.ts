/** What the messages of one turn of the event loop add to the fullest queue. Nothing can be sent before the turn ends. */
export class TurnBytes {
  #forAll = 0
  /** By the member that the option `to` means. */
  readonly #forOne = new Map<string, number>()
  #mostForOne = 0

  /** The bytes in the fullest queue that a message with this `to` would join. */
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
