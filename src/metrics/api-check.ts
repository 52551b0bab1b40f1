import { Gauge } from 'prom-client'
import { RollcallError } from '../base/errors.ts'

function callsCollect(): boolean {
  let isCalled = false
  try {
    void new Gauge({
      name: 'probe',
      help: 'probe',
      registers: [],
      collect: () => void (isCalled = true),
    }).get()
  } catch {
    return false
  }
  return isCalled
}

/** Before version 13, prom-client ignores the option `collect`, so no metric would have a value. Throws `ROLLCALL_PACKAGE_MISMATCH`. */
export function checkPromClient(): void {
  if (callsCollect()) return
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    'The installed prom-client cannot read values at a scrape. Version 13 or later is needed: npm install prom-client@15',
  )
}
