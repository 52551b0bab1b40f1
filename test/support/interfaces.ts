import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { onTestFinished, vi } from 'vitest'

/**
 * Lets this machine have only 127.0.0.1, until the test ends. Returns a function that sets its other addresses. One that begins
 * with `lo ` is on the loopback interface.
 */
export function mockInterfaces(): (...addresses: string[]) => void {
  const spy = vi.spyOn(os, 'networkInterfaces')
  const set = (...addresses: string[]): void => {
    const all = ['lo 127.0.0.1', ...addresses].map((text) => ({
      address: text.replace('lo ', ''),
      internal: text.startsWith('lo '),
    }))
    spy.mockReturnValue({ all } as never)
  }
  set()
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
  return set
}
