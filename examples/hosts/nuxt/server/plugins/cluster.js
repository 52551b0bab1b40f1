// It starts the node with the server.
export default defineNitroPlugin(() => {
  if (!import.meta.prerender) void cluster()
})
