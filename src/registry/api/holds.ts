/** The right of this process to work on one key of a service. See `registry.hold`. The end of a `using` block releases it. */
export interface Hold extends Disposable {
  readonly key: string
  /**
   * Aborts when the holder must finish its work and release the key. Its `reason` is an error with the code `ROLLCALL_NOT_OWNER`
   * that says why. Nobody else gets the key before the release. A release does not abort it.
   *
   * Read this property again after work that blocks the event loop. If the block has cost the key, that aborts the signal at once.
   * A signal that you have kept in a variable aborts only when timers run again.
   */
  readonly signal: AbortSignal
  /** Gives the key up, so that the next holder can start. Idempotent. */
  readonly release: () => void
}

export interface HoldOptions {
  /** If the key belongs elsewhere, wait until it comes here. Default: reject with `ROLLCALL_NOT_OWNER`. */
  readonly wait?: boolean | undefined
  /**
   * Lets the key follow the hash: the signal also aborts when the hash gives the key to another ready instance, such as a new one.
   * A process is asked for at most 32 such keys of a service at a time. Default: the key stays while its instance is ready.
   */
  readonly movable?: boolean | undefined
  /** Ends the wait: `hold` rejects with its reason. It has no effect on a hold that was granted. */
  readonly signal?: AbortSignal | undefined
}
