import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Entry } from '../../../src/core/frame.ts'
import type { Json } from '../../../src/core/json.ts'
import { readQuery } from '../../../src/registry/lookup/query.ts'
import { Requirements } from '../../../src/registry/versions/requirement.ts'
import { REGISTRY_DEFAULTS } from '../../../src/registry/options.ts'
import type { LookupOptions, ServiceSelector } from '../../../src/registry/api/lookups.ts'
import type { DownReason } from '../../../src/tracker/types.ts'
import { codeOf } from '../../wire/codes.ts'
import { entry, TestRegistry } from '../test-registry.ts'
import type { Meta } from '../test-registry.ts'
import { effort } from '../../support/effort.ts'

const MAX_MS = 1_000
const KEEP: LookupOptions = { stale: 'keep-last', maxStaleMs: MAX_MS }

const v = (version: string, more: Meta = {}): Meta => ({ version, ...more })

/** What 12 lookups return together: `fresh n1 n2`, `stale n1`, or the error. */
function resultOf(selector: ServiceSelector): string {
  const answers = Array.from({ length: 12 }, () => selector.next())
  const words = answers.map((answer) =>
    answer.ok ? `${answer.stale ? 'stale' : 'fresh'} ${answer.service.node}` : answer.error,
  )
  const [first = ''] = words
  if (!first.includes(' ')) return first
  const kinds = new Set(words.map((word) => word.split(' ')[0]))
  return `${[...kinds].join('/')} ${[...new Set(words.map((word) => word.split(' ')[1]))].sort().join(' ')}`
}

const select = (registry: TestRegistry, options: LookupOptions = KEEP): ServiceSelector =>
  registry.pool.select('s', undefined, options)

const end = (registry: TestRegistry, gone: Entry<Json>, reason: DownReason | undefined): void => {
  registry.apply({ node: gone.node, leaves: [gone], reason })
}

const hide = (registry: TestRegistry, gone: Entry<Json>): void => end(registry, gone, 'silent')

/** Changes fields of an instance. Returns its new entry. */
function change(registry: TestRegistry, previous: Entry<Json>, fields: Meta): Entry<Json> {
  const next = { ...previous, version: previous.version + 1, meta: { ...(previous.meta as Meta), ...fields } }
  registry.apply({ node: next.node, updates: [{ entry: next, previous }] })
  return next
}

