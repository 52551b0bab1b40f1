import type { EventEmitter } from 'node:events'
import type { Server } from 'node:http'
import { Streams } from '../../src/http/streams/streams.ts'
import type { StreamsOptions } from '../../src/http/streams/streams.ts'
import { createRegistry } from '../../src/registry/create-registry.ts'
import type { Registry } from '../../src/registry/registry.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { memoryTransport } from '../../src/testing/memory/transport.ts'
import { CountedClock } from '../support/counted-clock.ts'
import { createStreamServer, SseClient } from './sse-client.ts'
import type { SseRequest } from './sse-client.ts'

export const HEARTBEAT_MS = 15_000

/** Events are sent this long after the first event of a burst. */
export const BATCH_MS = 10

const OPTIONS = {
  heartbeatMs: HEARTBEAT_MS,
  maxBufferBytes: 1_048_576,
  maxStreams: 1_000,
  maxStreamsPerAddress: 1_000,
}

/** A registry without other nodes. */
export const createSingleRegistry = (): Promise<Registry> =>
  createRegistry({ transport: memoryTransport(new MemoryNetwork(), { address: '/memory/a' }), name: 'a' })

/** Number of listeners per event, of a registry and its tracker. */
export function countListeners(registry: Registry): object {
  const counts = (emitter: EventEmitter): object =>
    Object.fromEntries(emitter.eventNames().map((event) => [event, emitter.listenerCount(event)]))
  return [registry, registry.tracker].map((emitter) => counts(emitter as unknown as EventEmitter))
}

/** A registry and its `Streams`, with a clock controlled by the test and clients connected in memory. */
export class StreamsFixture implements AsyncDisposable {
  readonly registry: Registry
  readonly streams: Streams
  readonly clock = new CountedClock()
  readonly server: Server

  private constructor(registry: Registry, options: Partial<StreamsOptions>) {
    this.registry = registry
    this.streams = new Streams(registry, { ...OPTIONS, clock: this.clock, ...options })
    this.server = createStreamServer(this.streams)
  }

  static async open(options: Partial<StreamsOptions> = {}): Promise<StreamsFixture> {
    return new StreamsFixture(await createSingleRegistry(), options)
  }

  request(path: string, options?: SseRequest): SseClient {
    return SseClient.open(this.server, path, options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.streams.close()
    await this.registry.close()
  }
}
