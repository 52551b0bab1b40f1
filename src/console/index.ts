/**
 * A console into a running process. `openConsole` opens it on a Unix socket, or on Windows on a named pipe. `npx rollcall console` and `attach`
 * connect to it.
 */

export { attach } from './client/attach.ts'
export type { AttachEnd, AttachOptions } from './client/attach.ts'
export { openConsole } from './server/console.ts'
export type { Console, ConsoleOptions } from './server/console.ts'
export { listSockets } from './endpoints.ts'
