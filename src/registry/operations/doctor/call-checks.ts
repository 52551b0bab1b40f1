import type { ExaminedNode, ViewedCalls } from '../../../tracker/views/types.ts'
import { adviceOnFailingVersion } from '../../observers/blame/blame.ts'
import { failsAll } from '../../observers/blame/failure-rates.ts'
import { nameOf, namesOf, short } from '../../observers/words.ts'
import { groupBy, type Check, type Look } from './look.ts'

interface Row extends ViewedCalls {
  readonly caller: ExaminedNode
}

/** The rows of each version that fails for one caller, or for many that each have too few calls to tell. */
function failingVersions({ views }: Look): Map<string, Row[]> {
  const all = views.flatMap((caller) => caller.calls.map((row) => ({ ...row, caller })))
  const isFailing = (rows: readonly Row[]): boolean =>
    rows.some(({ failing }) => failing) ||
    (rows.every(({ calls, failures }) => calls === failures && !failsAll(failures, 1)) &&
      failsAll(
        rows.reduce((sum, { failures }) => sum + failures, 0),
        Infinity,
      ))
  return new Map(
    groupBy(all, ({ service, version }) => `${version} ${service}`).filter(([, rows]) => isFailing(rows)),
  )
}

const describeRow = ({ caller, calls, failures, abandoned }: Row): string =>
  `${nameOf(caller)}: ${failures} of its last ${calls} calls failed${abandoned > 0 ? `, and it gave up on ${abandoned}` : ''}`

const failingVersion: Check = (earlier, later) => {
  const before = failingVersions(earlier)
  return [...failingVersions(later)].flatMap(([key, rows]) => {
    const affected = rows.filter(({ failures, abandoned }) => failures + abandoned > 0)
    if (!before.has(key) || affected[0] === undefined) return []
    const { service, version } = affected[0]
    const nodes = [...new Set(later.own?.instancesOf(service, version).map(({ node }) => node))]
    // Their callers may not suspect them yet.
    if (nodes.length > 0 && nodes.every((id) => later.isSilent(id))) return []
    // Views do not tell this option, so it is known only of the asking node.
    const lacksOption =
      later.own?.safeRollouts === false && affected.some(({ caller }) => caller === later.views[0])
    return {
      code: 'failing-version',
      severity: 'warning',
      summary: `${short(service)} ${short(version)} fails calls of ${namesOf(affected.map(({ caller }) => caller))}`,
      evidence: [...affected.map(describeRow), ...nodes.map((id) => `it runs on ${later.nameOf(id)}`)],
      cause: 'The release, or something that it needs, is broken in a way that its probes do not notice.',
      advice: `${adviceOnFailingVersion(lacksOption)}.`,
      nodes,
      service,
      runbook: 'bad-rollout',
    }
  })
}

/**
 * Checks of the calls that nodes have made.
 *
 * A view has the calls of the last five minutes, to at most 100 versions. A version is
 * reported if it fails all calls, or clearly more than another version that gets calls too. So these cases may cause no
 * finding:
 *
 * - A release fails only some calls, and the lower version gets none, because the caller lacks `safeRollouts`. The metric
 *   `rollcall_server_errors_total` still counts its 5xx answers.
 * - A release hangs until a plain `abort()` ends each call.
 * - Calls end by a time limit of their caller. They look like long polls, so they count only beside another version.
 * - The node is suspected or down. The finding `no-answer` covers that.
 */
export const CALL_CHECKS: readonly Check[] = [failingVersion]
