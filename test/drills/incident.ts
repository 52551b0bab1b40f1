import assert from 'node:assert/strict'
import type { CreateRegistryOptions } from '../../src/index.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { until } from '../processes/fleet.ts'
import type { Cluster, ClusterOptions, Machine } from './cluster.ts'
import type { Drill, Result } from './result.ts'
import { readRunbook, valueOf, type Runbook, type Section, type Step } from './runbook.ts'
import { installCommands, runShell, type ShellRun } from './shell.ts'
import { timelineOf, type Timeline } from './timeline.ts'
import { SERVICE, type Mark } from './trace.ts'

/**
 * A silent node is down after 4 s, not 30 s. With shorter periods, the nodes suspect each other on a busy machine. The
 * restarts of several drills in one cluster must not count as flapping.
 */
const OPTIONS: ClusterOptions = {
  registry: { profile: 'lan', maxBackoffMs: 500, flapLimit: 100 },
  callTimeoutMs: 2_000,
  isUrgent: true,
}

/** The service works again when this many calls in a row succeed at their first attempt. */
const GOOD_CALLS = 6

interface StepOptions {
  /** Default: the machine of the operator. */
  readonly on?: Machine
  /** The output must match each of them. */
  readonly shows?: readonly RegExp[]
  /** The output must match none of them. */
  readonly hides?: readonly RegExp[]
}

/** An operator who follows a runbook during a fault. Each step is the next block of commands in the text of the page. */
export class Incident {
  readonly cluster: Cluster
  /** The shell variables that the page uses. */
  readonly variables: Record<string, string> = { SERVICE, UNIT: 'billing' }
  /** Monotonic ms. */
  faultAt = NaN
  readonly #runbook: Runbook
  /** The value of the metric of the page on each machine, before the fault. */
  readonly #metricBefore: ReadonlyMap<Machine, number>
  readonly #steps: Step[]
  #evidenceAt = NaN
  #restoredAt = NaN
  #lastRestoredAt = NaN
  #timeline: Timeline | undefined

  constructor(cluster: Cluster, runbook: Runbook, metricBefore: ReadonlyMap<Machine, number>) {
    this.#metricBefore = metricBefore
    this.cluster = cluster
    this.#runbook = runbook
    this.#steps = [...runbook.steps]
  }

  /** Call it just before the fault. */
  begin(): void {
    this.faultAt = monotonicNow()
  }

  /** Waits for the first sign of the fault. */
  async evidence(observer: Machine, kind: Parameters<Machine['sees']>[0], about?: Machine): Promise<void> {
    this.#evidenceAt = (await observer.sees(kind, about, this.faultAt)).at
  }

