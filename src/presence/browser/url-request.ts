/** As long as a handshake may take. */
const ANSWER_MS = 15_000
/** Not at once, because the function may itself cause a `reconnect()` just before it returns, when it has renewed a token. */
const HURRIED_MS = 500
/** A call that is younger is probably still working, and a second one could void its token. */
const WORKING_MS = 5_000
/** A function that causes a `reconnect()` in every call would otherwise never get a connection. */
const MAX_OUTDATED = 5

/**
 * Waits for the URL of one connection, and asks again while no answer comes. The first URL that is not outdated counts, so a slow
 * function works too.
 */
export class UrlRequest {
  readonly #isWanted: () => boolean
  readonly #report: (error: Error) => void
  /** Set while an answer is missing. */
  #ask: (() => void) | undefined
  #askedAt = 0
  #generation = 0
  /** Twice the time of the last answer. A function that is always slow is not called again before that. */
  #usualMs = 0
  readonly #timers: ReturnType<typeof setTimeout>[] = []

  constructor(isWanted: () => boolean, report: (error: Error) => void) {
    this.#isWanted = isWanted
    this.#report = report
  }

  async first(url: () => Promise<string>): Promise<string> {
    try {
      return await new Promise((resolve, reject) => {
        let latest: Promise<string>
        let outdated = 0
        const ask = (): void => {
          this.pause()
          if (this.#isWanted()) this.#timers.push(setTimeout(onTimeout, Math.max(ANSWER_MS, this.#usualMs)))
          const askedAt = (this.#askedAt = Date.now())
          const take = (text: string): void => {
            if (this.#ask !== ask) return
            const isOutdated = generation !== this.#generation
            if (isOutdated && answer !== latest) return
            this.#usualMs = 2 * (Date.now() - askedAt)
            // A closed socket drops the URL.
            if (!isOutdated || !this.#isWanted()) resolve(text)
            else if (++outdated < MAX_OUTDATED) ask()
            else {
              this.#report(
                new Error(
                  `reconnect() was called during ${MAX_OUTDATED} calls of the url function in a row, so the last URL is used`,
                ),
              )
              resolve(text)
            }
          }
          const answer = url()
          const generation = this.#generation
          latest = answer
          // A new call may abort the one before it.
          answer.then(take, (error: unknown) => answer === latest && reject(error as Error))
        }
        const onTimeout = (): void => {
          this.#report(new Error(`The url function has not answered within ${ANSWER_MS} ms`))
          ask()
        }
        this.#ask = ask
        ask()
      })
    } finally {
      this.#ask = undefined
      this.pause()
    }
  }

  /** The calls that are running may return the token of another user. */
  outdate(): void {
    this.#generation++
  }

  hurry(): void {
    const waitMs = Math.max(HURRIED_MS, this.#askedAt + Math.max(WORKING_MS, this.#usualMs) - Date.now())
    if (this.#ask !== undefined) this.#timers.push(setTimeout(this.#ask, waitMs))
  }

  /** Does not ask again before `hurry`. */
  pause(): void {
    for (const timer of this.#timers.splice(0)) clearTimeout(timer)
  }
}
