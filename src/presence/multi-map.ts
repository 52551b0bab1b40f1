/** Sets of values by key. Most keys have one value, and a `Set` for each would cost 200 bytes. A value must be no `Set`. */
export class MultiMap<Value> {
  readonly #slots = new Map<string, Value | Set<Value>>()

  get(key: string): Value[] {
    const slot = this.#slots.get(key)
    if (slot === undefined) return []
    return slot instanceof Set ? [...slot] : [slot]
  }

  add(key: string, value: Value): void {
    const slot = this.#slots.get(key)
    if (slot instanceof Set) slot.add(value)
    else if (slot !== value) this.#slots.set(key, slot === undefined ? value : new Set([slot, value]))
  }

  delete(key: string, value: Value): void {
    const slot = this.#slots.get(key)
    if (slot instanceof Set ? slot.delete(value) && slot.size === 0 : slot === value) this.#slots.delete(key)
  }
}
