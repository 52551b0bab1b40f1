import { isIP } from 'node:net'
import type { Timer } from '../../../base/time/clock.ts'
import { setDeadline } from '../../../base/time/deadline.ts'
import { backgroundClock } from '../../../base/time/system.ts'
import type { JoinAddress } from '../addresses.ts'
import type { ProblemReports } from '../problem-reports.ts'

/**
 * By default, the resolver of the system repeats a lost question after 5 s, which should cause no warning. But the report
 * must come before the warning that this node is alone, which is due after 10 s.
 */
const SILENT_MS = 8_000

/** Reports when the lookups of one seed get no answer for some time, whether they hang or fail with `EAI_AGAIN` by turns. */
export class DnsSilence {
  readonly #reports: Pick<ProblemReports, 'dnsSilent' | 'clear'>
  #timer: Timer | undefined
  /** The name in the report. Undefined if there is no report since the last answer. */
  #reported: string | undefined

  constructor(reports: Pick<ProblemReports, 'dnsSilent' | 'clear'>) {
    this.#reports = reports
  }

  /** For people. Undefined until the silence is reported. */
  get failure(): string | undefined {
    return this.#reported && `DNS does not answer for ${this.#reported}`
  }

  /** The names in these addresses are being looked up. */
  begin(addresses: readonly JoinAddress[]): void {
    const [first, ...others] = new Set(addresses.map(({ host }) => host).filter((host) => isIP(host) === 0))
    if (first === undefined) return
    const name = others.length === 0 ? first : `${first} or another name of this seed`
    const report = (): void => this.#reports.dnsSilent((this.#reported = name))
    this.#timer ??= setDeadline(backgroundClock, report, SILENT_MS)
  }

  /** DNS has answered, if only that a name does not exist. Or the node stops. */
  end(): void {
    this.#timer?.cancel()
    if (this.#reported !== undefined) this.#reports.clear(this.#reported)
    this.#timer = this.#reported = undefined
  }
}
