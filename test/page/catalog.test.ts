import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compareVersions, servicesOf, statesOf, usableCount } from '../../src/page/data/catalog.ts'
import { filterServices } from '../../src/page/data/filter.ts'
import { dayAndTime, duration } from '../../src/page/data/format.ts'
import { describeLever, idleWarningOf, impactOf, specOf } from '../../src/page/data/lever-kinds.ts'
import { hrefOf, parseRoute } from '../../src/page/data/route.ts'
import { instance, node } from './sample-data.ts'

const services = servicesOf(
  [
    instance({ id: '1', name: 'Mail', zone: 'eu', address: 'a:1' }),
    instance({ id: '2', name: 'Mail', version: '2.0.0', node: 'n2', nodeName: '' }),
    instance({ id: '3', name: 'web-10', state: 'of-a-later-version' }),
    instance({ id: '4', name: 'web-9' }),
  ],
  [instance({ id: '5', name: 'Old', node: 'n3', nodeName: 'gone' })],
  [node(), node({ id: 'n2', name: 'post-2', suspicion: 'unanswered' })],
  ['__proto__', 'web-10'],
)

test('each service has a health, also one without instances', () => {
  expect(services.map(({ name, health }) => `${name}: ${health.tone}, ${health.text}`)).toEqual([
    '__proto__: bad, none ready',
    'Mail: warn, 1 suspected',
    'Old: bad, only stale',
    'web-9: good, all ready',
    'web-10: bad, none ready',
  ])
})

test('an instance on a suspected node does not count as ready', () => {
  const { rows } = services.find(({ name }) => name === 'Mail')!
  expect(usableCount(rows)).toBe(1)
  expect(statesOf(rows)).toEqual([
    ['ready', 1],
    ['suspected', 1],
  ])
})

test.each([
  [{ q: 'MAIL' }, ['Mail 1,2']],
  [{ q: 'proto' }, ['__proto__ ']],
  [{ q: 'a:1 mail' }, ['Mail 1']],
  [{ q: 'unanswered' }, ['Mail 2']],
  [{ q: 'mail', version: '2.0.0' }, ['Mail 2']],
  [{ state: 'suspected' }, ['Mail 2']],
  [{ state: 'ready' }, ['Mail 1', 'web-9 4']],
  [{ q: 'mail ready' }, ['Mail 1']],
  [{ state: 'down' }, ['Old 5']],
  [{ node: 'post-2' }, ['Mail 2']],
  [{ node: 'n2' }, ['Mail 2']],
  [{ zone: 'eu' }, ['Mail 1']],
  [{ zone: 'eu', version: '2.0.0' }, []],
])('the filter %j finds %j', (filter, found) => {
  const shown = filterServices(services, filter)
  expect(shown.map(({ name, rows }) => `${name} ${rows.map((row) => row.instance.id).join()}`)).toEqual(found)
})

test.each([
  [{ service: 'Mail', version: '2.0.0' }, 'It takes out 1 suspected instance.'],
  [
    { instance: '1' },
    'It takes out 1 ready instance. Mail will have no ready instance. Calls will go to suspected instances, which may hang.',
  ],
  [
    { service: 'Mail' },
    'It takes out 1 ready instance and 1 suspected instance. Mail will have no ready instance.',
  ],
  [
    { node: 'post-1' },
    'It takes out 2 ready instances. Mail, web-9 will have no ready instance. Calls will go to suspected instances, which may hang.',
  ],
  [{ instance: '3' }, 'No ready instance matches now.'],
])('the question before out-of-service for %j says: %s', (values, text) => {
  expect(impactOf(specOf('out-of-service', values), services)?.text).toBe(text)
})

test.each([
  ['is suspected', [node({ suspicion: 'unanswered' })], false],
  ['is down under a freeze', [node({ status: 'down', reason: 'refused' })], true],
  ['has left under a freeze', [], true],
])(
  'a service whose only node %s is red, and so is the question before it is taken out',
  (_, nodes, isFrozen) => {
    const only = servicesOf([instance({ name: 'Mail' })], [], nodes, [], isFrozen)
    expect(only[0]?.health).toEqual({ tone: 'bad', text: 'none ready' })
    expect(impactOf(specOf('out-of-service', { service: 'Mail' }), only)?.isGrave).toBe(true)
  },
)

test.each([
  ['that the page has not read yet', 'n9', false],
  ['of a lever, under a freeze', 'lever:5d41402a', true],
])('an instance on a node %s is ready', (_, id, isFrozen) => {
  expect(servicesOf([instance({ node: id })], [], [], [], isFrozen)[0]?.health.tone).toBe('good')
})

