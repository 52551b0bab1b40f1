import { lookup } from 'node:dns/promises'
import { keyOfVersion, sharedByCopies } from '../../base/copies.ts'
import { BoundedMap } from '../../base/bounded-map.ts'
import { isRecord } from '../../base/validation.ts'

/** Names whose failure is remembered. Other nodes can tell any number of names. */
const MAX_FAILED_NAMES = 1_000

const addressesOf = async (name: string): Promise<readonly string[]> =>
  (await lookup(name, { all: true })).map(({ address }) => address)

/**
 * Looks up one name at a time. By default, Node has two threads for all lookups of a process, and a lookup holds its thread
 * for as long as the name server is silent. The other thread stays free for the program.
 */
class LookupQueue {
  /** Callers share the lookup of a name that waits or runs. */
  readonly #answers = new Map<string, Promise<readonly string[]>>()
  readonly #waiting: { readonly name: string; readonly begin: () => void }[] = []
  readonly #failed = new BoundedMap<string, true>(MAX_FAILED_NAMES)

  lookUp(name: string): Promise<readonly string[]> {
    const answer = this.#answers.get(name) ?? this.#run(name)
    this.#answers.set(name, answer)
    return answer
  }

  async #run(name: string): Promise<readonly string[]> {
    if (this.#answers.size > 0) await new Promise<void>((begin) => this.#waiting.push({ name, begin }))
    try {
      const addresses = await addressesOf(name)
      this.#failed.delete(name)
      return addresses
    } catch (error) {
      this.#failed.set(name, true)
      throw error
    } finally {
      this.#answers.delete(name)
      // A name that works must not wait for all those whose server is silent.
      const next = this.#waiting.findIndex((each) => !this.#failed.has(each.name))
      this.#waiting.splice(Math.max(0, next), 1)[0]?.begin()
    }
  }
}

/** The IP addresses of a name. Rejects with the error of `node:dns`. */
export function lookUpName(name: string): Promise<readonly string[]> {
  // It needs no name server.
  if (name === 'localhost') return addressesOf(name)
  // One queue for each `lookup`: a program's test may put a fake in its place that never answers.
  const queues = sharedByCopies(keyOfVersion('lookups'), () => new WeakMap<object, LookupQueue>())
  const queue = queues.get(lookup) ?? new LookupQueue()
  queues.set(lookup, queue)
  return queue.lookUp(name)
}

/** Whether a lookup has failed because no name server answered, or all reported a failure. The name may well exist. */
export const isDnsFailure = (error: unknown): boolean => isRecord(error) && error['code'] === 'EAI_AGAIN'

export const DNS_ADVICE =
  'Check the name servers of this machine (/etc/resolv.conf on Linux), and the network and the firewall on the way to them'
