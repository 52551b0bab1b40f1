import { expect, test } from 'vitest'
import { labelsOf } from '../../src/page/data/labels.ts'

const labels = (names: string[]) => labelsOf(names.map((name, at) => ({ name, id: `12D3KooWnode0${at}` })))

test.each([
  [
    ['db.internal', 'web-1'],
    ['db.internal', 'web-1'],
  ],
  [
    ['billing-x7k2q@web-1.example.com', 'chat-k20dd@web-1.example.com'],
    ['billing-x7k2q', 'chat-k20dd'],
  ],
  [
    ['web-1.eu.example.com', 'web-2.eu.example.com'],
    ['web-1', 'web-2'],
  ],
  [
    ['billing@web-1.example.com', 'billing@web-2.example.com'],
    ['billing@web-1', 'billing@web-2'],
  ],
  [
    ['notifications-x7k2q@web', 'notifications-9mf3a@web'],
    ['notifi…-x7k2q', 'notifi…-9mf3a'],
  ],
  [
    ['a-long-start-1-and-a-long-end', 'a-long-start-2-and-a-long-end'],
    ['a-long…node00', 'a-long…node01'],
  ],
  [
    ['orders-a-worker-eu-west', 'orders-b-worker-eu-west'],
    ['orders-a-wor…', 'orders-b-wor…'],
  ],
])('the nodes %j get the labels %j', (names, expected) => {
  expect(labels(names)).toEqual(expected)
})
