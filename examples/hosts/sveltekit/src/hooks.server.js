// It starts the node with the server.
import { building } from '$app/env'
import { cluster } from '../cluster.js'

export async function init() {
  if (!building) await cluster()
}
