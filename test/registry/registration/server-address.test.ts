import { expect, test } from 'vitest'
import { chooseHost } from '../../../src/registry/registration/server-address.ts'

const DOCKER = '172.17.0.1'

test.each([
  ['one interface keeps its address', '10.0.0.7', ['192.168.1.2'], [], '10.0.0.7', true],
  ['a node on loopback gives loopback', '::', ['127.0.0.1'], [], '127.0.0.1', true],
  ['an advertised name is used', '0.0.0.0', ['web-1.example'], ['10.0.0.8'], 'web-1.example', true],
  ['alone, the first network is a guess', '::', [DOCKER, '10.0.0.7'], [], DOCKER, false],
  ['a node on this machine is no evidence', '::', [DOCKER, '10.0.0.7'], [DOCKER, '10.0.0.7'], DOCKER, false],
  ['the network of the others wins', '::', [DOCKER, '10.0.0.7'], [DOCKER, '10.0.9.8'], '10.0.0.7', true],
  ['the same for IPv6', '::', [DOCKER, 'fd00:1::7', 'fd00:2::7'], ['fd00:2::8'], 'fd00:2::7', true],
  ['a server on IPv4 gets no IPv6 host', '0.0.0.0', ['fd00::7', '10.0.0.7'], ['fd00::8'], '10.0.0.7', true],
  ['on one machine it gets loopback', '0.0.0.0', ['::1'], [], '127.0.0.1', true],
])('%s', (_, bound, own, others, host, isFinal) => {
  expect(chooseHost(bound, { own, others })).toEqual({ host, isFinal })
})

test('a server on IPv4 has no host on a node with IPv6 only', () => {
  expect(chooseHost('0.0.0.0', { own: ['fd00::7'], others: [] })).toBeUndefined()
})