  /** Runs the first step of the page. The metric and the finding that the page names must show. */
  async notice(options: StepOptions & { readonly metricOn?: Machine }): Promise<void> {
    const { metric, finding } = this.#runbook
    const { metricOn = this.cluster.ops } = options
    const before = this.#metricBefore.get(metricOn)!
    await until(async () => valueOf(await metricOn.child.ask('metrics'), metric) > before, {
      what: `${metric} rises`,
    })
    const shows = [...(options.shows ?? []), ...this.#findingPattern(finding)]
    await this.look('How it shows', { ...options, shows })
  }

  /** Runs a step that only reads. Repeats it until its output fits, as a person would. */
  async look(section: Section, options: StepOptions): Promise<void> {
    const step = this.#next(section)
    let fault: string | undefined
    await until(
      async () => {
        const run = await this.#run(step, options, false)
        // Exit codes are results here. But no command may be wrong.
        const isWrong = /ROLLCALL_|--help|not found|unbound/.test(run.errors)
        fault = faultOf(step, { ...run, isOk: !isWrong }, options)
        return fault === undefined
      },
      { what: () => fault ?? '' },
    )
  }

  /** Runs a step that changes something, once. Each command must succeed. */
  act(section: Section, options: StepOptions = {}): Promise<void> {
    return this.#runOnce(this.#next(section), options)
  }

  /** Runs a step that changes something, on each machine in turn, with the variables of that machine. */
  async actOnEach(
    section: Section,
    variablesOf: (machine: Machine) => Record<string, string>,
  ): Promise<void> {
    const step = this.#next(section)
    for (const on of this.cluster.machines) {
      Object.assign(this.variables, variablesOf(on))
      await this.#runOnce(step, { on })
    }
  }

  /** Runs a step that restarts the service, on each of these machines in turn. */
  async restart(section: Section, machines: readonly Machine[]): Promise<void> {
    const step = this.#next(section)
    for (const on of machines) {
      await this.#runOnce(step, { on, shows: [/^systemctl restart billing$/m] })
      await this.cluster.restart(on)
    }
  }

  /** Runs the step that ends the only lever. */
  async release(section: Section): Promise<void> {
    const { out } = await runShell(this.cluster, this.cluster.ops, 'rollcall levers --json', {}, true)
    const levers = JSON.parse(out) as readonly { readonly id: string }[]
    assert.equal(levers.length, 1)
    this.variables['LEVER'] = levers[0]!.id
    await this.act(section)
  }

  /** Runs the last step of the page. The finding that the page names must be gone, unless the page says that it lasts. */
  async confirm(options: StepOptions & { readonly findingLasts?: boolean }): Promise<void> {
    const finding = this.#findingPattern(this.#runbook.finding)
    const list = options.findingLasts === true ? 'shows' : 'hides'
    await this.look('How to know it is over', { ...options, [list]: [...(options[list] ?? []), ...finding] })
  }

  /** Waits until calls succeed at their first attempt, from now on. Returns the nodes that served them. */
  async served(): Promise<ReadonlySet<string>> {
    return new Set((await this.#goodCalls()).map(({ node }) => node))
  }

  /** Like `served`, and notes the time at which the service was restored. */
  async restored(): Promise<void> {
    this.#lastRestoredAt = (await this.#goodCalls())[0]!.at
    this.#restoredAt ||= this.#lastRestoredAt
  }

  /** Asserts the timeline of a machine that the client has stopped calling. Call it before the machine returns. */
  async traceOut(machine: Machine, end: 'removed' | 'listed'): Promise<void> {
    const { client } = this.cluster
    await client.sees('unresolved', machine, this.faultAt)
    // Later calls would show an attempt that came too late.
    const now = monotonicNow()
    await until(async () => (await this.cluster.calls(now)).calls >= GOOD_CALLS, { what: 'the client calls' })
    const marks = await client.child.ask('marks', this.faultAt)
    this.#timeline = timelineOf(marks, machine.name, this.faultAt, this.#evidenceAt)
    assert.equal(this.#timeline.removalMs === undefined ? 'listed' : 'removed', end)
  }

  /** Asserts that the drill has run each step of the page, and that the whole cluster is well. */
  async result(): Promise<Result> {
    assert.deepEqual(this.#steps, [], 'the drill does not run these steps')
    await this.served()
    const [detectedMs, restoredMs] = [this.#evidenceAt - this.faultAt, this.#restoredAt - this.faultAt]
    assert(this.#timeline !== undefined && detectedMs <= restoredMs, 'the drill has no complete timeline')
    const { failed: failedAfterRepair } = await this.cluster.calls(this.#lastRestoredAt)
    return {
      detectedMs,
      restoredMs,
      failedAfterRepair,
      timeline: this.#timeline,
      ...(await this.cluster.calls(this.faultAt)),
    }
  }

  async #goodCalls(): Promise<readonly Mark[]> {
    const since = monotonicNow()
    let good: readonly Mark[] = []
    await until(
      async () => {
        const marks = await this.cluster.client.child.ask('marks', since)
        const calls = marks.filter(({ kind }) => kind.startsWith('call_'))
        good = calls.slice(calls.findLastIndex(({ kind }) => kind !== 'call_served') + 1)
        return good.length >= GOOD_CALLS
      },
      { what: `${GOOD_CALLS} calls in a row succeed` },
    )
    return good
  }

  #findingPattern(finding: string | undefined): RegExp[] {
    return finding === undefined ? [] : [new RegExp(finding)]
  }

  #next(section: Section): Step {
    const step = this.#steps.shift()
    assert.equal(step?.section, section, `the next step of the page is ${step?.where ?? 'missing'}`)
    return step
  }

  async #runOnce(step: Step, options: StepOptions): Promise<void> {
    const fault = faultOf(step, await this.#run(step, options, true), options)
    if (fault !== undefined) assert.fail(fault)
  }

  #run({ code }: Step, { on = this.cluster.ops }: StepOptions, stopsAtError: boolean): Promise<ShellRun> {
    return runShell(this.cluster, on, code, this.variables, stopsAtError)
  }
}

/** Says what is wrong with the run of a step. Undefined if nothing is. */
function faultOf(step: Step, run: ShellRun, { shows = [], hides = [] }: StepOptions): string | undefined {
  const text = run.out + run.errors
  const faults = [
    ...(run.isOk ? [] : ['a command failed']),
    ...shows.flatMap((pattern) => (pattern.test(text) ? [] : `${pattern} is missing`)),
    ...hides.flatMap((pattern) => (pattern.test(text) ? `${pattern} is there` : [])),
  ]
  return faults.length === 0 ? undefined : `${step.where}: ${faults.join(', ')}\n${step.code}\n${text}`
}

/** Returns the drill of a runbook. `play` makes the fault happen, and follows the page. */
export const incidentDrill = (
  name: string,
  play: (incident: Incident) => Promise<void>,
  special?: CreateRegistryOptions,
): Drill => ({
  options: special === undefined ? OPTIONS : { ...OPTIONS, registry: { ...OPTIONS.registry, ...special } },
  async run(cluster) {
    await installCommands(cluster)
    const runbook = readRunbook(name)
    const before = new Map<Machine, number>()
    for (const each of cluster.machines)
      before.set(each, valueOf(await each.child.ask('metrics'), runbook.metric))
    const incident = new Incident(cluster, runbook, before)
    await play(incident)
    await cluster.settle()
    return await incident.result()
  },
})
