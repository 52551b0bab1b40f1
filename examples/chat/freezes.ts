import type { WebSocket } from 'ws'

// A process that was frozen, for example by its host, reads afterwards what the pages have sent meanwhile. Some of them have given up
// by then, and their users have written those lines again on another server.

/** After so long, a page shows its line as not confirmed. */
const FROZEN_MS = 5_000

let freezes = 0
let ranAt = Date.now()

function countFreezes(): number {
  const now = Date.now()
  if (now - ranAt > FROZEN_MS) freezes++
  ranAt = now
  return freezes
}
setInterval(countFreezes, 500).unref()

/** Returns a function that runs work for this socket, in order. After a freeze, the work waits until the page has answered a new ping. */
export function whileConnected(socket: WebSocket): (work: () => void) => void {
  let [asked, answered] = [freezes, freezes]
  const waiting: (() => void)[] = []
  socket.on('pong', (data) => {
    // An answer that has waited through another freeze proves nothing.
    if (String(data) === `freeze ${countFreezes()}`) answered = freezes
    if (waiting.length > 0) goOn()
  })
  function goOn(): void {
    if (answered === countFreezes()) for (const work of waiting.splice(0)) work()
    else if (asked < freezes) socket.ping(`freeze ${(asked = freezes)}`)
  }
  return (work) => {
    waiting.push(work)
    goOn()
  }
}