describe('keep-last', () => {
  test('silent instances are returned as stale for exactly maxStaleMs; with fail-closed they are not', async () => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [v('1.0.0'), v('1.0.0')])
    const [kept, closed] = [select(registry), select(registry, {})]
    expect([resultOf(kept), resultOf(closed)]).toEqual(['fresh n1 n2', 'fresh n1 n2'])
    hide(registry, a!)
    // One instance is left, so no stale ones are returned.
    expect([resultOf(kept), resultOf(closed)]).toEqual(['fresh n2', 'fresh n2'])
    hide(registry, b!)
    expect([resultOf(kept), resultOf(closed)]).toEqual(['stale n1 n2', 'noservice'])
    await registry.clock.advance(MAX_MS - 1)
    expect([resultOf(kept), resultOf(select(registry))]).toEqual(['stale n1 n2', 'stale n1 n2'])
    await registry.clock.advance(1)
    expect([resultOf(kept), resultOf(select(registry))]).toEqual(['noservice', 'noservice'])
  })

  test('lookups return silent instances in turn, as a selector does', () => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [v('1.0.0'), v('1.0.0')])
    hide(registry, a!)
    hide(registry, b!)
    const look = (): string => {
      const answer = registry.pool.lookup('s', undefined, KEEP)
      return answer.ok ? answer.service.node : answer.error
    }
    expect([look(), look(), look(), look()].toSorted()).toEqual(['n1', 'n1', 'n2', 'n2'])
    expect(registry.pool.size).toBe(1)
    end(registry, a!, 'refused')
    end(registry, b!, 'refused')
    expect(registry.pool.size).toBe(0)
  })

  test('when all instances turn unready, they are returned as stale until one is ready again', async () => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [v('1.0.0'), v('1.0.0')])
    const kept = select(registry)
    const unready = change(registry, a!, { state: 'unready' })
    expect(resultOf(kept)).toBe('fresh n2')
    change(registry, b!, { state: 'unready' })
    expect([resultOf(kept), resultOf(select(registry, {}))]).toEqual(['stale n1 n2', 'noinstance'])
    const answer = kept.next()
    // The answer has the present state of the instance, not its last ready one.
    expect(answer.ok && answer.service.state).toBe('unready')
    change(registry, unready, { state: 'ready' })
    expect(resultOf(kept)).toBe('fresh n1')
    await registry.clock.advance(MAX_MS - 1)
    expect(resultOf(kept)).toBe('fresh n1')
  })

  test('maxStaleMs is counted per instance, from when it was last available', async () => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [v('1.0.0'), v('1.0.0')])
    const kept = select(registry)
    const unready = change(registry, a!, { state: 'unready' })
    await registry.clock.advance(400)
    hide(registry, unready)
    hide(registry, b!)
    expect(resultOf(kept)).toBe('stale n1 n2')
    await registry.clock.advance(599)
    expect(resultOf(kept)).toBe('stale n1 n2')
    await registry.clock.advance(1)
    expect(resultOf(kept)).toBe('stale n2')
    await registry.clock.advance(399)
    expect(resultOf(kept)).toBe('stale n2')
    await registry.clock.advance(1)
    expect(resultOf(kept)).toBe('noservice')
  })

  test.each<[string, DownReason | undefined]>([
    ['unregistered', undefined],
    ['left', 'left'],
    ['refused', 'refused'],
    ['replaced', 'replaced'],
  ])('an instance that is known to be gone is never returned: %s', (_, reason) => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [v('1.0.0'), v('1.0.0')])
    const kept = select(registry)
    const unready = change(registry, a!, { state: 'unready' })
    end(registry, b!, reason)
    expect(resultOf(kept)).toBe('stale n1')
    end(registry, unready, reason)
    expect(resultOf(kept)).toBe('noservice')
  })

  test('draining instances, and those that were never ready, are not returned as stale', () => {
    const registry = new TestRegistry()
    const [a] = registry.add('s', [
      v('1.0.0'),
      v('1.0.0', { state: 'unready' }),
      v('1.0.0', { state: 'starting' }),
    ])
    const kept = select(registry)
    const draining = change(registry, a!, { state: 'draining' })
    expect(resultOf(kept)).toBe('noinstance')
    hide(registry, draining)
    expect(resultOf(kept)).toBe('noinstance')
    expect(resultOf(select(registry, { ...KEEP, state: 'any' }))).toBe('fresh n2 n3')
    const [leaving] = registry.add('other', [v('1.0.0', { state: 'draining' })])
    hide(registry, leaving!)
    for (const state of ['any', 'draining'] as const) {
      expect(registry.pool.lookup('other', undefined, { ...KEEP, state })).toMatchObject({
        error: 'noservice',
      })
    }
  })

  test('a stale instance is dropped when its node is proven dead, or comes back without it', () => {
    const registry = new TestRegistry()
    const [a, b, c] = registry.add('s', [v('1.0.0'), v('1.0.0'), v('1.0.0')])
    const kept = select(registry)
    for (const each of [a, b, c]) hide(registry, each!)
    expect(resultOf(kept)).toBe('stale n1 n2 n3')
    expect(registry.index.forgetSilent('n1')).toMatchObject([{ replaced: [{ key: 's' }] }])
    expect(resultOf(kept)).toBe('stale n2 n3')
    // The node is back without the service.
    registry.apply({ node: 'n2', joins: [entry('other', v('1.0.0'), { node: 'n2', ref: 9 })] })
    expect(resultOf(kept)).toBe('stale n3')
    registry.apply({ node: 'n3', joins: [{ ...c!, meta: v('1.0.0', { state: 'unready' }) }] })
    expect(resultOf(kept)).toBe('noinstance')
    expect(registry.index.staleInstances.nodes()).toEqual([])
  })

  test('an instance that comes back is fresh, and can become stale again', () => {
    const registry = new TestRegistry()
    const [a] = registry.add('s', [v('1.0.0')])
    const kept = select(registry)
    hide(registry, a!)
    expect(resultOf(kept)).toBe('stale n1')
    registry.apply({ node: 'n1', joins: [a!] })
    expect(resultOf(kept)).toBe('fresh n1')
    hide(registry, a!)
    expect(resultOf(kept)).toBe('stale n1')
  })

  test('an instance is kept when its capability turns unready, but not when the capability is removed', async () => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [
      v('1.0.0', { capabilities: { write: 'ready' } }),
      v('1.0.0', { capabilities: { write: 'ready' } }),
    ])
    const kept = select(registry, { ...KEEP, capability: 'write' })
    const lost = change(registry, a!, { capabilities: { write: 'unready' } })
    change(registry, b!, { capabilities: { read: 'ready' } })
    expect(resultOf(kept)).toBe('stale n1')
    expect(resultOf(select(registry))).toBe('fresh n1 n2')
    await registry.clock.advance(500)
    const both = change(registry, lost, { state: 'unready' })
    expect(resultOf(kept)).toBe('stale n1')
    // The time counts from the first of the two changes.
    await registry.clock.advance(500)
    expect(resultOf(kept)).toBe('noinstance')
    change(registry, both, { state: 'ready', capabilities: { write: 'ready' } })
    expect(resultOf(kept)).toBe('fresh n1')
  })

  test('stale instances must match the query, like fresh ones', () => {
    const registry = new TestRegistry()
    const entries = registry.add('s', [
      v('1.0.0', { zone: 'z' }),
      v('2.0.0', { zone: 'z', functions: { 'f/0': {} } }),
      v('2.0.0', { weight: 0 }),
      v('3.0.0-rc.1'),
    ])
    for (const each of entries) hide(registry, each)
    const found = (requirement: string | undefined, options: LookupOptions): string =>
      resultOf(registry.pool.select('s', requirement, { ...KEEP, ...options }))
    expect(found('~> 2.0', { balance: 'round-robin' })).toBe('stale n2 n3')
    expect(found('~> 2.0', { zone: 'z' })).toBe('stale n2')
    expect(found('~> 2.0', { balance: 'weighted' })).toBe('stale n2')
    expect(found(undefined, {})).toBe('stale n4')
    expect(found(undefined, { prerelease: 'exclude', function: 'f/0' })).toBe('stale n2')
    expect(found(undefined, { node: 'n1' })).toBe('stale n1')
    expect(found('~> 4.0', {})).toBe('noservice')
  })

  test('a stale answer is the same object until something changes', async () => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [v('1.0.0'), v('1.0.0')])
    const kept = select(registry, { ...KEEP, balance: 'first' })
    change(registry, a!, { state: 'unready' })
    hide(registry, b!)
    const answer = kept.next()
    expect(answer).toMatchObject({ ok: true, stale: true, degraded: false })
    expect(Object.isFrozen(answer)).toBe(true)
    await registry.clock.advance(10)
    for (let n = 0; n < 10; n++) expect(kept.next()).toBe(answer)
    expect(registry.pool.lookup('s', undefined, KEEP)).toMatchObject({ ok: true, stale: true })
    expect(registry.pool.lookup('s', undefined, undefined)).toMatchObject({ ok: false })
  })

  test('failed calls count for stale instances too', () => {
    const registry = new TestRegistry()
    const all = registry.add('s', [v('1.0.0'), v('1.0.0')])
    for (const each of all) hide(registry, each)
    const kept = select(registry)
    expect(resultOf(kept)).toBe('stale n1 n2')
    for (let n = 0; n < REGISTRY_DEFAULTS.outlierErrors; n++)
      select(registry, { ...KEEP, node: 'n1' })
        .acquire()
        .report('error')
    expect(resultOf(kept)).toBe('stale n2')
  })

  test('the use of stale instances is not reported again because another instance has changed', () => {
    const registry = new TestRegistry()
    const [old, present] = registry.add('s', [v('1.0.0'), v('2.0.0')])
    change(registry, old!, { state: 'unready' })
    const kept = registry.pool.select('s', '~> 1.0', KEEP)
    let changing = present!
    for (let weight = 2; weight < 5; weight++) {
      expect(resultOf(kept)).toBe('stale n1')
      changing = change(registry, changing, { weight })
    }
    expect(registry.servedStale).toEqual(['s'])
  })

  test('the use of stale instances is reported once, until a fresh one is found', () => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [v('1.0.0'), v('1.0.0')])
    hide(registry, a!)
    hide(registry, b!)
    expect(registry.servedStale).toEqual([])
    resultOf(select(registry))
    resultOf(select(registry))
    expect(registry.servedStale).toEqual(['s'])
    registry.apply({ node: 'n1', joins: [a!] })
    resultOf(select(registry))
    hide(registry, a!)
    expect(registry.servedStale).toEqual(['s'])
    resultOf(select(registry))
    expect(registry.servedStale).toEqual(['s', 's'])
  })

  test('the use of stale instances is reported again only after one was ready', () => {
    const registry = new TestRegistry()
    const kept = select(registry)
    let [a] = registry.add('s', [v('1.0.0')])
    for (const [state, reports] of [
      ['unready', 1],
      ['unready', 1],
      ['ready', 1],
      ['unready', 2],
    ] as const) {
      a = change(registry, a!, { state })
      kept.next()
      expect(registry.servedStale).toHaveLength(reports)
    }
  })

  test('the options are checked at every lookup, and default to those of the registry', () => {
    const registry = new TestRegistry()
    registry.add('s', [v('1.0.0')])
    for (const options of [
      { stale: 'keep' as 'keep-last' },
      { maxStaleMs: REGISTRY_DEFAULTS.maxStaleMs },
      { maxStaleMs: 0 },
      { stale: 'fail-closed' as const, maxStaleMs: 1 },
      { stale: 'keep-last' as const, maxStaleMs: 0 },
      { stale: 'keep-last' as const, maxStaleMs: Infinity },
    ]) {
      for (let time = 0; time < 2; time++) {
        registry.pool.lookup('s', undefined, { stale: 'keep-last' })
        registry.pool.lookup('s', undefined, undefined)
        expect(codeOf(() => registry.pool.lookup('s', undefined, options))).toBe('ROLLCALL_INVALID_ARGUMENT')
      }
    }
    const queries = {
      requirements: new Requirements('semver'),
      prerelease: 'include',
      stale: 'keep-last',
    } as const
    const { stale, maxStaleMs } = readQuery({ ...queries, maxStaleMs: 7 }, 's', undefined)
    expect([stale, maxStaleMs]).toEqual(['keep-last', 7])
    expect(readQuery({ ...queries, maxStaleMs: 7 }, 's', undefined, { maxStaleMs: 8 }).maxStaleMs).toBe(8)
  })

  test('explain names the instances that are returned as stale', () => {
    const registry = new TestRegistry()
    const [a, b] = registry.add('s', [v('1.0.0'), v('1.0.0'), v('1.0.0', { state: 'starting' })])
    change(registry, a!, { state: 'unready' })
    hide(registry, b!)
    const queries = { ...REGISTRY_DEFAULTS, requirements: new Requirements('semver') }
    const query = readQuery(queries, 's', undefined, KEEP)
    const explanations = registry.explain(query)
    const lines = explanations.map(({ node, returned, reason }) => `${node} ${returned} ${reason}`)
    expect(lines.sort()).toEqual(['n1 true stale', 'n2 true stale', 'n3 false state'])
    for (const { returned, text } of explanations) {
      expect(text.includes('returned as a stale instance')).toBe(returned)
    }
  })
})

