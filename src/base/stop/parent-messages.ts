type Listener = (message: unknown) => void

/** They share one listener of `message`, so any other one is the program's. */
const listeners = new Set<Listener>()
const held: unknown[][] = []

/**
 * Listens for the messages of the parent process without taking any from the program. Returns a function that ends this.
 *
 * Node holds messages back until the first listener is added. If ours is the first, it holds them for the program instead.
 */
export function overhearMessages(listener: Listener): () => void {
  if (listeners.size === 0) process.prependListener('message', onMessage)
  listeners.add(listener)
  return () => {
    listeners.delete(listener)
    if (listeners.size === 0) process.off('message', onMessage)
  }
}

function onMessage(...args: unknown[]): void {
  if (process.listenerCount('message') === 1 && held.push(args) === 1)
    process.on('newListener', onNewListener)
  for (const listener of listeners) listener(args[0])
}

function onNewListener(event: string | symbol, listener: unknown): void {
  if (event !== 'message' || listener === onMessage) return
  process.off('newListener', onNewListener)
  const messages = held.splice(0)
  // The listener is added after this event.
  process.nextTick(() => {
    for (const args of messages) (process as NodeJS.EventEmitter).emit('message', ...args)
  })
}
