import { publish } from '../record/publish.ts'
import { CASES, type CaseName } from './cases.ts'
import { CLIENTS, type ClientName } from './clients.ts'
import { sideBySide, type Comparison } from './side-by-side.ts'

const TURN_MS = 200

/** What one call costs its caller, beside other clients. */
export async function cost(): Promise<void> {
  const rows: Comparison['rows'] = Object.fromEntries(
    Object.keys(CASES).map((name) => [name, (caller) => caller.ask('callFor', name as CaseName, TURN_MS)]),
  )
  publish(
    'calls cost',
    await sideBySide({ clients: Object.keys(CLIENTS) as ClientName[], rows, warmUps: 5, turns: 4 }),
  )
}
