import { publish } from '../record/publish.ts'
import { CASES, type CaseName } from './cases.ts'
import { CLIENTS, type ClientName } from './clients.ts'
import { sideBySide, type Row } from './side-by-side.ts'

const TURN_MS = 200

/** What one call costs its caller, beside other clients. */
export async function cost(): Promise<void> {
  const rows = (Object.keys(CASES) as CaseName[]).map((name): Row => ({
    name,
    warmUps: CASES[name].warmUps,
    turn: (caller) => caller.ask('callFor', name, TURN_MS),
  }))
  publish('calls cost', await sideBySide({ clients: Object.keys(CLIENTS) as ClientName[], rows, turns: 5 }))
}
