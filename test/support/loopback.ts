import { once } from 'node:events'
import { createServer } from 'node:net'
import { networkInterfaces } from 'node:os'
import { mustSkip } from './programs.ts'

export const hasIPv6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1'),
)

/**
 * `mustSkip` for tests that need a loopback address other than 127.0.0.1. Linux has all of 127.0.0.0/8, macOS only
 * 127.0.0.1, and many containers have no `::1`.
 */
export async function isAddressMissing(address: string, skipped: string): Promise<boolean> {
  const server = createServer().listen(0, address)
  const why = await once(server, 'listening').then(
    () => undefined,
    () => `this machine does not have the address ${address}`,
  )
  server.close()
  return mustSkip(skipped, why)
}
