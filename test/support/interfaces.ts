import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { onTestFinished, vi } from 'vitest'

/**
 * Lets this machine have only 127.0.0.1, until the test ends. Returns a function that sets its other addresses. Each may begin
 * with the name of its interface, as in `lo 10.0.0.1` or `docker0 172.17.0.1`.
 */
export function mockInterfaces(): (...addresses: string[]) => void {
  const spy = vi.spyOn(os, 'networkInterfaces')
  const set = (...addresses: string[]): void => {
    const all = ['lo 127.0.0.1', ...addresses].map((text) => {
      const [address, name = 'eth0'] = text.split(' ').reverse()
      return { name, address, internal: name === 'lo' }
    })
    spy.mockReturnValue(Object.groupBy(all, ({ name }) => name) as never)
  }
  set()
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
  return set
}
