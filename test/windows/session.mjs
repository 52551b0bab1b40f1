// Runs the session of the README without a shell, so on any system: node session.mjs, in a folder that has rollcall installed.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'

const PACKAGE = 'node_modules/rollcall'
const read = (file) => readFileSync(`${PACKAGE}/${file}`, 'utf8')
const command = `${PACKAGE}/${JSON.parse(read('package.json')).bin.rollcall}`
for (const [, code, file] of read('README.md').matchAll(/```js\r?\n(\/\/ (\w+\.mjs).*?)```/gs))
  writeFileSync(file, code)

const runs = []
function start(args, input = '') {
  const child = spawn(process.execPath, args)
  const run = { child, text: '', errors: '', ended: once(child, 'close') }
  child.stdout.on('data', (chunk) => (run.text += String(chunk)))
  child.stderr.on('data', (chunk) => (run.errors += String(chunk)))
  child.stdin.end(input)
  runs.push(run)
  return run
}

async function outputOf(args, input) {
  const run = start(args, input)
  const [code] = await run.ended
  return code === 0 ? run.text + run.errors : `exit code ${code}: ${run.errors}`
}

async function until(look, pattern) {
  const end = Date.now() + 60_000
  let text = await look()
  while (!pattern.test(text) && Date.now() < end) {
    await new Promise((resolve) => setTimeout(resolve, 100))
    text = await look()
  }
  assert.match(text, pattern)
  process.stdout.write(text)
}

try {
  const billing = start(['billing.mjs'])
  await until(() => outputOf([command, 'services', '--socket', 'billing']), /^Billing /m)
  assert.equal(await outputOf(['orders.mjs']), 'paid\n')
  const watch = start(['watch.mjs'])
  await until(() => watch.text, /^up Billing 2\.1\.0\nfound 127\.0\.0\.1:\d+\n$/)
  await until(() => outputOf([command, 'console', 'watch'], 'services()\n'), /^Billing +2\.1\.0 .* ready /m)
  billing.child.kill('SIGKILL')
  await until(() => watch.text, /down Billing refused\n$/)
  assert.equal(billing.errors, '')
} finally {
  for (const { child } of runs) child.kill('SIGKILL')
}
