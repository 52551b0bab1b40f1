import { expect, test } from 'vitest'
import { decodeReferral, encodeReferral } from '../../src/wire/referral.ts'

test('whatever addresses an owner has, its neighbours send a valid referral', () => {
  const addresses = ['x'.repeat(2_000), '/ip4/127.0.0.1/tcp/1', '\ud800'.repeat(400), '']
  expect(decodeReferral(encodeReferral(addresses))).toEqual(['/ip4/127.0.0.1/tcp/1'])
})

test('a referral has at most 1,024 bytes, of which 32 addresses are read', () => {
  expect(decodeReferral({ addresses: 'a\n'.repeat(512) })).toHaveLength(32)
  expect(() => decodeReferral({ addresses: 'ä'.repeat(513) })).toThrow('1026 bytes')
})
