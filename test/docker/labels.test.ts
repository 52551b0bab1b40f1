import { expect, test } from 'vitest'
import type { Container } from '../../src/docker/engine.ts'
import { readServices } from '../../src/docker/labels.ts'
import { containerWith, WEB } from './containers.ts'

const NETWORKS: Partial<Container> = {
  NetworkSettings: {
    Networks: {
      after: { IPAddress: '10.0.0.2', GlobalIPv6Address: 'fd00::2' },
      bridge: { IPAddress: '172.17.0.2' },
      six: { IPAddress: '', GlobalIPv6Address: 'fd06::2' },
    },
    Ports: {
      '80/tcp': [{ HostIp: '0.0.0.0', HostPort: '3000' }],
      '81/tcp': [{ HostIp: '::1', HostPort: '3001' }],
      '82/tcp': null,
    },
  },
}

const prefixed = (labels: object) =>
  Object.fromEntries(Object.entries(labels).map(([label, value]) => [`rollcall.${label}`, String(value)]))

test('labels without a number are defaults for those with one', () => {
  const labels = prefixed({
    version: '1.0.0',
    zone: 'north',
    'metadata.team': 'a',
    '1.name': 'Web',
    '1.port': 80,
    '2.name': 'Admin',
    '2.port': 81,
    '2.version': '2.0.0',
    '2.weight': 0.5,
    '2.scheme': 'https',
    '2.probe': '/up',
    '2.metadata.containerId': 'forged',
  })
  const metadata = { team: 'a', containerId: 'c1', containerName: 'web-1' }
  expect(readServices(containerWith({ ...labels, other: 'x' }), false, {})).toMatchObject({
    faults: [],
    services: [
      {
        definition: {
          name: 'Web',
          version: '1.0.0',
          address: '172.17.0.2:80',
          zone: 'north',
          state: 'ready',
          metadata,
        },
      },
      {
        definition: {
          name: 'Admin',
          version: '2.0.0',
          address: 'https://172.17.0.2:81',
          weight: 0.5,
          metadata,
        },
        probe: '/up',
      },
    ],
  })
})

test.each([
  [{}, {}, '172.17.0.2:80'],
  [{}, { network: 'after' }, '10.0.0.2:80'],
  [{}, { network: 'elsewhere' }, '172.17.0.2:80'],
  [{ network: 'six' }, { network: 'after' }, '[fd06::2]:80'],
  [{ address: 'ipv6' }, {}, '[fd00::2]:80'],
  [{ address: 'published' }, { publishedHost: 'host.example' }, 'host.example:3000'],
  [{ address: 'published', port: 81 }, {}, '[::1]:3001'],
])('the labels %j and the options %j give the address %s', (labels, options, address) => {
  const { services } = readServices(containerWith({ ...WEB, ...prefixed(labels) }, NETWORKS), false, options)
  expect(services[0]?.definition.address).toBe(address)
})

test('a container in the network of the host has the address of the host', () => {
  const container = containerWith(WEB, { HostConfig: { NetworkMode: 'host' } })
  expect(readServices(container, false, { publishedHost: 'fd00::1' }).services[0]?.definition.address).toBe(
    '[fd00::1]:80',
  )
  expect(readServices(container, false, {}).faults).toEqual([expect.stringContaining('publishedHost')])
})

test.each([
  [{ Status: 'paused' }, false, 'unready'],
  [{ Status: 'running', Health: { Status: 'starting' } }, false, 'starting'],
  [{ Status: 'running', Health: { Status: 'unhealthy' } }, false, 'unready'],
  [{ Status: 'running', Health: { Status: '' } }, false, 'ready'],
  [{ Status: 'running' }, true, 'draining'],
])('the state %j, stopping %j, is %s', (State, isStopping, state) => {
  expect(readServices(containerWith(WEB, { State }), isStopping, {}).services[0]?.definition.state).toBe(
    state,
  )
})

test.each([
  [{ '2.name': 'B', '2.port': 'http' }, 'The label rollcall.2.port is "http": must be a port, 1 to 65535'],
  [{ '2.name': 'B', '2.port': 65_536 }, 'must be a port'],
  [{ '2.port': 81 }, 'The label rollcall.2.name is missing'],
  [{ '2.name': 'B', '2.prot': 81 }, 'The label rollcall.2.prot is "81": there is no such label'],
  [{ '2.name': 'B', '2.requirement': '~> 2.0' }, 'Only its callers have a requirement'],
  [
    { '2.name': 'B', '2.version': 'latest' },
    'version of the service "B" is "latest": must be a semantic version',
  ],
  [{ '2.name': 'B', '2.weight': '-1' }, 'The label rollcall.2.weight'],
  [{ '2.name': 'B', '2.probe': 'http' }, 'must be tcp, or a path'],
  [{ '2.name': 'B', '2.scheme': 'http://' }, 'The label rollcall.2.scheme'],
  [{ '2.name': 'B', '2.address': 'near' }, 'must be ipv4, ipv6 or published'],
  [
    { '2.name': 'B', '2.network': 'gone' },
    'It has no IP address in the network gone. Its networks: after, bridge, six',
  ],
  [{ '2.name': 'B', '2.address': 'published' }, 'needs the option publishedHost'],
  [{ '2.name': 'B', '2.address': 'published', '2.port': 82 }, 'this port is not published'],
])('the mistake in %j costs only that service', (labels, fault) => {
  const { services, faults } = readServices(
    containerWith({ ...WEB, ...prefixed(labels) }, NETWORKS),
    false,
    {},
  )
  expect([services.map(({ definition }) => definition.name), faults]).toEqual([
    ['Web'],
    [expect.stringContaining(fault)],
  ])
})

