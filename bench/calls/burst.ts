import { publish } from '../record/publish.ts'
import { sideBySide, type Row } from './side-by-side.ts'

/** In each turn. */
const CALLS = 20_000

/**
 * What a call costs when far more of them start at once than there are connections. Each is a small GET. `fetch` has an
 * `Agent` of undici with the same limit.
 */
export async function burst(): Promise<void> {
  const table = await sideBySide({
    clients: ['fetch', 'createClient'],
    options: { connections: 64 },
    rows: [1_000, 20_000].map((size) => {
      const turn: Row['turn'] = (caller) => caller.ask('burst', size, CALLS)
      return { name: `in a burst of ${size.toLocaleString('en')}`, warmUps: CALLS, turn }
    }),
    turns: 1,
  })
  publish('calls burst', table)
}
