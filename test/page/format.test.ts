import { expect, test } from 'vitest'
import { hostAndPort, sentence } from '../../src/page/data/format.ts'

test.each([
  ['No route to 10.0.0.7', 'No route to 10.0.0.7.'],
  ['It failed.\n', 'It failed.'],
  ['Is it running?', 'Is it running?'],
])('the reason %j ends with one mark', (reason, shown) => {
  expect(sentence(reason)).toBe(shown)
})

test.each([
  ['/ip4/10.0.0.7/tcp/7400', '10.0.0.7:7400'],
  ['/ip4/10.0.0.7/tcp/7400/p2p/12D3KooW', '10.0.0.7:7400'],
  ['/ip6/fd00::7/tcp/7400', '[fd00::7]:7400'],
  ['/dns4/seed.example/tcp/7400', 'seed.example:7400'],
  ['/ip4/10.0.0.7/tcp/7400/ws', '/ip4/10.0.0.7/tcp/7400/ws'],
  ['/memory/hub', '/memory/hub'],
])('the address %s is shown as %s', (address, shown) => {
  expect(hostAndPort(address)).toBe(shown)
})
