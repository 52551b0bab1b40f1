import { HocuspocusProvider } from '@hocuspocus/provider'

/** Opens a document through the proxy, in a browser or in Node. After each reconnect, Yjs sends the edits that the server lacks. */
export function openDocument(proxyUrl: string, name: string): HocuspocusProvider {
  // By default, a client waits at least a second before it connects again.
  const backOff = { delay: 100, minDelay: 100, factor: 1.5, maxDelay: 5_000 }
  return new HocuspocusProvider({ url: `${proxyUrl}?doc=${encodeURIComponent(name)}`, name, ...backOff })
}
