/** So many calls to a service allow one further trial call. */
const CALLS_PER_TRIAL = 10

interface Line<Member> {
  /** In the order in which they joined, each with whether the time of its pause is over. */
  readonly waiting: Map<Member, boolean>
  /** Since the last turn. */
  calls: number
}

/**
 * Keeps trial calls to a tenth of the calls to a service. Time alone cannot do that: at one call a minute, nearly every
 * pause is over before the next call, which is then a trial again.
 *
 * An instance that has failed its trial joins the line of its service, and every tenth call gives the first one its turn.
 * A pause ends when both its time is over and its turn has come. For a busy caller, the turn comes long before.
 */
export class TrialLines<Member extends { readonly name: string }> {
  /** Only services with a waiting instance. */
  readonly #lines = new Map<string, Line<Member>>()

  join(member: Member): void {
    const line = this.#lines.getOrInsert(member.name, { waiting: new Map(), calls: 0 })
    line.waiting.set(member, false)
  }

  leave(member: Member): void {
    if (this.#lines.size === 0) return
    const line = this.#lines.get(member.name)
    if (line?.waiting.delete(member) === true && line.waiting.size === 0) this.#lines.delete(member.name)
  }

  /** The time of its pause is over. Returns whether the pause ends. If not, `countCall` returns the member later. */
  timeIsOver(member: Member): boolean {
    const waiting = this.#lines.get(member.name)?.waiting
    if (waiting?.has(member) !== true) return true
    waiting.set(member, true)
    return false
  }

  /** Returns the member whose pause ends with this call, if there is one. */
  countCall(service: string): Member | undefined {
    const line = this.#lines.size === 0 ? undefined : this.#lines.get(service)
    if (line === undefined || ++line.calls < CALLS_PER_TRIAL) return undefined
    line.calls = 0
    for (const [first, isTimeOver] of line.waiting) {
      this.leave(first)
      return isTimeOver ? first : undefined
    }
    return undefined
  }
}
