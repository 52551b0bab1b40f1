import { nameFault } from '../core/name.ts'
import { invalid } from './check.ts'

/**
 * Checks a parsed JSON value of a peer, and returns a frozen copy without unknown fields. `what` names the value.
 * Throws `ROLLCALL_FRAME_INVALID`.
 */
export type Shape<T> = (value: unknown, what: string) => T

const simple =
  <T>(rule: string, holds: (value: unknown) => boolean): Shape<T> =>
  (value, what) => {
    if (!holds(value)) throw invalid(`${what} must be ${rule}`)
    return value as T
  }

/** True or false. */
export const flag = simple<boolean>('true or false', (value) => typeof value === 'boolean')

/** A number from 0 to the largest safe integer. */
export const amount = simple<number>(
  'a number of at least 0',
  (value) => typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER,
)

/** A text that may be empty. */
export const text = simple<string>(
  'a text without control characters',
  (value) => value === '' || nameFault(value, Infinity) === undefined,
)

/** A missing value counts as null. */
export const orNull =
  <T>(shape: Shape<T>): Shape<T | null> =>
  (value, what) =>
    value === null || value === undefined ? null : shape(value, what)

/** A field that may be missing. */
export const optional =
  <T>(shape: Shape<T>): Shape<T | undefined> =>
  (value, what) =>
    value === undefined ? undefined : shape(value, what)

/** An array of at most `maxLength` items. */
export const listOf =
  <T>(shape: Shape<T>, maxLength = Infinity): Shape<readonly T[]> =>
  (value, what) => {
    if (!Array.isArray(value)) throw invalid(`${what} must be an array`)
    if (value.length > maxLength) throw invalid(`${what} must have at most ${maxLength} items`)
    return Object.freeze(value.map((item) => shape(item, what)))
  }

/** An object with these fields. */
export function objectOf<T>(fields: { readonly [Name in keyof T]-?: Shape<T[Name]> }): Shape<T> {
  const shapes = Object.entries<Shape<unknown>>(fields)
  return (value, what) => {
    if (typeof value !== 'object' || value === null) throw invalid(`${what} must be an object`)
    const copy: Record<string, unknown> = {}
    for (const [name, shape] of shapes) {
      const field = shape((value as Record<string, unknown>)[name], name)
      if (field !== undefined) copy[name] = field
    }
    return Object.freeze(copy) as T
  }
}
