import { text } from 'node:stream/consumers'
import { serve, startRegistry } from 'rollcall/service'

// Stands in for a real queue, and always has another job. It does not hand out a job twice, so a lost one shows in its output.

let jobs = 0

const registry = await startRegistry()
await serve(registry, { name: 'Queue', version: '1.0.0' }, async (request, response) => {
  if (request.url === '/take') {
    console.log(`taken ${++jobs}`)
    response.end(String(jobs))
  } else {
    console.log(`done ${await text(request)}`)
    response.end()
  }
})
