// It has no handler for signals.
import { createServer } from 'node:http'
import { handler } from './build/handler.js'

createServer(handler).listen(process.env.PORT ?? 3000)
