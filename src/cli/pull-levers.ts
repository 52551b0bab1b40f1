import { printIdle, printLevers } from '../console/output/lever-views.ts'
import { printable } from '../console/output/table.ts'
import { toError } from '../base/errors.ts'
import { filterOf, isIdle } from '../registry/api/describe-lever.ts'
import type { Lever } from '../registry/api/levers.ts'
import { EXIT, exitOf, UsageError, type Exit } from './exit.ts'
import { reportObedience } from './lever-report.ts'
import type { Printer } from './printer.ts'
import { instancesOf, splitTargets, valuesOf, type CallNode } from './targets.ts'

type Spec = Readonly<Record<string, unknown>>

/**
 * Pulls one lever for each combination of the fields that are lists. If the node refuses one, releases the others, and
 * rejects with that error. If another node ignores them, they stay in force, and the exit code is 1.
 *
 * The flags `--service`, `--version`, `--node`, `--instance`, `--probe` and `--address` take lists. `add-instance` takes
 * one version, and `shift` takes several versions or zones only with `--percent 0`. With `--json`, each lever is one line.
 */
export async function pullLevers(call: CallNode, given: Spec, printer: Printer): Promise<Exit> {
  const specs = await combinationsOf(call, given)
  const levers: Lever[] = []
  try {
    for (const spec of specs) levers.push(...(await valuesOf<Lever>(call, 'pull', { spec })))
  } catch (error) {
    for (const { id } of levers) {
      await valuesOf(call, 'release', { id }).catch((cause: unknown) =>
        printer.printWarning(printable(`the lever ${id} may still be in force: ${toError(cause).message}`)),
      )
    }
    throw error
  }
  await print(levers, printer)
  for (const lever of levers) {
    const filter = filterOf(lever)
    const instances = filter && (await instancesOf(call, filter))
    if (instances !== undefined && isIdle(lever, instances)) printer.printWarning(printIdle(lever))
  }
  return levers.some(({ scope }) => scope === 'cluster') ? await reportObedience(call, printer) : EXIT.ok
}

/** Releases each lever, also if another one fails: it may have ended by itself. */
export async function releaseLevers(call: CallNode, ids: readonly string[], printer: Printer): Promise<Exit> {
  const levers: Lever[] = []
  let exit: Exit = EXIT.ok
  for (const id of await splitTargets(call, 'id', ids)) {
    try {
      levers.push(...(await valuesOf<Lever>(call, 'release', { id })))
    } catch (error) {
      printer.printError(error)
      exit = exitOf(error)
    }
  }
  if (levers.length === 0) return exit
  await print(levers, printer)
  if (!printer.json) await printer.write('released\n')
  return exit
}

async function combinationsOf(call: CallNode, given: Spec): Promise<Spec[]> {
  let specs = [given]
  for (const [field, values] of Object.entries(given)) {
    if (!Array.isArray(values)) continue
    const targets = await splitTargets(call, field, values as string[])
    // The share could be for each of them, or for all together.
    if (given['kind'] === 'shift' && field !== 'service' && targets.length > 1 && given['percent'] !== 0)
      throw new UsageError(
        `shift takes several values of --${field} only with --percent 0. Pull a lever for each`,
      )
    specs = specs.flatMap((spec) => targets.map((target) => ({ ...spec, [field]: target })))
  }
  return specs
}

async function print(levers: readonly Lever[], printer: Printer): Promise<void> {
  if (printer.json) for (const lever of levers) await printer.writeJson(lever)
  else await printer.writeTable(printLevers(levers, printer.width))
}
