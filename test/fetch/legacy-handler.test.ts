import { expect, test, vi } from 'vitest'
import { modernHandler, poolHandler, type LegacyMethods } from '../../src/fetch/legacy-handler.ts'

test('a handler with the old methods pauses the pool of undici 7, and resumes it', () => {
  let goOn = (): void => undefined
  const legacy: LegacyMethods = {
    onHeaders: (_status, _headers, resume) => Boolean((goOn = resume)),
    onData: (chunk) => chunk.length < 2,
  }
  const caller = modernHandler(legacy as never)
  const handler = poolHandler(caller, caller) as Required<LegacyMethods>
  const resume = vi.fn<() => void>()
  expect(handler.onHeaders(200, [], resume, 'OK')).toBe(true)
  expect([handler.onData(Buffer.alloc(1)), handler.onData(Buffer.alloc(2))]).toEqual([true, false])
  goOn()
  goOn()
  expect(resume).toHaveBeenCalledTimes(1)
  expect(handler.onData(Buffer.alloc(1))).toBe(true)
})
