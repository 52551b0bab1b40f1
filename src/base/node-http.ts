import type * as Http from 'node:http'
import type * as Https from 'node:https'

// An `import` of `node:http` reads all its exports. Some of them, such as `WebSocket`, then load the undici that is built
// into Node, which slows the start of every node. So code that each node loads gets these modules here, when it needs them.

export const http = (): typeof Http => process.getBuiltinModule('node:http')

export const https = (): typeof Https => process.getBuiltinModule('node:https')

/** Whether the headers announce a body. */
export const hasBody = ({ headers }: Http.IncomingMessage): boolean =>
  headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
