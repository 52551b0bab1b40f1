import { expect, test } from 'vitest'
import { readServices } from '../../src/docker/labels.ts'
import { containerWith, WEB } from './containers.ts'

const PUBLISHED = { 'rollcall.address': 'published' }

function addressOrFault(labels: object, fields: object, publishedHost?: string) {
  const { services, faults } = readServices(containerWith({ ...WEB, ...labels }, fields), false, {
    publishedHost,
  })
  return services[0]?.definition.address ?? faults[0]
}

test.each([
  [['127.0.0.1 1', '0.0.0.0 2'], '10.0.0.1', '10.0.0.1:2'],
  [[':: 1', '0.0.0.0 2'], 'host.example', 'host.example:2'],
  [[':: 2', '0.0.0.0 1'], 'fd00::1', '[fd00::1]:2'],
  [['10.0.0.2 1', '10.0.0.1 2'], '10.0.0.1', '10.0.0.1:2'],
  [[':: 1', '10.0.0.2 2'], '10.0.0.1', '10.0.0.2:2'],
  [['0.0.0.0 1', '::1 2', 'fd00::1 3'], undefined, '[fd00::1]:3'],
  [['fd00::1 1', '10.0.0.2 2', '10.0.0.1 2'], undefined, '10.0.0.1:2'],
  [[' 10', ' 9', ' ', ' 0'], '10.0.0.1', '10.0.0.1:9'],
  [[' '], '10.0.0.1', 'The label rollcall.port is "80": this port is not published'],
])('the bindings %j at the host %s give %s in any order', (texts, host, expected) => {
  const bindings = texts.map((text) => text.split(' ')).map(([HostIp, HostPort]) => ({ HostIp, HostPort }))
  for (const each of [bindings, bindings.toReversed()])
    expect(addressOrFault(PUBLISHED, { NetworkSettings: { Ports: { '80/tcp': each } } }, host)).toBe(expected)
})

const ingress = { IPAddress: '10.0.0.5' }
const shop = { IPAddress: '10.0.1.5', NetworkID: 'abc123' }

test.each([
  ['default', { ingress, shop }, {}, '10.0.1.5:80'],
  ['ingress', { ingress, shop }, {}, '10.0.1.5:80'],
  ['default', { ingress, shop }, { 'rollcall.network': 'ingress' }, '10.0.0.5:80'],
  ['default', { ingress }, { 'com.docker.swarm.task.id': 'a1' }, 'any network but ingress'],
  [
    'default',
    { mesh: { ...ingress, Ingress: true }, shop },
    { 'com.docker.swarm.task.id': 'a1' },
    '10.0.1.5:80',
  ],
  [
    'default',
    { ingress: { ...ingress, Ingress: false } },
    { 'com.docker.swarm.task.id': 'a1' },
    '10.0.0.5:80',
  ],
  ['ingress', { ingress }, {}, '10.0.0.5:80'],
  ['abc1', { bridge: { IPAddress: '172.17.0.2' }, shop }, {}, '10.0.1.5:80'],
  ['', { a: null, b: { IPAddress: null, GlobalIPv6Address: null }, shop }, {}, '10.0.1.5:80'],
  ['none', null, {}, 'no IP address in any network'],
  ['host', null, PUBLISHED, 'host.example:80'],
  ['abc123', { host: {} }, {}, 'host.example:80'],
])(
  'the mode %j with the networks %j and the labels %j gives %s',
  (NetworkMode, Networks, labels, expected) => {
    const fields = { HostConfig: { NetworkMode }, NetworkSettings: { Networks } }
    expect(addressOrFault(labels, fields, 'host.example')).toContain(expected)
  },
)

test('the order of two spellings of a label does not matter', () => {
  expect(addressOrFault({ 'Rollcall.Scheme': 'http', 'ROLLCALL.SCHEME': 'https' }, {})).toBe(
    addressOrFault({ 'ROLLCALL.SCHEME': 'https', 'Rollcall.Scheme': 'http' }, {}),
  )
})
