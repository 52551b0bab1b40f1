import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

// Starts three servers of one chat, each in its own process: `npm run demo:presence`. They listen on the ports 4001 to
// 4003. PORT changes the first one, and PORT=0 takes free ports.

const script = fileURLToPath(new URL('./server.ts', import.meta.url))
const firstPort = Number(process.env['PORT'] ?? 4001)
const seeds: string[] = []

for (const [index, name] of ['paris', 'oslo', 'rome'].entries()) {
  const server = fork(script, [name, String(firstPort === 0 ? 0 : firstPort + index), ...seeds])
  const failed = (): never => process.exit(1)
  const [addresses] = (await once(server.once('exit', failed), 'message')) as [string[]]
  server.off('exit', failed).once('exit', () => console.log(`${name} has ended`))
  seeds.push(...addresses)
}
console.log(
  'Open the pages with different names. Then end a server with kill -9 and its pid. Ctrl-C ends all.',
)
