import { inspect } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { RollcallError } from '../../src/base/errors.ts'
import { maskedError, warnOfError } from '../../src/base/masked-error.ts'

const refused = (): Error =>
  Object.assign(new TypeError('cannot reach redis://app:hunter2@cache:6379'), { key: 'hunter2' })
const printed = (value: unknown): string => inspect(value, { depth: null, showHidden: true })

test('the copy has the name and the stack, and the original stays as it is', () => {
  const original = refused()
  const copy = maskedError(original)
  expect([copy.name, copy.stack]).toEqual(['TypeError', original.stack!.replace('hunter2', '***')])
  expect(Object.keys(copy)).toEqual([])
  expect(original.message).toContain('hunter2')
})

test('the class of the copy has the name of the original class', () => {
  class DbError extends Error {}
  const copy = maskedError(new DbError('gone'))
  expect([copy.constructor.name, copy.name]).toEqual(['DbError', 'Error'])
})

test('a stack does not bring back a message that the program has replaced', () => {
  const original = new Error('the key is hunter2')
  expect(original.stack).toContain('hunter2')
  original.message = 'no access'
  expect(maskedError(original).stack).toMatch(/^Error: no access\n +at .*masked-error\.test/)
})

test('causes that form a circle have an end', () => {
  const circle = new AggregateError([], 'again')
  Object.assign(circle, { cause: circle, errors: Array(1_000).fill(circle) })
  expect(printed(maskedError(circle)).match(/AggregateError: again\n/g)!.length).toBeLessThan(50)
})

test('a field that cannot be read costs only that field', () => {
  const original = Object.defineProperty(refused(), 'cause', { get: () => expect.unreachable() })
  expect(maskedError(original).message).toBe('cannot reach redis://app:***@cache:6379')
})

test('a warning of the process keeps the code of rollcall, and has no password', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  warnOfError(new RollcallError('ROLLCALL_PRESENCE_FETCH', 'failed', { cause: refused() }))
  warnOfError('redis://app:hunter2@cache:6379')
  expect(warn.mock.calls).toMatchObject([
    [{ code: 'ROLLCALL_PRESENCE_FETCH', cause: { name: 'TypeError' } }],
    ['redis://app:***@cache:6379'],
  ])
  expect(printed(warn.mock.calls)).not.toContain('hunter2')
})

test('the copy of a SuppressedError has masked copies of both errors, which inspect shows', () => {
  const text = inspect(maskedError(new SuppressedError(new Error('rollback failed'), refused())))
  expect(text).toMatch(/rollback failed[^]*redis:\/\/app:\*\*\*@cache/)
  expect(text).not.toContain('hunter2')
})
