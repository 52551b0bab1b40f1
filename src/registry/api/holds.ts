/** The right of this process to work on one key of a service. See `registry.hold`. The end of a `using` block releases it. */
export interface Hold extends Disposable {
  readonly key: string
  /**
   * Aborts when the holder must finish its work and release the key. Its `reason` is an error with the code `ROLLCALL_NOT_OWNER`
   * that says why. Nobody else gets the key before the release. A release does not abort it.
   */
  readonly signal: AbortSignal
  /** Gives the key up, so that the next holder can start. Idempotent. */
  readonly release: () => void
}

export interface HoldOptions {
  /** If the key belongs elsewhere, wait until it comes here. Default: reject with `ROLLCALL_NOT_OWNER`. */
  readonly wait?: boolean | undefined
  /** Ends the wait: `hold` rejects with its reason. It has no effect on a hold that was granted. */
  readonly signal?: AbortSignal | undefined
}
