import type { JsonObject } from '../../src/index.ts'
import type { SeededRandom } from '../../src/testing/index.ts'
import type { Child } from '../processes/fleet.ts'
import { lineOf, type Write } from './messages.ts'
import type { SoakCommands } from './worker.ts'

/** A service that a process has registered. */
interface OwnService {
  readonly name: string
  readonly version: string
  readonly metadata: JsonObject
  readonly monitor: number | undefined
  /** Unique within an incarnation of its node. */
  readonly ref: string
}

/** One process of a member, from its start to its end. */
export interface Life {
  readonly child: Child<SoakCommands>
  readonly id: string
  readonly address: string
  readonly services: Map<number, OwnService>
}

/** Settings of a member. They apply to all of its processes, one after the other. */
export interface MemberSettings {
  readonly name: string
  readonly stack: 'default' | 'borrowed'
  /** Never killed or closed, so that it can be measured over the whole run. */
  readonly resident: boolean
  readonly flush: 'eager' | 'period'
}

const NAMES = 12
const MAX_PAD = 400

/** One of the five members of the cluster, dead or alive. */
export class Member {
  readonly settings: MemberSettings
  /** Undefined while it is dead. */
  life: Life | undefined
  /** Number of the current identity. Each identity has its own file. */
  generation = 0
  /** Where its last process listened. */
  lastAddress: string | undefined
  /** Set while the process is stopped. Resolves when it continues. */
  stopped: Promise<void> | undefined
  #next = 0

  constructor(settings: MemberSettings) {
    this.settings = settings
  }

  get name(): string {
    return this.settings.name
  }

  /** The process, if it runs and can answer. */
  get running(): Life | undefined {
    return this.stopped === undefined ? this.life : undefined
  }

  /** Makes changes in the process, and remembers which services it then has. */
  async apply(writes: readonly Write[]): Promise<void> {
    const { life } = this
    if (life === undefined) throw new Error(`${this.name} is dead`)
    const ids = await life.child.ask('apply', writes)
    for (const [index, write] of writes.entries()) applyTo(life.services, write, ids[index] ?? '')
  }

  /** Random registrations, updates and removals. Later ones may change earlier ones. */
  writes(random: SeededRandom, count: number): Write[] {
    const keys = new Set(this.life?.services.keys())
    return Array.from({ length: count }, () => {
      const draw = random.next()
      if (keys.size === 0 || draw < (keys.size > 150 ? 0.1 : 0.4)) {
        const write = this.registration(random)
        keys.add(write.key)
        return write
      }
      const key = random.pick([...keys])
      if (draw < 0.75) return { kind: 'update', key, metadata: this.metadata(random) }
      keys.delete(key)
      return { kind: 'unregister', key }
    })
  }

  /** A random registration. Half of the names are used by several nodes, and half are used once. */
  registration(random: SeededRandom, monitor?: number): Write & { readonly kind: 'register' } {
    const key = this.#next++
    const shared = `shared-${Math.floor(random.between(0, NAMES))}`
    return {
      kind: 'register',
      key,
      name: random.chance(0.5) ? shared : `once-${this.name}-${this.generation}-${key}`,
      version: `${Math.floor(random.between(1, 4))}.${Math.floor(random.between(0, 10))}.0`,
      metadata: this.metadata(random),
      monitor,
    }
  }

  /** Random metadata. It is never the same twice. */
  metadata(random: SeededRandom): JsonObject {
    return { change: this.#next++, pad: 'x'.repeat(Math.floor(random.next() ** 3 * MAX_PAD)) }
  }

  /** The lines that all nodes must see of this member. */
  expected(incarnation: number): string[] {
    const { life } = this
    if (life === undefined) return []
    return [...life.services.values()].map(({ ref, ...service }) =>
      lineOf({ ...service, node: life.id, state: 'ready', id: `${life.id}/${incarnation}/${ref}` }),
    )
  }
}

/** Applies a change to the remembered services. */
function applyTo(services: Map<number, OwnService>, write: Write, id: string): void {
  switch (write.kind) {
    case 'register': {
      const { name, version, metadata, monitor } = write
      services.set(write.key, { name, version, metadata, monitor, ref: id.split('/')[2] ?? '' })
      return
    }
    case 'update': {
      const service = services.get(write.key)
      if (service !== undefined) services.set(write.key, { ...service, metadata: write.metadata })
      return
    }
    case 'unregister':
      services.delete(write.key)
      return
    case 'close monitor':
      for (const [key, { monitor }] of services) if (monitor === write.monitor) services.delete(key)
      return
    case 'end all':
      services.clear()
  }
}
