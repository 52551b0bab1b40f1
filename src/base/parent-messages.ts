/**
 * Listens for the messages of the parent process without taking any from the program. Returns a function that ends this.
 *
 * Node holds messages back until the first listener is added. If ours is the first, it holds them for the program instead.
 */
export function overhearMessages(listener: (message: unknown) => void): () => void {
  const held: unknown[][] = []
  const onMessage = (...args: unknown[]): void => {
    if (process.listenerCount('message') === 1 && held.push(args) === 1)
      process.on('newListener', onNewListener)
    listener(args[0])
  }
  const onNewListener = (event: string | symbol): void => {
    if (event !== 'message') return
    process.off('newListener', onNewListener)
    const messages = held.splice(0)
    // The listener is added after this event.
    process.nextTick(() => {
      for (const args of messages) (process as NodeJS.EventEmitter).emit('message', ...args)
    })
  }
  process.prependListener('message', onMessage)
  return () => void process.off('message', onMessage)
}
