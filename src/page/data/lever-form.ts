// Checks the form of a lever, and says what is wrong with the labels and units of the form.
import { number } from './format.ts'
import { LEVER_KINDS, type LeverField } from './lever-kinds.ts'
import type { Params } from './route.ts'

/** The choices for how long a lever lasts. */
export const MINUTES = [5, 15, 30, 60, 240]

const REASON: LeverField = { name: 'reason', label: 'Reason', isRequired: true }

/** Why the form cannot be reviewed, and the name of the field to correct. */
export interface FormFault {
  readonly field: string
  readonly text: string
}

function fieldFaultOf({ label, isRequired, range, format }: LeverField, value: string): string | undefined {
  if (value === '') return isRequired ? `Fill in “${label}”.` : undefined
  if (format?.pattern.test(value) === false) return `“${label}” must be ${format.text}, not “${value}”.`
  if (range === undefined) return undefined
  const [min, max] = range
  const isInRange = /^\d*\.?\d+$/.test(value) && Number(value) >= min && Number(value) <= max
  return isInRange ? undefined : `“${label}” must be a number from ${min} to ${number(max)}, not “${value}”.`
}

/** The same rules as those of a node for the target of a lever. */
function targetFaultOf(kind: string, has: (field: string) => boolean): FormFault | undefined {
  if (has('version') && !has('service'))
    return { field: 'service', text: 'Fill in “Service” too, because a version belongs to a service.' }
  if (kind === 'shift' && has('version') === has('zone'))
    return { field: 'version', text: 'Fill in either “Version” or “Zone”.' }
  if (kind === 'out-of-service' && !['service', 'node', 'instance'].some(has))
    return { field: 'service', text: 'Fill in “Service”, “Node” or “Instance id”.' }
  return undefined
}

/** The first thing that is wrong. The values may come from a link, so even those of the lists can be wrong. */
export function formFaultOf(values: Params): FormFault | undefined {
  const { kind = '', minutes = '', scope = '' } = values
  const fields = LEVER_KINDS.get(kind)?.fields
  if (fields === undefined) return { field: 'kind', text: 'Choose a value for “Lever”.' }
  const valueOf = (name: string): string => values[name]?.trim() ?? ''
  const faultOf = (field: LeverField): FormFault | undefined => {
    const text = fieldFaultOf(field, valueOf(field.name))
    return text === undefined ? undefined : { field: field.name, text }
  }
  const has = (name: string): boolean => fields.some((field) => field.name === name) && valueOf(name) !== ''
  const fault = fields.map(faultOf).find(Boolean) ?? targetFaultOf(kind, has) ?? faultOf(REASON)
  if (fault !== undefined) return fault
  if (!MINUTES.map(String).includes(minutes))
    return { field: 'minutes', text: 'Choose a value for “Ends after”.' }
  return ['cluster', 'node'].includes(scope)
    ? undefined
    : { field: 'scope', text: 'Choose a value for “Where”.' }
}

/** The node checks the syntax of names, versions and addresses. This puts the label of the field into its refusal. */
export function withLabel(kind: string, refusal: string): string {
  const [, name, rest = ''] = /^The lever is not valid: (\w+) (is .*)$/s.exec(refusal) ?? []
  const field = [...(LEVER_KINDS.get(kind)?.fields ?? []), REASON].find((each) => each.name === name)
  return field === undefined ? refusal : `“${field.label}” ${rest}`
}
