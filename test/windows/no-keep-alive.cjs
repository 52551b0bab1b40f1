// Wine 8 cannot set the times of TCP keep-alive, and Node then fails the connect. So the native handle ignores that request.
const { Server } = require('node:net')

// `_handle` is the only way to the class of the handles. With `exclusive`, a worker of node:cluster has it at once too.
const server = new Server().listen({ port: 0, exclusive: true })
Object.getPrototypeOf(server._handle).setKeepAlive = () => 0
server.close()
