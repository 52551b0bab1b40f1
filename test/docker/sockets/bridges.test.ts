import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { thisMachine } from '../../../src/base/machine.ts'
import { readEngineAddress } from '../../../src/docker/engine-address.ts'
import { Engine } from '../../../src/docker/engine.ts'
import { createRegistrar } from '../../../src/docker/index.ts'
import { readServices } from '../../../src/docker/labels.ts'
import { createRegistry } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { mockInterfaces } from '../../support/interfaces.ts'
import { containerWith, WEB } from '../containers.ts'
import { FakeEngine } from './fake-engine.ts'

const bridgeWith = (name: string, value: string) => ({
  Driver: 'bridge',
  Scope: 'local',
  Options: { [name]: value },
})
const MASQUERADE = 'com.docker.network.bridge.enable_ip_masquerade'
const GATEWAY_MODE = 'com.docker.network.bridge.gateway_mode_ipv4'
const GATEWAY_MODE_6 = 'com.docker.network.bridge.gateway_mode_ipv6'

interface Case {
  readonly network?: object
  readonly labels?: Readonly<Record<string, string>>
  readonly address?: string
  readonly info?: object
  /** The engine is reached at a name, and this process has this host name. */
  readonly remoteFrom?: string
}

async function setUp({
  network = bridgeWith(MASQUERADE, 'true'),
  labels,
  address = '172.17.0.2',
  info,
  remoteFrom,
}: Case) {
  const fake = new FakeEngine()
  const settings = address.includes(':')
    ? { GlobalIPv6Address: address, IPv6Gateway: 'fd00::1' }
    : { IPAddress: address, Gateway: '172.17.0.1' }
  const NetworkSettings = {
    Networks: { shop: { NetworkID: 'n1', ...settings } },
    Ports: { '80/tcp': [{ HostIp: '10.0.0.7', HostPort: '3000' }] },
  }
  fake.set(containerWith({ ...WEB, ...labels }, { NetworkSettings }))
  fake.set(containerWith({}, { Id: '0123456789ab' }))
  fake.networks.set('n1', network)
  fake.info = { Name: 'host', KernelVersion: os.release(), ...info }
  const text = await fake.listen()
  const local = readEngineAddress({ engine: text, env: {} })
  if (remoteFrom !== undefined) {
    const spy = vi.spyOn(os, 'hostname').mockReturnValue(remoteFrom)
    syncBuiltinESMExports()
    onTestFinished(() => {
      spy.mockRestore()
      syncBuiltinESMExports()
    })
  }
  const lookup = (_name: string, _options: unknown, found: (...result: unknown[]) => void): void =>
    found(null, [{ address: '127.0.0.1', family: 4 }])
  const named = { ...local, options: { ...local.options, host: 'engine.test', lookup } }
  const engine = new Engine(remoteFrom === undefined ? local : (named as never))
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  await engine.connect(stop.signal)
  const bridge = async (): Promise<unknown> => {
    const { services } = readServices((await engine.inspect('c1', stop.signal))!, false, {})
    expect(services).toHaveLength(1)
    return services[0]!.definition.metadata['containerBridge']
  }
  return { fake, text, bridge }
}

describe.runIf(process.platform === 'linux')('the metadata containerBridge', () => {
  test.each<Case>([
    {},
    { address: '10.88.0.2' },
    { address: '192.168.16.2' },
    { address: 'fd00::2' },
    { labels: { 'rollcall.routed': 'false' } },
    { network: bridgeWith(GATEWAY_MODE, 'nat') },
    { network: bridgeWith(GATEWAY_MODE_6, 'routed') },
    { network: bridgeWith(GATEWAY_MODE, 'routed'), address: 'fd00::2' },
    { network: { ...bridgeWith(MASQUERADE, 'false'), IPAM: { Config: [{ Subnet: '172.17.0.0/16' }] } } },
    { info: { KernelVersion: undefined } },
    { remoteFrom: 'host' },
    { remoteFrom: '0123456789ab' },
  ])('names this machine with %j', async (given) => {
    mockInterfaces()
    expect(await (await setUp(given)).bridge()).toEqual(thisMachine())
  })

  test.each<Case>([
    { labels: { 'rollcall.routed': 'true' } },
    { labels: { 'rollcall.address': 'published' } },
    { network: { Driver: 'macvlan', Scope: 'local' } },
    { network: { Driver: 'bridge', Scope: 'swarm' } },
    { network: bridgeWith(GATEWAY_MODE, 'routed') },
    { network: bridgeWith(GATEWAY_MODE, 'nat-unprotected') },
    { network: bridgeWith(GATEWAY_MODE_6, 'routed'), address: 'fd00::2' },
    { network: bridgeWith(MASQUERADE, 'false') },
    { network: bridgeWith('mode', 'unmanaged') },
    { address: '172.32.0.2' },
    { address: '2001:db8::2' },
    { info: { KernelVersion: '6.10.14-linuxkit' } },
    { remoteFrom: 'another-host' },
    { remoteFrom: 'ba9876543210' },
  ])('is absent with %j', async (given) => {
    expect(await (await setUp(given)).bridge()).toBeUndefined()
  })

  test.each([
    ['172.17.0.2', '172.17.0.1'],
    ['fd00::2', 'fd00::1'],
  ])('of %s has the gateway %s, if this process has that address', async (address, gateway) => {
    mockInterfaces()('172.17.0.1', 'fd00::1')
    expect(await (await setUp({ address })).bridge()).toEqual({ ...thisMachine(), gateway })
  })

  test('comes with the next inspection if the engine has failed to describe the network', async () => {
    const { fake, bridge } = await setUp({})
    fake.refusalOf = (path) => (path.includes('/networks/') ? 500 : undefined)
    expect(await bridge()).toBeUndefined()
    fake.refusalOf = () => undefined
    expect(await bridge()).toMatchObject(thisMachine())
  })

  test('does not hide the container from its own machine', async () => {
    const { text } = await setUp({})
    await using registry = await createRegistry({ cluster: CLUSTER })
    await once(createRegistrar(registry, { engine: text, env: {} }), 'connected')
    expect(registry.lookupAll('Web')[0]?.metadata).toMatchObject({ containerBridge: thisMachine() })
  })
})

test('rollcall.routed must be true or false', () => {
  expect(readServices(containerWith({ ...WEB, 'rollcall.routed': 'yes' }), false, {}).faults).toEqual([
    'The label rollcall.routed is "yes": must be true or false',
  ])
})
