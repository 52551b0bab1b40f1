import { publish } from '../record/publish.ts'
import { quantile } from '../cluster/report.ts'
import { formatTime, markdownTable } from '../markdown.ts'

/** The rows of the table: what happens, and what a caller on another node sees. */
const ROWS = {
  closed: ['a process closes its registry, here on SIGTERM', 'its services are removed, reason `left`'],
  restarted: [
    'a process restarts with the same `identityFile`',
    'lookups return only its new services; measured from the moment at which it listens again',
  ],
  renewed: ['a process restarts with a new identity', 'lookups return only its new services, of a new node'],
  'stopped, avoided': [
    'a process hangs, or is stopped (SIGSTOP)',
    'lookups prefer other instances, because it answers no probe',
  ],
  'stopped, recovered': ['… and continues (SIGCONT)', 'lookups return it again'],
  'stopped, down': ['… or still hangs', 'its services are removed after `downPeriodMs`, reason `silent`'],
  'stopped, up': ['… and continues after that', 'its services return'],
  'cut off, avoided': ['its host is unreachable (cable pulled)', 'lookups prefer other instances'],
  'cut off, recovered': ['… and is reachable again', 'lookups return it again'],
  'cut off, down': ['… or stays unreachable', 'its services are removed, reason `silent`'],
  'cut off, up': [
    '… and is reachable again after that',
    'its services return with the next dial, which comes within `maxBackoffMs`',
  ],
} as const satisfies Readonly<Record<string, readonly [event: string, seen: string]>>

type RowName = keyof typeof ROWS

const NAMES = Object.keys(ROWS) as RowName[]

/** The manual leaves out the rows that only repeat the result of another one. */
const isRecorded = (row: RowName): boolean => row !== 'renewed' && !row.startsWith('cut off')

/** The measured times of one profile. */
export class Samples {
  readonly #times = new Map<RowName, number[]>()

  /** Adds the delays between `from` and the times at which the observers saw the effect. All are monotonic ms. */
  add(row: RowName, from: number, times: readonly number[]): void {
    const delays = times.map((at) => at - from)
    const invalid = delays.filter((ms) => !(ms >= 0))
    if (invalid.length > 0) throw new Error(`${row}: invalid delays of ${invalid.join(', ')} ms`)
    this.#times.set(row, [...(this.#times.get(row) ?? []), ...delays])
  }

  of(row: RowName): readonly number[] {
    return this.#times.get(row) ?? []
  }

  /** Throws if a row has fewer than `least` samples. Ignores the rows that cannot be measured. */
  expectEnough(least: number, isIgnored: (row: RowName) => boolean): void {
    for (const row of NAMES) {
      const { length } = this.of(row)
      if (!isIgnored(row) && length < least) throw new Error(`${row}: ${length} samples instead of ${least}`)
    }
  }
}

export function printFaults(samples: Readonly<Record<'default' | 'local', Samples>>): void {
  const counts = Object.values(samples).flatMap((each) => NAMES.map((row) => each.of(row).length))
  const least = Math.min(...counts.filter((count) => count > 0))
  const cellsOf = (row: RowName): string[] => [
    ...ROWS[row],
    cell(samples.default.of(row)),
    cell(samples.local.of(row)),
  ]
  const heads = ['what happens', 'what a caller on another node sees', 'by default', "`profile: 'local'`"]
  const note = `Each cell has the median of at least ${least} measurements, and the maximum in brackets.`
  publish('faults', `${markdownTable(heads, NAMES.filter(isRecorded).map(cellsOf))}\n\n${note}`)
  console.log(markdownTable(heads, NAMES.filter((row) => !isRecorded(row)).map(cellsOf)))
}

const cell = (times: readonly number[]): string =>
  times.length === 0
    ? 'not measured'
    : `${formatTime(quantile(times, 0.5))} (${formatTime(Math.max(...times))})`