test('only a lever that leaves a service without a ready instance is grave', () => {
  const mixed = servicesOf(
    [instance({ id: '1', name: 'Mail' }), instance({ id: '2', name: 'Mail', node: 'n2', state: 'unready' })],
    [],
    [node()],
    [],
  )
  expect(impactOf(specOf('out-of-service', { node: 'n2' }), mixed)?.isGrave).toBe(false)
  expect(impactOf(specOf('out-of-service', { node: node().id }), mixed)).toEqual({
    text: 'It takes out 1 ready instance. Mail will have no ready instance.',
    isGrave: true,
  })
  expect(impactOf(specOf('shift', { service: 'Mail', percent: '0' }), mixed)).toBeUndefined()
})

test.each([
  [{ instance: '1' }, 'Mail 1.2.0 on post-1 at a:1'],
  [{ instance: '2', service: 'Mail' }, 'Mail 2.0.0 on post-2, id 2'],
  [{ instance: '2', service: 'Old' }, 'service Old, instance 2 (not found)'],
  [{ node: node().id }, 'node post-1'],
  [{ node: 'n9' }, 'node n9'],
  [{ instance: 'n1/7/2' }, 'instance n1/7/2 (not found) of node post-1'],
])('out-of-service for %j is described as: %s', (values, text) => {
  const description = describeLever(specOf('out-of-service', values), { services, nodes: [node()] })
  expect(description).toBe(`Take out of service: ${text}`)
})

test.each([
  [{ kind: 'shift', service: 'Mail', version: '2.0.0' }, undefined],
  [{ kind: 'shift', service: 'Mail', version: '2.0.0+build.5' }, undefined],
  [{ kind: 'shift', service: 'Mail', version: '2.0.0-rc.1' }, 'spelling'],
  [{ kind: 'shift', zone: 'eu' }, undefined],
  [{ kind: 'shift', service: 'web-9', zone: 'eu' }, 'spelling'],
  [{ kind: 'limit-removal', service: 'Mail' }, undefined],
  [{ kind: 'limit-removal', service: 'mail' }, 'spelling'],
  [{ kind: 'ignore-probe', service: 'web-9' }, undefined],
  [{ kind: 'ignore-probe', service: 'Mail', scope: 'node' }, undefined],
  [{ kind: 'ignore-probe', service: 'web-9', scope: 'node' }, 'this node has registered'],
  [{ kind: 'out-of-service', service: 'web-9', scope: 'node' }, undefined],
  [{ kind: 'out-of-service', node: 'post-3' }, 'spelling'],
  [{ kind: 'out-of-service', instance: '9' }, 'restarted'],
  [{ kind: 'add-instance', service: 'New', version: '1.0.0' }, undefined],
])('the warning for the lever %j has: %s', (lever, words) => {
  const warning = idleWarningOf(lever, { services, nodes: [node(), node({ id: 'n2', self: true })] })
  expect(warning).toEqual(words && expect.stringContaining(words))
})

test('a freeze needs no instance', () => {
  expect(idleWarningOf({ kind: 'freeze' }, { services: [], nodes: [] })).toBeUndefined()
})

test('versions are ordered by their numbers, and a pre-release comes before its release', () => {
  const ordered = ['1.9.0', '1.10.0-rc.2', '1.10.0-rc.10', '1.10.0', '2.0.0']
  expect(ordered.toReversed().sort(compareVersions)).toEqual(ordered)
})

test('any name and any filter survive the address, and no address makes the page fail', async () => {
  const text = fc.string({
    unit: fc.constantFrom('a', '/', '?', '#', '%', '&', '=', '+', ' ', '.', '🦊'),
    minLength: 1,
  })
  await fc.assert(
    fc.property(text, text, (subject, q) => {
      const { hash } = new URL(hrefOf('services', subject, { q, zone: '' }), 'http://a')
      expect(parseRoute(hash)).toEqual({ view: 'services', subject, params: { q } })
      expect(parseRoute(`#/${subject}`).view).not.toBe('')
    }),
  )
})

test('times are shown in a fitting unit, and a time that is not valid is left out', () => {
  expect([400, 12_000, 180_000, 7_200_000, 432_000_000].map(duration)).toEqual([
    '0.4 s',
    '12 s',
    '3 min',
    '2 h',
    '5 d',
  ])
  expect([0, NaN, 1e20].map(dayAndTime)).toEqual(['', '', ''])
})
