/** Call it to end the subscription, or declare it with `using` to end it with its block. Idempotent. */
export interface Subscription extends Disposable {
  (): void
}

/** Makes the function itself disposable, so it must belong to one subscription. */
export const subscription = (end: () => void): Subscription => Object.assign(end, { [Symbol.dispose]: end })
