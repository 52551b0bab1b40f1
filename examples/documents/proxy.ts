import { serveProxy } from 'rollcall/proxy'
import { startRegistry } from 'rollcall/service'

// Sends each WebSocket to the server of its document. See server.ts.

const registry = await startRegistry()
const proxy = await serveProxy(registry, {
  port: Number(process.argv[2] ?? 8080),
  // The route has no requirement, because a server of any version may hold the document.
  routes: [{ service: 'Documents', balance: 'owner', keyQuery: 'doc' }],
})
console.log(`the proxy is at ${proxy.url}, and its node at ${registry.addresses.join()}`)
