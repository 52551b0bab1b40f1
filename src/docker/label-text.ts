import { printValue } from '../base/validation.ts'

export const LABEL_PREFIX = 'rollcall.'
export const METADATA_PREFIX = 'metadata.'

/** One label in its clean form. */
export interface Label {
  /** The whole name, as it was written. */
  readonly label: string
  /** The number of its service. '' if it has none. */
  readonly number: string
  /** The rest of the name. It is in lower case, except for the name of a field of the metadata. */
  readonly field: string
  readonly value: string
}

/** It also takes `rollcall_name` and the like, so that this mistake is reported. */
export const isOwnLabel = (label: string): boolean => /^\s*rollcall(?:\.|[_/:-]name\s*$)/i.test(label)

/** Reads the labels of rollcall. Of two spellings of one label, the clean one counts. If their values differ, `report` gets it. */
export function readLabels(
  labels: Readonly<Record<string, string>>,
  report: (fault: string) => void,
): Label[] {
  const byName = new Map<string, Label>()
  for (const [written, value] of Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (!isOwnLabel(written)) continue
    const next = readLabel(written, value)
    const name = nameOf(next)
    const earlier = byName.get(name) ?? next
    const [used, ignored] = written === name ? [next, earlier] : [earlier, next]
    byName.set(name, used)
    if (used.value !== ignored.value)
      report(`The label ${ignored.label} is ignored, because ${used.label} is ${printValue(used.value)}`)
  }
  return [...byName.values()]
}

export const nameOf = ({ number, field }: Pick<Label, 'number' | 'field'>): string =>
  `${LABEL_PREFIX}${number && `${number}.`}${field}`

function readLabel(label: string, value: string): Label {
  const [, number = '', rest = label] = /^rollcall\.(?:(\d+)\.)?(.*)$/is.exec(label.trim()) ?? []
  const field = rest.toLowerCase()
  return field.startsWith(METADATA_PREFIX)
    ? { label, number, field: METADATA_PREFIX + rest.slice(METADATA_PREFIX.length), value }
    : { label, number, field, value: readValue(field, value) }
}

/** A list of labels in a Compose file, and a file for `--label-file`, keep quotes and spaces as a part of the value. */
function readValue(field: string, written: string): string {
  const value = written
    .trim()
    .replace(/^(["'])(.*)\1$/s, '$2')
    .trim()
  if (field === 'name' || field === 'zone') return value.normalize('NFC')
  if (field === 'version') return value.replace(/^v(?=\d)/i, '')
  if (field === 'probe') return value.replace(/^tcp$/i, 'tcp')
  if (field === 'port') return value.replace(/(?<=\d)\/tcp$/i, '')
  return ['scheme', 'address', 'oneoff'].includes(field) ? value.toLowerCase() : value
}
