import { readdirSync, readFileSync } from 'node:fs'
import { SeededRandom } from '../../src/testing/index.ts'
import { heapUsed } from '../support/heap-used.ts'
import { CORPUS, Findings } from './findings.ts'
import { FuzzedNode } from './fuzzed-node.ts'
import { Mutator } from './mutator.ts'
import { PARSERS } from './parsers.ts'
import { startWatchdog } from './watchdog.ts'

// Changes valid messages at random, and gives them to every parser and to a whole node. Only a `RollcallError` may be
// thrown, no message may take long, and the memory must stay bounded. Inputs that break a rule are added to `corpus`.
// `ROLLCALL_FUZZ_MINUTES` sets the duration, by default 1 minute. `ROLLCALL_FUZZ_SEED` repeats the messages of a run.
// Commit an added input together with its fix, because every run begins with the corpus.

/** Messages for each parser and for the node between two checks of the time. */
const BATCH = 100
/** Batches after which the memory is measured, and a new node starts. */
const NODE_LIFE = 50
/** The limits of the node allow a few MB. */
const MAX_GROWTH_BYTES = 50 * 1024 * 1024

const minutes = numberOf('ROLLCALL_FUZZ_MINUTES', 1)
const seed = numberOf('ROLLCALL_FUZZ_SEED', Math.floor(Math.random() * 1e9))

function numberOf(name: string, defaultValue: number): number {
  const number = Number(process.env[name] ?? defaultValue)
  if (Number.isFinite(number) && number >= 0) return number
  throw new Error(`${name} is ${process.env[name]}: must be a number`)
}

const print = (line: string): void => void process.stdout.write(`${line}\n`)
const random = new SeededRandom(seed)
const mutator = new Mutator(random)
const findings = new Findings(startWatchdog(`Repeat it with ROLLCALL_FUZZ_SEED=${seed}`))

const corpus = readdirSync(CORPUS).map((file) => ({ file, input: readFileSync(new URL(file, CORPUS)) }))
const parsers = Object.entries(PARSERS).map(([name, { inputs, read }]) => {
  const kept = corpus.filter(({ file }) => file.startsWith(`${name}-`)).map(({ input }) => input)
  return { name, inputs: [...inputs, ...kept], read }
})

/** Fuzzes the parsers and a new node, then measures the memory. Returns the number of messages. */
async function fuzzNode(endAt: number): Promise<number> {
  const heapBefore = await heapUsed()
  const node = await FuzzedNode.start(random, mutator)
  let messages = 0
  for (let batch = 0; batch < NODE_LIFE && performance.now() < endAt; batch++) {
    for (const { name, inputs, read } of parsers)
      for (let i = 0; i < BATCH; i++)
        await findings.check(name, mutator.mutate(random.pick(inputs), inputs), read)
    for (let i = 0; i < BATCH; i++) {
      const next = node.next()
      await findings.check('node', Buffer.concat(next.messages), () => node.receive(next))
    }
    messages += (parsers.length + 1) * BATCH
  }
  const grownBytes = (await heapUsed()) - heapBefore
  if (grownBytes > MAX_GROWTH_BYTES) findings.add('node', `it takes ${grownBytes} bytes`, new Uint8Array())
  await node.close()
  return messages
}

print(`fuzzing for ${minutes} min, seed ${seed}, ${corpus.length} inputs in the corpus`)
process.on('unhandledRejection', (error) => findings.add('unhandled', error, new Uint8Array()))
for (const { name, inputs, read } of parsers)
  for (const input of inputs) await findings.check(name, input, read)

const startedAt = performance.now()
const endAt = startedAt + minutes * 60_000
let messages = 0
while (performance.now() < endAt) messages += await fuzzNode(endAt)
const perSecond = Math.round((messages * 1_000) / (performance.now() - startedAt))
print(`${messages} messages, ${perSecond} per second, ${findings.count} faults, seed ${seed}`)
if (findings.count > 0) process.exitCode = 1
