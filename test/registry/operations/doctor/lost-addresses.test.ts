import { syncBuiltinESMExports } from 'node:module'
import { Server } from 'node:net'
import os from 'node:os'
import { expect, onTestFinished, test, vi } from 'vitest'
import { cluster, simulate, type SimNode } from '../../../../src/testing/index.ts'
import { advertisable } from '../../../../src/transports/libp2p/addresses.ts'
import { examine, expectOnly, summariesOf } from './examined.ts'

const [OLD, NEW] = ['198.51.100.1', '198.51.100.2']
const at = (host: string): string => `/ip4/${host}/tcp/7400`

/** Gives this machine interfaces with these addresses, until the end of the test. */
function setInterfaces(...lists: readonly string[][]): void {
  const named = lists.map((list, n) => [`eth${n}`, list.map((address) => ({ address }))] as const)
  const spy = vi.spyOn(os, 'networkInterfaces').mockReturnValue(Object.fromEntries(named) as never)
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

test('a chosen address follows its host, and a given one that the host has lost is reported', () =>
  simulate({ seed: 1 }, async (net) => {
    const lines: string[] = []
    const ignore = (): void => undefined
    const logger = {
      debug: ignore,
      info: ignore,
      error: ignore,
      warn: (line: string) => void lines.push(line),
    }
    const [a, b] = (await cluster(2, { net, logger })) as [SimNode, SimNode]
    const moveTo = async (host: string, advertised = host): Promise<void> => {
      setInterfaces([host])
      vi.spyOn(a.transport, 'addresses').mockReturnValue([a.address, at(advertised)])
      await net.run(10_000)
    }
    await moveTo(OLD)
    const server = Object.defineProperty(new Server(), 'listening', { value: true })
    server.address = () => ({ address: '::', family: 'IPv6', port: 80 })
    const chosen = a.registry.register({ name: 'Chosen', version: '1.0.0' }, { server })
    const given = a.registry.register({ name: 'Given', version: '1.0.0', address: `${OLD}:81` })
    a.registry.register({ name: 'BehindNat', version: '1.0.0', address: '203.0.113.9:82' })

    await moveTo(NEW)
    expect(b.registry.lookup('Chosen')).toMatchObject({ service: { address: `${NEW}:80` } })
    expect(lines).toEqual([
      expect.stringContaining(`"Given" has the address ${OLD}:81, which this machine no`),
    ])
    for (const node of [a, b])
      expect(expectOnly(await examine(node), 'address-unreachable')).toMatchObject({
        service: 'Given',
        nodes: [a.id],
      })

    await moveTo('127.0.0.1')
    expect(chosen.instance.address).toBe(`${NEW}:80`)
    await moveTo(OLD)
    expect(summariesOf(await examine(b))).toEqual([])

    for (const registration of [chosen, given]) registration.update({ address: `${NEW}:83` })
    await moveTo(NEW, OLD)
    expect(lines.at(-1)).toContain(`this node advertises ${OLD}`)
    expect(expectOnly(await examine(a), 'address-unreachable').summary).toContain('a advertises')
  }))

test('an interface with hundreds of addresses does not hide the next one', () => {
  const many = Array.from({ length: 250 }, (_, n) => `192.0.2.${n + 1}`)
  setInterfaces(many, [OLD])
  expect(advertisable([...many, OLD].map(at))[1]).toBe(at(OLD))
})