const CLEAN = {
  ...WEB,
  ...prefixed({ scheme: 'https', address: 'ipv4', probe: 'tcp', 'metadata.teamName': 'A' }),
}

test.each([
  ['name', 'Rollcall.Name', 'Web'],
  ['port', 'ROLLCALL.PORT', '80'],
  ['metadata.teamName', 'rollcall.Metadata.teamName', 'A'],
  ['name', ' rollcall.name ', ' Web\r'],
  ['name', 'rollcall.name', '"Web"'],
  ['version', 'rollcall.version', "'1.0.0'"],
  ['version', 'rollcall.version', 'v1.0.0'],
  ['port', 'rollcall.port', '80/tcp'],
  ['scheme', 'rollcall.scheme', 'HTTPS'],
  ['address', 'rollcall.address', 'IPv4'],
  ['probe', 'rollcall.probe', 'TCP'],
  ['zone', 'rollcall.zone', ''],
  ['weight', 'rollcall.weight', ''],
  ['network', 'rollcall.network', '""'],
  ['zone', 'Rollcall.Port', '80'],
])('in place of %s, the label %j with %j gives the same service', (field, label, value) => {
  const others = Object.entries(CLEAN).filter(([name]) => name !== `rollcall.${field}`)
  const read = readServices(containerWith({ ...Object.fromEntries(others), [label]: value }), false, {})
  expect(read).toEqual(readServices(containerWith(CLEAN), false, {}))
  expect(read.services).toHaveLength(1)
})

test('the letter case of names, paths and metadata stays', () => {
  const labels = {
    ...WEB,
    'Rollcall.Probe': '/Up',
    'Rollcall.Zone': 'North',
    'ROLLCALL.METADATA.Note': ' "a" ',
  }
  expect(readServices(containerWith(labels), false, {}).services).toMatchObject([
    { probe: '/Up', definition: { name: 'Web', zone: 'North', metadata: { Note: ' "a" ' } } },
  ])
})

test.each([
  [{ 'Rollcall.Port': '81', ...WEB }, 1, 'The label Rollcall.Port is ignored, because rollcall.port is "80"'],
  [{ ...WEB, 'Rollcall.Port': '81' }, 1, 'The label Rollcall.Port is ignored, because rollcall.port is "80"'],
  [{ ...WEB, 'Rollcall.Colour': 'red' }, 1, 'The label Rollcall.Colour is ignored: there is no such label'],
  [{ ROLLCALL_NAME: 'Web' }, 0, 'The label ROLLCALL_NAME is ignored: there is no such label'],
  [{ ...WEB, 'Rollcall.Weight': '0,5' }, 0, 'The label Rollcall.Weight is "0,5"'],
  [{ ...WEB, 'rollcall.port': '80/udp' }, 0, 'must be a port'],
  [{ ...WEB, 'rollcall.version': '' }, 0, 'The label rollcall.version is empty'],
])('the labels %j give %i services, and a report', (labels, count, fault) => {
  const { services, faults } = readServices(containerWith(labels), false, {})
  expect(services.map(({ definition }) => definition.address)).toEqual(Array(count).fill('172.17.0.2:80'))
  expect(faults[0]).toContain(fault)
})

test.each([
  ['True', {}, [], []],
  ['true', { oneoff: false, port: 'wrong' }, [], []],
  ['False', {}, ['Web'], []],
  ['True', { oneoff: 'True' }, ['Web'], []],
  ['True', { '2.name': 'Job', '2.oneoff': true }, ['Job'], []],
  ['True', { oneoff: 'maybe' }, [], ['The label rollcall.oneoff is "maybe": must be true or false']],
])('one-off %s with the labels %j offers %j', (oneOff, labels, names, faults) => {
  const read = readServices(
    containerWith({ ...WEB, ...prefixed(labels), 'com.docker.compose.oneoff': oneOff }),
    false,
    {},
  )
  expect([read.services.map(({ definition }) => definition.name), read.faults]).toEqual([names, faults])
})

test('a name and a zone get composed accents', () => {
  const text = 'Zürich'.normalize('NFD')
  const { services } = readServices(
    containerWith({ ...WEB, ...prefixed({ name: text, zone: text }) }),
    false,
    {},
  )
  expect(services).toMatchObject([{ definition: { name: 'Zürich', zone: 'Zürich' } }])
})
