import { on, once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { Emitter } from '../../src/base/emitter.ts'
import { codeOf } from '../wire/codes.ts'
import { nextUncaught } from '../tracker/uncaught.ts'

interface Events {
  diff: [count: number, name: string]
  quiet: []
  error: [error: Error]
}

class Source extends Emitter<Events> {
  constructor() {
    super(['diff', 'quiet', 'error'])
  }

  fire<Event extends keyof Events>(event: Event, ...payload: Events[Event]): boolean {
    return this.dispatch(event, ...payload)
  }
}

test('listeners receive the payload in the order in which they were added', () => {
  const source = new Source()
  const seen: unknown[] = []
  source.on('diff', (count, name) => seen.push('a', count, name))
  source.once('diff', (count) => seen.push('b', count))
  source.prependListener('diff', () => seen.push('first'))
  expect(source.fire('diff', 1, 'x')).toBe(true)
  expect(source.fire('diff', 2, 'y')).toBe(true)
  expect(source.fire('quiet')).toBe(false)
  expect(seen).toEqual(['first', 'a', 1, 'x', 'b', 1, 'first', 'a', 2, 'y'])
  expect(source.listenerCount('diff')).toBe(2)
})

test('listeners are called with the emitter as this', () => {
  const source = new Source()
  const seen: unknown[] = []
  source.on('quiet', function (this: unknown) {
    seen.push(this)
  })
  source.fire('quiet')
  expect(seen[0]).toBe(source)
})

describe('a listener', () => {
  test('that throws does not stop the dispatch to the others, and its error becomes an uncaught exception', async () => {
    const source = new Source()
    const seen: number[] = []
    const error = new Error('listener')
    source.once('diff', () => {
      throw error
    })
    source.on('diff', (count) => seen.push(count))
    const uncaught = nextUncaught()
    expect(source.fire('diff', 1, '')).toBe(true)
    expect(seen).toEqual([1])
    expect(await uncaught).toBe(error)
    source.fire('diff', 2, '')
    expect(seen).toEqual([1, 2])
  })

  test('that rejects causes an unhandled rejection', async () => {
    const source = new Source()
    const error = new Error('async listener')
    const rejecting: () => unknown = async () => {
      await Promise.resolve()
      throw error
    }
    source.on('quiet', rejecting)
    const unhandled = nextUncaught('unhandledRejection')
    source.fire('quiet')
    expect(await unhandled).toBe(error)
  })

  test('can be added or removed during a dispatch, with effect from the next one', () => {
    const source = new Source()
    const seen: string[] = []
    const self = (): void => {
      seen.push('self')
      source.off('quiet', self)
      source.off('quiet', other)
      source.on('quiet', () => seen.push('added'))
    }
    const other = (): number => seen.push('other')
    source.on('quiet', self)
    source.on('quiet', other)
    source.fire('quiet')
    expect(seen).toEqual(['self', 'other'])
    source.fire('quiet')
    expect(seen).toEqual(['self', 'other', 'added'])
  })

  test('can itself dispatch another event', () => {
    const source = new Source()
    const seen: unknown[] = []
    source.on('diff', (count) => {
      seen.push(count)
      if (count < 3) source.fire('diff', count + 1, '')
    })
    source.fire('diff', 1, '')
    expect(seen).toEqual([1, 2, 3])
  })
})

describe('an error event', () => {
  test('without a listener becomes an uncaught exception', async () => {
    const source = new Source()
    const error = new Error('fatal')
    const uncaught = nextUncaught()
    expect(source.fire('error', error)).toBe(false)
    expect(await uncaught).toBe(error)
  })

  test('with a listener is an ordinary event', () => {
    const source = new Source()
    const seen: Error[] = []
    source.on('error', (error) => seen.push(error))
    const error = new Error('fatal')
    expect(source.fire('error', error)).toBe(true)
    expect(seen).toEqual([error])
  })
})

describe('node:events', () => {
  test('events.once resolves, and rejects after an error event', async () => {
    const source = new Source()
    const next = once(source, 'diff')
    source.fire('diff', 1, 'x')
    expect(await next).toEqual([1, 'x'])
    const failing = once(source, 'diff')
    const error = new Error('fatal')
    source.fire('error', error)
    await expect(failing).rejects.toBe(error)
    expect(source.eventNames()).toEqual([])
  })

  test('events.on iterates over the events', async () => {
    const source = new Source()
    const events = on(source, 'diff')
    source.fire('diff', 1, 'x')
    source.fire('diff', 2, 'y')
    const seen: unknown[] = []
    for await (const payload of events) {
      seen.push(payload)
      if (seen.length === 2) break
    }
    expect(seen).toEqual([
      [1, 'x'],
      [2, 'y'],
    ])
    expect(source.listenerCount('diff')).toBe(0)
  })

  test('other code cannot emit: the types forbid it, and emit throws', () => {
    const source = new Source()
    let calls = 0
    source.on('quiet', () => calls++)
    // @ts-expect-error -- `emit` takes no event.
    expect(codeOf(() => source.emit('quiet'))).toBe('ROLLCALL_INVALID_ARGUMENT')
    // @ts-expect-error -- `dispatch` is protected.
    expect(typeof source.dispatch).toBe('function')
    expect(calls).toBe(0)
  })

  test('event names are checked, and payloads are typed', () => {
    const source = new Source()
    // @ts-expect-error -- there is no such event.
    expect(() => source.on('diif', () => {})).toThrow()
    // @ts-expect-error -- the count is a number.
    source.on('diff', (count: string) => count)
    expect(source.eventNames()).toEqual(['diff'])
  })

  test('listening to an unknown event throws an error that names the known events', () => {
    const source: NodeJS.EventEmitter = new Source()
    for (const method of ['on', 'addListener', 'once', 'prependListener', 'prependOnceListener'] as const) {
      expect(() => source[method]('diif', () => {})).toThrow(
        expect.objectContaining({
          code: 'ROLLCALL_INVALID_ARGUMENT',
          message: 'there is no event "diif". The events are diff, quiet, error',
        }),
      )
    }
    expect(source.eventNames()).toEqual([])
    expect(source.off('diif', () => {})).toBe(source)
  })

  test('newListener is emitted, as in node:events', () => {
    const source = new Source()
    const seen: unknown[] = []
    const untyped: NodeJS.EventEmitter = source
    untyped.on('newListener', (event) => seen.push(event))
    source.on('quiet', () => {})
    expect(seen).toEqual(['quiet'])
  })

  test('a hundred listeners cause no warning about a leak', () => {
    expect(new Source().getMaxListeners()).toBe(100)
  })
})
