import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry, type ServiceSpec } from '../../src/index.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { Run } from './run.ts'

interface Service {
  readonly run: Run
  readonly address: string
  readonly joins: string[]
}

async function start(...args: string[]): Promise<Service> {
  const run = new Run('service.ts', args)
  const [, address, joins] = await run.line(/ answers at (\S+); join at (.+)$/)
  return { run, address: address!, joins: joins!.split(' or ') }
}

/** Waits until a service answers with this status and text. */
async function expectAnswer(service: Service, status: number, text: string): Promise<void> {
  await expect
    .poll(
      async () => {
        const response = await fetch(service.address)
        return `${response.status} ${await response.text()}`
      },
      { interval: 20 },
    )
    .toBe(`${status} ${text}`)
}

/** Registers Billing with a server in this process. Resolves when the other node sees it. */
async function registerBilling(
  orders: Service,
  listener: RequestListener,
  options: Partial<ServiceSpec>,
): Promise<void> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const registry = await createRegistry({ join: orders.joins, flush: 'eager' })
  onTestFinished(async () => {
    await registry.close()
    server.closeAllConnections()
    server.close()
  })
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  registry.register({ name: 'Billing', version: '1.4.0', address, ...options })
  await orders.run.line(/Billing 1\.4\.0 became available/)
}

/** Whether the address accepts connections. */
async function isOpen(address: string): Promise<boolean> {
  const socket = connect(Number(new URL(address).port), '127.0.0.1')
  const isAccepted = await once(socket, 'connect').then(
    () => true,
    () => false,
  )
  socket.destroy()
  return isAccepted
}

test('a service finds another, notices when it leaves, and ends cleanly on a signal', async () => {
  const billing = await start('Billing')
  const orders = await start('Orders', 'Billing', ...billing.joins)
  await expectAnswer(billing, 200, 'Billing says hello')
  await expectAnswer(orders, 200, 'Orders, and Billing says hello')

  billing.run.signal('SIGTERM')
  expect(await billing.run.end()).toMatchObject({ code: 0 })
  await orders.run.line(/^no Billing is left: answering 503 until one is back$/)
  await expectAnswer(orders, 503, 'Error: Billing 1.0.0: noservice')

  orders.run.signal('SIGINT')
  expect(await orders.run.end()).toMatchObject({ code: 0 })
})

test('a call is retried as often as the called service says', async () => {
  const orders = await start('Orders', 'Billing')
  let calls = 0
  const listener: RequestListener = (_request, response) => {
    calls++
    response.writeHead(calls % 3 === 0 ? 200 : 500).end('third time lucky')
  }
  await registerBilling(orders, listener, { timeoutMs: 60_000, retry: { limit: 2, afterMs: 10 } })
  expect(await (await fetch(orders.address)).text()).toBe('Orders, and third time lucky')
  expect(calls).toBe(3)
})

test('a call uses the timeout of the called service', async () => {
  const orders = await start('Orders', 'Billing')
  await registerBilling(orders, () => undefined, { timeoutMs: 500, retry: { limit: 1, afterMs: 10 } })
  const elapsedMs = startStopwatch()
  const answer = await fetch(orders.address)
  expect(elapsedMs()).toBeLessThan(5_000)
  expect(answer.status).toBe(503)
  expect(await answer.text()).toMatch(/^TimeoutError/)

  // On a busy machine, an attempt can time out before it reaches the server. So only the caller can count them.
  orders.run.signal('SIGTERM')
  await orders.run.end()
  expect(orders.run.lines.filter((line) => line.startsWith('retrying'))).toEqual([
    expect.stringMatching(/^retrying Billing after TimeoutError/),
  ])
})

test('a service answers open calls before it ends', async () => {
  const orders = await start('Orders', 'Billing')
  let answerCall: () => void = () => undefined
  const called = new Promise<void>((resolve) => {
    void registerBilling(
      orders,
      (_request, response) => {
        answerCall = () => response.end('late')
        resolve()
      },
      { timeoutMs: 60_000 },
    )
  })
  await orders.run.line(/Billing 1\.4\.0 became available/)
  const answer = fetch(orders.address)
  await called
  orders.run.signal('SIGTERM')
  await expect.poll(() => isOpen(orders.address), { interval: 20 }).toBe(false)
  answerCall()
  expect(await (await answer).text()).toBe('Orders, and late')
  expect(await orders.run.end()).toMatchObject({ code: 0 })
})
