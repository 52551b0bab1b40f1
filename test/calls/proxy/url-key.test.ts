import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { keyInPath, keyInQuery } from '../../../src/calls/proxy/url-key.ts'

test.each([
  ['/?doc=a', 'a'],
  ['/?x=%&docs=b&doc=a&%=', 'a'],
  ['/?d%6Fc=a+b%2Bc', 'a b+c'],
  ['/?doc=a=b?c', 'a=b?c'],
  ['/?doc=%2541', '%41'],
  ['/?doc=a#b&doc=c', 'a'],
  ['/?doc=', ''],
  ['/?doc', ''],
  ['/?Doc=a', ''],
  ['/x&doc=a', ''],
  ['/#?doc=a', ''],
])('the parameter doc of %s is %j, as a server reads it', (target, key) => {
  expect(keyInQuery('doc').read(target)).toBe(key)
  expect(new URL(target, 'http://localhost').searchParams.get('doc') ?? '').toBe(key)
})

test.each([
  ['/docs', 1, '/docs/a/edit', 'a'],
  ['/docs', 2, '/docs/%/edit?x=/y', 'edit'],
  ['', 1, '/a+b%2Fc#d', 'a+b/c'],
  ['/docs', 1, '/docs', ''],
  ['/docs', 1, '/docs?x=/a', ''],
  ['/docs', 1, '/docs//a', ''],
])('after %j, segment %i of %s is %j', (prefix, number, target, key) => {
  expect(keyInPath(prefix, number).read(target)).toBe(key)
})

test('any key that a client encodes is read as it was', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (key) => {
      expect(keyInPath('/docs', 1).read(`/docs/${encodeURIComponent(key)}/edit`)).toBe(key)
      expect(keyInQuery('my doc').read(`/?${new URLSearchParams({ 'my doc': key }).toString()}`)).toBe(key)
    }),
  )
})
