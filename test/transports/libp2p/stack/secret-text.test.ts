import { expect, onTestFinished, test, vi } from 'vitest'
import { resolveAccess } from '../../../../src/transports/libp2p/options.ts'

const KEY = '9f86d081884c7d659a2feaa0c55ad015'

test.each([
  ['one line', 0, KEY],
  ['random bytes', 0, Buffer.from(`${KEY}0a`, 'hex')],
  ['a wrapped key', 1, `${KEY}\n${KEY}`],
  ['the bytes of a text file', 1, Buffer.from(`${KEY}\r\n`)],
])('the option secret with %s stays as it is, and gives %i warnings', (_, count, secret) => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  expect(resolveAccess({ secret }).secrets).toEqual([new Uint8Array(Buffer.from(secret))])
  expect(warn).toHaveBeenCalledTimes(count)
})
