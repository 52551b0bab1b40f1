import { expect, test, vi } from 'vitest'
import { currentContext } from '../../src/base/context.ts'
import { attemptHandler, type AttemptOwner } from '../../src/fetch/attempt-handler.ts'
import { modernHandler, type LegacyMethods } from '../../src/fetch/legacy-handler.ts'

/** An attempt of a caller with the old methods, as undici 7 sees it. */
function attemptOf(legacy: LegacyMethods, isWanted = true) {
  const owner = {
    context: currentContext(),
    responded: vi.fn<AttemptOwner['responded']>(() => isWanted),
    completed: vi.fn<AttemptOwner['completed']>(),
    abort: vi.fn<AttemptOwner['abort']>(),
  }
  const caller = modernHandler(legacy as never)
  caller.onRequestStart?.(owner as never, undefined)
  return { owner, attempt: attemptHandler(owner as never, caller) as unknown as Required<LegacyMethods> }
}

test('a caller with the old methods pauses the pool of undici 7, and resumes it', () => {
  let goOn: unknown
  const { attempt } = attemptOf({
    onHeaders: (status, _headers, resume) => Boolean((goOn = resume)) && status < 200,
    onData: (chunk) => chunk.length < 2,
  })
  const resume = (): void => undefined
  expect([103, 200].map((status) => attempt.onHeaders(status, [], resume, ''))).toEqual([true, false])
  expect([attempt.onData(Buffer.alloc(1)), attempt.onData(Buffer.alloc(2))]).toEqual([true, false])
  expect(goOn).toBe(resume)
})

test('the caller gets nothing of a response that is followed by a retry', () => {
  const [onHeaders, onData, onComplete] = [vi.fn<() => false>(), vi.fn<() => false>(), vi.fn<() => void>()]
  const { owner, attempt } = attemptOf({ onHeaders, onData, onComplete }, false)
  const headers = [Buffer.from('Retry-After'), Buffer.from('3')]
  expect(attempt.onHeaders(503, headers, () => undefined, '')).toBe(true)
  expect(attempt.onData(Buffer.alloc(1))).toBe(true)
  attempt.onComplete([])
  expect(owner.responded.mock.calls).toEqual([[503, '3']])
  for (const method of [onHeaders, onData, onComplete, owner.completed]) expect(method).not.toHaveBeenCalled()
})

test('the caller gets the trailers, and can abort until then', () => {
  let abort = (): void => undefined
  const onComplete = vi.fn<(trailers: unknown) => void>()
  const { owner, attempt } = attemptOf({ onConnect: (given) => (abort = given), onComplete })
  abort()
  attempt.onComplete(['a', 'b'])
  abort()
  expect(onComplete.mock.calls).toEqual([[['a', 'b']]])
  expect(owner.abort).toHaveBeenCalledTimes(1)
})
