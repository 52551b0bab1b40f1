import { expect, test } from 'vitest'
import { CLUSTER } from '../support/cluster-name.ts'
import { freePort } from '../support/free-port.ts'
import { Run } from './run.ts'

test('orders calls the procedures of billing, which then stops at SIGTERM', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const billing = new Run('trpc/billing.ts', [], { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_LISTEN: address })
  const orders = new Run('trpc/orders.ts', [], { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_JOIN: address })
  expect(await orders.end()).toMatchObject({ code: 0 })
  expect(orders.lines.slice(-2)).toEqual(['paid', 'refunded'])
  billing.signal('SIGTERM')
  expect(await billing.end()).toMatchObject({ signal: 'SIGTERM' })
})
