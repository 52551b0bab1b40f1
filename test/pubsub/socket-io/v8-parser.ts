import { EventEmitter } from 'node:events'
import { deserialize, serialize } from 'node:v8'

/** A parser for Socket.IO that keeps what JSON does not: a `Date`, a `Map`, a `BigInt`, a cycle. It throws for a function. */
export const parser = {
  Encoder: class {
    encode(packet: object): Buffer[] {
      return [serialize(packet)]
    }
  },
  Decoder: class extends EventEmitter {
    add(chunk: ArrayBuffer): void {
      this.emit('decoded', deserialize(Buffer.from(chunk)))
    }

    destroy(): void {
      this.removeAllListeners()
    }
  },
}
