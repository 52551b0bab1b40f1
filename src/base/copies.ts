import { LIBRARY_VERSION } from './version.ts'

// A bundler can load this package twice. Each copy then has classes and variables of its own.

/** The cure for an object of another version, for error messages. */
export const OTHER_COPY = `comes from another copy of rollcall, whose version is not ${LIBRARY_VERSION}. Install only one: "npm ls rollcall" lists them`

/** A key that is the same in all copies of this version. They may use each other's internal members. */
export const keyOfVersion = (name: string): symbol => Symbol.for(`rollcall@${LIBRARY_VERSION}/${name}`)

/** A key that is the same in all versions. So the shape of its value must never change. */
export const keyOfAllVersions = (name: string): symbol => Symbol.for(`rollcall/${name}`)

/** One value for all copies that use this key. */
export function sharedByCopies<Value>(key: symbol, create: () => Value): Value {
  if (!(key in globalThis)) Object.defineProperty(globalThis, key, { value: create(), configurable: true })
  return Reflect.get(globalThis, key) as Value
}

/** Lets `instanceof` accept the objects of each class that has this key. Subclasses keep the usual test. */
export function shareClass(shared: { readonly prototype: object }, key: symbol): void {
  Object.defineProperty(shared.prototype, key, { value: true })
  Object.defineProperty(shared, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== shared) return Function.prototype[Symbol.hasInstance].call(this, value)
      return typeof value === 'object' && value !== null && key in value
    },
  })
}
