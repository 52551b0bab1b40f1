import { expect, test } from 'vitest'
import { hostAndPort } from '../../../src/http/page/client/data/format.ts'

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
