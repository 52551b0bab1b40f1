import { ChurnMap } from '../base/churn-map.ts'

/** Sets of values by key. Most keys have one value, and a set for each would cost 200 bytes. */
export class MultiMap<Value extends object | string> {
  readonly #slots = new ChurnMap<string, Value | ChurnMap<Value, true>>()

  get(key: string): Value[] {
    const slot = this.#slots.get(key)
    if (slot === undefined) return []
    return slot instanceof ChurnMap ? slot.keys() : [slot]
  }

  add(key: string, value: Value): void {
    const slot = this.#slots.get(key)
    if (slot instanceof ChurnMap) slot.set(value, true)
    else if (slot === undefined) this.#slots.set(key, value)
    else if (slot !== value)
      this.#slots.set(key, new ChurnMap<Value, true>().set(slot, true).set(value, true))
  }

  delete(key: string, value: Value): void {
    const slot = this.#slots.get(key)
    if (slot instanceof ChurnMap ? slot.delete(value) && slot.size === 0 : slot === value)
      this.#slots.delete(key)
  }
}
