import { expect, test } from 'vitest'
import { hidePasswords } from '../../src/base/passwords.ts'

test.each([
  ['http://app:a"b@10.0.0.7', 'http://app:***@10.0.0.7'],
  ['http://app:two words@10.0.0.7:80/a@b', 'http://app:***@10.0.0.7:80/a@b'],
  ['http://app:12,34@10.0.0.7', 'http://app:***@10.0.0.7'],
  ['http://a[p:a@b@10.0.0.7', 'http://a[p:***@10.0.0.7'],
  ['app:pw@[::1]:7400', 'app:***@[::1]:7400'],
])('the address %s is shown as %s', (address, shown) => {
  expect(hidePasswords(address)).toBe(shown)
})

test.each([
  'http://[::1]:80?to=a@b',
  'http://ada@10.0.0.7:80',
  'user:ada@example.com',
  'http://10.0.0.7:80/a@b',
])('%s has no password', (text) => expect(hidePasswords(text)).toBe(text))
