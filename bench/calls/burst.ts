import { publish } from '../record/publish.ts'
import { sideBySide } from './side-by-side.ts'

/** In each turn. */
const CALLS = 20_000

/** What a call costs when far more of them start at once than there are connections. */
export async function burst(): Promise<void> {
  const table = await sideBySide({
    clients: ['fetch', 'createClient'],
    options: { connections: 64 },
    rows: {
      'in a burst of 1,000': (caller) => caller.ask('burst', 1_000, CALLS),
      'in a burst of 20,000': (caller) => caller.ask('burst', 20_000, CALLS),
    },
    warmUps: 1,
    turns: 1,
  })
  publish('calls burst', table)
}