describe('against a model', () => {
  /** An instance, and when it was last available. */
  interface Model {
    entry: Entry<Json>
    state: string
    shown: boolean
    gone: boolean
    lastFound: number | undefined
  }

  const act = fc.oneof(
    fc.record({
      do: fc.constant('state' as const),
      pick: fc.nat(3),
      state: fc.constantFrom('ready', 'unready', 'draining'),
    }),
    fc.record({ do: fc.constant('silent' as const), pick: fc.nat(3) }),
    fc.record({ do: fc.constant('back' as const), pick: fc.nat(3) }),
    fc.record({
      do: fc.constant('gone' as const),
      pick: fc.nat(3),
      reason: fc.constantFrom('left' as const, 'refused' as const, undefined),
    }),
    fc.record({ do: fc.constant('proof' as const), pick: fc.nat(3) }),
    fc.record({ do: fc.constant('wait' as const), ms: fc.constantFrom(1, 300, 999) }),
  )

  test('a lookup returns fresh instances, or else recent ones that are not known to be gone', async () => {
    await fc.assert(
      fc.property(fc.array(act, { maxLength: 40, size: 'max' }), async (acts) => {
        const registry = new TestRegistry()
        const kept = select(registry)
        const models: Model[] = registry
          .add(
            's',
            Array.from({ length: 4 }, () => v('1.0.0', { state: 'ready' })),
          )
          .map((made) => ({ entry: made, state: 'ready', shown: true, gone: false, lastFound: undefined }))
        const isFound = (model: Model): boolean => !model.gone && model.shown && model.state === 'ready'
        for (const each of acts) {
          const now = registry.clock.now()
          for (const model of models) if (isFound(model)) model.lastFound = now
          const model = each.do === 'wait' ? undefined : models[each.pick]
          if (each.do === 'wait') await registry.clock.advance(each.ms)
          else if (model === undefined || model.gone) continue
          else if (each.do === 'state' && model.shown) {
            model.entry = change(registry, model.entry, { state: each.state })
            // An instance that drains is never returned as stale.
            if (each.state === 'draining') model.lastFound = undefined
            model.state = each.state
          } else if (each.do === 'silent' && model.shown) {
            hide(registry, model.entry)
            model.shown = false
          } else if (each.do === 'back' && !model.shown) {
            registry.apply({ node: model.entry.node, joins: [model.entry] })
            model.shown = true
            model.lastFound = undefined
          } else if (each.do === 'gone' && model.shown) {
            end(registry, model.entry, each.reason)
            model.gone = true
          } else if (each.do === 'proof' && !model.shown) {
            registry.index.forgetSilent(model.entry.node)
            model.gone = true
          }
          const fresh = models.filter(isFound)
          const at = registry.clock.now()
          for (const found of fresh) found.lastFound = at
          const late = models.filter(
            ({ gone, lastFound }) => !gone && lastFound !== undefined && at < lastFound + MAX_MS,
          )
          const names = (some: readonly Model[]): string => some.map(({ entry: { node } }) => node).join(' ')
          const expected =
            fresh.length > 0 ? `fresh ${names(fresh)}` : late.length > 0 ? `stale ${names(late)}` : 'no'
          const answer = resultOf(kept)
          expect(answer.startsWith('no') ? 'no' : answer).toBe(expected)
          expect(resultOf(select(registry))).toBe(answer)
        }
      }),
      { numRuns: effort(1_000, 200) },
    )
  })
})
