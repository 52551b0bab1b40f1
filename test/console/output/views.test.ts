import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { withPrinter } from '../../../src/console/output/table.ts'
import { printLookup, printNodes, printServices, printSnapshot } from '../../../src/console/output/views.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import type { Instance } from '../../../src/registry/api/types.ts'

const shownBy =
  <Value extends object, More extends unknown[]>(print: (value: Value, ...more: More) => string) =>
  (value: Value, ...more: More): Value =>
    withPrinter(value, () => print(value, ...more))
const [viewServices, viewLookup, viewNodes] = [
  shownBy(printServices),
  shownBy(printLookup),
  shownBy(printNodes),
]

const instance = (fields: Partial<Instance>): Instance =>
  ({
    name: 'Orders',
    version: '1.2.0',
    node: 'n1',
    nodeName: 'billing-1',
    state: 'ready',
    registeredAt: 0,
    ...fields,
  }) as Instance

const lines = (value: unknown): string[] => inspect(value).split('\n')

test('a table hides the password of an address, and the data keeps it', () => {
  const address = 'postgres://app:hunter2@10.0.0.7:5432'
  const services = viewServices([instance({ address })], [], 120)
  expect(lines(services)[1]).toContain(' postgres://app:***@10.0.0.7:5432 ')
  expect(services[0].address).toBe(address)
})

test('services are shown as a table of the given width, and are still data', () => {
  const long = instance({
    node: '12D3KooW'.padEnd(52, 'x'),
    nodeName: '',
    address: `http://${'h'.repeat(80)}`,
    registeredAt: 1e12,
  })
  const [head, first, second, address] = lines(viewServices([instance({}), long], [], 120))
  expect(head).toMatch(/^name +version +node +address +state +registered$/)
  expect(first).toMatch(/^Orders +1\.2\.0 +billing-1 +ready$/)
  expect(second).toMatch(/^Orders +1\.2\.0 +12D3KooWx{44} +↓ +ready +2001-09-09 01:46:40Z$/)
  expect(address).toBe(`  address ${long.address}`)
  expect(viewServices([long], [], 100)[0]).toBe(long)
})

test.each([Number.NaN, Infinity, 8.65e15, -1, 0])('an invalid time is omitted: %d', (registeredAt) => {
  expect(lines(viewServices([instance({ registeredAt })], [], 100))).toEqual([
    'name    version  node       state',
    'Orders  1.2.0    billing-1  ready',
  ])
})

test('hostile names and addresses are shown escaped', () => {
  const hostile = instance({ name: '__proto__', nodeName: '\x1b]0;owned\x07', address: 'a\u202eb' })
  expect(lines(viewServices([hostile], [], 100))[1]).toBe(
    '__proto__  1.2.0    \\u{1b}]0;owned\\u{7}  a\\u{202e}b  ready',
  )
  const snapshot = {
    service: 'X\x1b',
    epoch: 'e',
    revision: 3,
    instances: [hostile],
    stale: false,
    degraded: false,
    reset: false,
  }
  expect(printSnapshot(snapshot)).toBe('X\\u{1b} at revision 3: 1.2.0 on \\u{1b}]0;owned\\u{7}')
})

test('an instance is shown with what this node believes of its owner', () => {
  const nodes = [
    { id: 'n1', status: 'up' },
    { id: 'n2', status: 'up', suspicion: 'unanswered' },
    { id: 'n3', status: 'down', reason: 'silent' },
  ] as unknown as ReturnType<Registry['nodes']>
  const instances = ['n1', 'n2', 'n3', 'n4'].map((node) => instance({ node, nodeName: '' }))
  expect(lines(viewServices(instances, nodes, 100))).toEqual([
    'name    version  node  state  suspicion',
    'Orders  1.2.0    n1    ready',
    'Orders  1.2.0    n2    ready  unanswered',
    'Orders  1.2.0    n3    ready  down',
    'Orders  1.2.0    n4    ready',
  ])
})

test('a result that may be old is marked', () => {
  const result = { ok: true, service: instance({}), stale: true, degraded: true } as const
  expect(lines(viewLookup(result, [], 100))[1]).toBe('Orders  1.2.0    billing-1  ready (stale) (degraded)')
  expect(viewLookup(result, [], 100)).toEqual(result)
  expect(inspect(viewLookup({ ok: false, error: 'noversion', degraded: true }, [], 100))).toBe(
    '(noversion) (degraded)',
  )
  const snapshot = {
    service: 'X',
    epoch: 'e',
    revision: 3,
    instances: [],
    stale: true,
    degraded: false,
    reset: false,
  }
  expect(printSnapshot(snapshot)).toBe('X at revision 3: no instances (stale)')
})

test('nodes are shown with their status and the reason', () => {
  const node = { id: 'n1', name: 'a', self: false, status: 'up', addresses: [], entries: 2, silentMs: 1_240 }
  const nodes = [
    { ...node, self: true },
    { ...node, suspicion: 'flapping' },
    { ...node, suspicion: 'unanswered' },
    { ...node, status: 'down', reason: 'refused' },
  ] as unknown as ReturnType<Registry['nodes']>
  expect(lines(viewNodes(nodes, 100))).toEqual([
    'name  node  status          suspicion   entries  silent',
    'a     n1    here                        2        1.2 s',
    'a     n1    up              flapping    2        1.2 s',
    'a     n1    up              unanswered  2        1.2 s',
    'a     n1    down (refused)              2        1.2 s',
  ])
})

test('nodes fit a terminal of 80 columns, with their whole name, address and id', () => {
  const [id, address] = ['12D3KooW'.padEnd(52, 'x'), '/ip4/192.168.100.7/tcp/40123']
  const node = { id, name: 'billing-1', self: true, addresses: [address], entries: 2, silentMs: 0 }
  expect(lines(viewNodes([node as never], 80))).toEqual([
    'name       node  status  address                       entries  silent',
    `billing-1  ↓     here    ${address}  2        0.0 s`,
    `  node ${id}`,
  ])
})
