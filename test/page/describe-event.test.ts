import { expect, test } from 'vitest'
import { describeEvent, describeRecord } from '../../src/page/data/describe-event.ts'
import { instance, node } from './sample-data.ts'

const before = instance({ weight: 1, metadata: { a: 1 } })
const lever = { id: '5d41402a', kind: 'freeze', scope: 'node', reason: 'so', by: { id: 'n1', name: 'hub' } }
const PULLED = 'lever 5d41402a, pulled by hub on this node only'
const after = instance({ state: 'draining', zone: 'eu', weight: 2, metadata: { a: 2 } })

test.each([
  ['service_up', { instance: instance() }, 'good', 'Mail 1.2.0', 'on post-1, ready'],
  ['service_down', { instance: instance(), reason: 'left' }, 'neutral', 'Mail 1.2.0', 'on post-1, left'],
  [
    'service_changed',
    { instance: after, previous: before },
    'neutral',
    'Mail 1.2.0',
    'on post-1: state ready → draining, weight 1 → 2, metadata, zone none → eu',
  ],
  ['service_stale', { name: 'Mail' }, 'bad', 'Mail', 'lookups return stale instances'],
  [
    'service_rejected',
    { node: 'n1', name: 'Mail', code: 'ROLLCALL_SERVICE_UNAUTHORIZED', message: 'authorize refuses it' },
    'warn',
    'Mail',
    'authorize refuses it',
  ],
  ['rejected', { from: 'n1', code: 'C', message: 'too long' }, 'warn', 'n1', 'too long'],
  ['problem', { where: 'h:1', error: { code: 'C', message: 'no answer' } }, 'warn', 'h:1', 'no answer'],
  ['name_conflict', { older: node(), newer: node() }, 'warn', 'post-1', 'two nodes have this name'],
  ['degraded', { reason: 'frozen' }, 'warn', '', 'frozen'],
  ['node_up', { node: node() }, 'good', 'post-1', ''],
  ['node_down', { node: node(), reason: 'silent' }, 'warn', 'post-1', 'silent'],
  ['node_suspected', { node: node(), reason: 'unanswered' }, 'warn', 'post-1', 'unanswered'],
  ['node_up', { node: node({ id: 'a long id of 12345678', name: '' }) }, 'good', '…12345678', ''],
  ['isolated', { silent: 3, known: 4 }, 'warn', '', '3 of 4 nodes are silent'],
  ['lever_pulled', { lever }, 'neutral', 'Freeze', `${PULLED}: so`],
  ['lever_ended', { lever, reason: 'expired', by: lever.by }, 'neutral', 'Freeze', `${PULLED}, expired`],
  ['reset', {}, 'neutral', '', 'earlier events may be missing'],
  ['of_a_later_version', { more: true }, 'neutral', '', ''],
])('describes %s', (name, payload, tone, subject, detail) => {
  const about = 'instance' in payload ? { id: 'n1/1/1', name: 'Mail', nodeName: 'post-1' } : undefined
  expect(describeEvent(name, JSON.stringify(payload))).toEqual({
    name,
    tone,
    subject,
    detail,
    instance: about,
  })
})

test.each([
  ['service_down', 'unregistered', 'neutral'],
  ['service_down', 'drained', 'neutral'],
  ['service_down', 'silent', 'warn'],
  ['service_down', 'refused', 'bad'],
  ['service_down', 'unhealthy', 'bad'],
  ['service_down', 'expired', 'bad'],
  ['service_down', 'invalid', 'bad'],
  ['service_down', 'unauthorized', 'bad'],
  ['outlier', undefined, 'warn'],
  ['node_flapping', undefined, 'warn'],
  ['node_recovered', undefined, 'good'],
  ['restored', 'frozen', 'good'],
  ['isolation_ended', undefined, 'good'],
  ['service_down', 'of a later version', 'bad'],
  ['node_down', 'left', 'neutral'],
  ['node_down', 'refused', 'bad'],
  ['node_dead', 'refused', 'bad'],
  ['node_dead', 'replaced', 'neutral'],
])('%s with the reason %s is %s, as an event and as a record', (kind, reason, tone) => {
  expect(describeEvent(kind, JSON.stringify({ reason })).tone).toBe(tone)
  expect(describeRecord({ kind, reason } as never).tone).toBe(tone)
})

test('a field named __proto__ is harmless', () => {
  const now = JSON.parse(
    '{"__proto__": "x", "name": "Mail", "version": "1.0.0", "node": "n", "nodeName": "p"}',
  ) as object
  const was = JSON.parse('{"name": "Mail", "version": "1.0.0", "node": "n", "nodeName": "p"}') as object
  const { subject } = describeEvent('service_changed', JSON.stringify({ instance: now, previous: was }))
  expect(subject).toBe('Mail 1.0.0')
})
