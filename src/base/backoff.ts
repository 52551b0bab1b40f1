/** A time that doubles from `first` with each round, up to `most`. The first round is 0. */
export const backoff = (first: number, most: number, round: number): number =>
  Math.min(most, first * 2 ** Math.min(round, 64))

/**
 * Between half of the time and all of it, so that those who failed together do not try again together.
 *
 * @param chance - a random number in [0, 1)
 */
export const jittered = (ms: number, chance: number): number => ms * (0.5 + chance / 2)
