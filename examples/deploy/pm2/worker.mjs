// worker.mjs
import { optionsFromEnv } from 'rollcall'
import { serve, startRegistry } from 'rollcall/service'

const range = '127.0.0.1:7400-7407'
try {
  const registry = await startRegistry({ listen: range, join: range, ...optionsFromEnv() })
  await serve(registry, { name: 'Billing', version: '2.1.0' }, (request, response) => response.end('paid'))
} catch (error) {
  // pm2 would only log the error, and keep the process online. It writes its log later, so wait for that.
  process.stderr.write(`${error.stack}\n`, () => process.exit(1))
}
