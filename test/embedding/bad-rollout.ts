import { expect } from 'vitest'
import { readPage, snippetsOf } from '../docs/pages.ts'
import { readRunbook } from '../drills/runbook.ts'

const billing = (rest: string) => [
  'node',
  '--input-type=module',
  '--eval',
  `import { serve, startRegistry } from "rollcall/service"; await serve(await startRegistry(), { name: "Billing", version: "2.2.0" }, ${rest})`,
]

/** Commands for the image of the example, which run a bad release of Billing. */
export const ANSWERS_500 = billing('(_, response) => response.writeHead(500).end()')
export const ROUTE_FAILS = billing(
  '({ url }, response) => response.writeHead(url === "/invoices/8" ? 500 : 200).end("paid")',
)
export const PROBE_FAILS = billing(
  '() => {}, { health: { readiness: { check() { throw new Error("no database") }, periodMs: 1000 } } }',
)

export const STALLED =
  /Billing 2\.2\.0 holds up the rollout.*: \d+ of its last \d+ requests failed \(the last at "\/invoices\/8"/

/** A script that calls the route that `ROUTE_FAILS` breaks, through a proxy, until the file `calling` is removed. */
export const callBrokenRoute = (proxy: string) =>
  `touch calling; while [ -e calling ]; do curl -s --noproxy '*' -m 5 ${proxy}/invoices/8 || true; sleep 0.1; done >/dev/null 2>&1 </dev/null & true`

interface Deployment {
  platform: 'Docker Compose' | 'Kubernetes' | 'systemd'
  /** Runs a script in the shell of the operator. */
  run: (script: string) => Promise<string>
  /** The command rollcall, for a node that is no administrator. */
  onOtherNode: (args: string) => string
  /** Restores 2.1.0 with this script of the runbook. */
  rollBack: (script: string) => Promise<unknown>
}

/** Follows the runbook "A rollout is bad", while Billing runs as 2.1.0 and as a bad 2.2.0. */
export async function followBadRollout({ platform, run, onOtherNode, rollBack }: Deployment) {
  const steps = readRunbook('bad-rollout').steps.map(({ code }) => code.trim())
  const [look, pull, restart, release] = steps as [string, string, string, string]
  const { text } = readPage('docs/runbooks/bad-rollout.md')
  const undo = {
    'Docker Compose': /`(bash replace.*?)`/.exec(text)![1],
    Kubernetes: /`(kubectl rollout.*?)`/.exec(text)![1],
    systemd: restart,
  }
  const { code } = snippetsOf(readPage('docs/runbooks/index.md')).find((block) =>
    block.code.startsWith(`# ${platform}`),
  )!
  const variables = 'SERVICE=Billing VERSION=2.2.0 UNIT=billing'
  const step = (script: string) => run(`${code}\n${variables}\n${script}`)
  const eventually = (script: string) => expect.poll(() => step(script), { interval: 500 })

  // The doctor ends with 7 if it has findings, which would end this script.
  await eventually(look.replace('rollcall doctor', '$& || [ $? = 7 ]')).toContain('2.2.0')
  await expect(step(onOtherNode(pull.replace('rollcall ', '')))).rejects.toThrow('is no administrator')
  await step(pull)
  await eventually(onOtherNode('services Billing')).toMatch(/2\.2\.0 .* unready/)
  expect(await step(onOtherNode('lookup Billing 2.0.0'))).toContain('2.1.0')

  await rollBack(`${variables}; ${undo[platform]}`)
  await eventually('rollcall services Billing').not.toContain('2.2.0')
  const [{ id }] = JSON.parse(await step('rollcall levers --json'))
  await step(`LEVER=${id}; ${release}`)
  expect(await step(steps.at(-1)!)).toMatch(/2\.1\.0 .* ready.*no levers/s)
}
