import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { tcpProbe } from '../../../../src/registry/health/probes/tcp.ts'
import { hasIPv6 } from '../../../support/loopback.ts'

test.runIf(hasIPv6)('an IPv6 address must be in brackets', async () => {
  let closed = 0
  const server = createServer((socket) =>
    socket
      .on('error', () => undefined)
      .resume()
      .on('close', () => closed++),
  )
  await once(server.listen(0, '::1'), 'listening')
  onTestFinished(() => void server.close())
  await tcpProbe(`[::1]:${(server.address() as AddressInfo).port}`)(new AbortController().signal)
  await expect.poll(() => closed).toBe(1)
})
