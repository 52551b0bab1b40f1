import dns from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
import net, { type TcpNetConnectOpts } from 'node:net'
import { afterAll, beforeAll, vi } from 'vitest'
import { isLocalHost } from '../../../src/base/this-host.ts'

/** Nothing listens there. */
const CLOSED = { host: '127.0.0.1', port: 1 }

/** Keeps the tests of a file on this machine. Only `localhost` resolves, and every other host refuses connections. */
export function stayOffline(): void {
  const spies: { mockRestore(): void }[] = []
  beforeAll(() => {
    const { lookup } = dns
    const { connect } = net
    const lookUpLocally = (host: string, options: object): Promise<unknown> =>
      isLocalHost(host)
        ? lookup(host, options)
        : Promise.reject(Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), { code: 'ENOTFOUND' }))
    const connectLocally = (to: TcpNetConnectOpts | number, host?: string): net.Socket => {
      const options = typeof to === 'number' ? { port: to, host } : to
      return connect(isLocalHost(options.host ?? 'localhost') ? options : { ...options, ...CLOSED })
    }
    spies.push(
      vi.spyOn(dns, 'lookup').mockImplementation(lookUpLocally as never),
      vi.spyOn(net, 'connect').mockImplementation(connectLocally as never),
    )
    syncBuiltinESMExports()
  })
  afterAll(() => {
    for (const spy of spies) spy.mockRestore()
    syncBuiltinESMExports()
  })
}
