import { HocuspocusProvider } from '@hocuspocus/provider'

/** Opens a document through the proxy, in a browser or in Node. After each reconnect, Yjs sends the edits that the server lacks. */
export function openDocument(proxyUrl: string, name: string): HocuspocusProvider {
  // By default, a client waits at least a second before it connects again.
  const backOff = { delay: 100, minDelay: 100, factor: 1.5, maxDelay: 5_000 }
  const provider = new HocuspocusProvider({
    url: `${proxyUrl}?doc=${encodeURIComponent(name)}`,
    name,
    ...backOff,
  })
  // Yjs ignores the cursor of a user unless its counter has risen, also after a reconnect. An idle user raises it only every 15 s.
  // So this client raises its own, and forgets those of the others.
  provider.on('disconnect', () => {
    const { awareness } = provider
    for (const id of awareness?.meta.keys() ?? []) if (id !== awareness?.clientID) awareness?.meta.delete(id)
    awareness?.setLocalState(awareness.getLocalState())
  })
  return provider
}
