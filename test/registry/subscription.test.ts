import { expect, test } from 'vitest'
import type { Registry, ServiceEvent } from '../../src/index.ts'
import { cluster, simulate } from '../../src/testing/index.ts'

const offer = (registry: Registry, name: string) => registry.register({ name, version: '1.0.0' })
const lineOf = ({ type, instance }: ServiceEvent): string => `${type} ${instance.name}`

const withRegistry = (body: (registry: Registry) => void): Promise<void> =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, { net })
    body(node!.registry)
  })

test('a late subscriber gets what exists, and then each change until it ends', () =>
  withRegistry((registry) => {
    const first = offer(registry, 'A')
    const lines: string[] = []
    const stop = registry.subscribe((event) => lines.push(lineOf(event)))
    expect(lines).toEqual(['service_up A'])
    first.update({ weight: 2 })
    offer(registry, 'B')
    first.unregister()
    stop()
    offer(registry, 'C')
    expect(lines).toEqual(['service_up A', 'service_changed A', 'service_up B', 'service_down A'])
  }))

test('a change that the subscriber makes comes after all that exists', () =>
  withRegistry((registry) => {
    offer(registry, 'A')
    const second = offer(registry, 'B')
    const lines: string[] = []
    registry.subscribe((event) => {
      lines.push(lineOf(event))
      second.unregister()
    })
    expect(lines).toEqual(['service_up A', 'service_up B', 'service_down B'])
  }))

test.each([3, 3_000])('inside a listener, while %i instances arrive, each is told once', (count) =>
  simulate({ seed: 1 }, async (net) => {
    const [owner, reader] = await cluster(2, { net })
    const names = Array.from({ length: count }, (_, at) => `S${at}`)
    const lines: string[] = []
    reader!.registry.once('service_up', () =>
      reader!.registry.subscribe((event) => lines.push(lineOf(event))),
    )
    for (const name of names) offer(owner!.registry, name)
    await net.run(10_000)
    expect(lines.sort()).toEqual(names.map((name) => `service_up ${name}`).sort())
  }),
)

test('during a freeze it gets the frozen state, and the difference afterwards', () =>
  withRegistry((registry) => {
    const first = offer(registry, 'A')
    registry.freeze()
    first.unregister()
    const lines: string[] = []
    registry.subscribe((event) => lines.push(lineOf(event)))
    registry.unfreeze()
    expect(lines).toEqual(['service_up A', 'service_down A'])
  }))
