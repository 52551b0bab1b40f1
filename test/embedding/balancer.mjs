// A load balancer with four clients. It calls the port in the file `port`, and copies that to `using` once no call to
// another port is open. An empty file ends it, and it prints how often each answer came.
import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'

const answers = {}
async function call(port, path) {
  let answer
  try {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST' })
    answer = `${response.status} ${await response.text()}`
  } catch (error) {
    answer = `port ${port}: ${String(error.cause ?? error)}`
  }
  answers[answer] = Number(answers[answer] ?? 0) + 1
}

for (let port; (port = readFileSync('port', 'utf8').trim());) {
  await Promise.all(['/orders', '/orders', '/orders', '/invoices/7'].map((path) => call(port, path)))
  writeFileSync('using', port)
  await pause(40)
}
process.stdout.write(`${JSON.stringify(answers)}\n`)
