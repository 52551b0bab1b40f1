import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { duration } from '../data/format.ts'
import { formFaultOf, MINUTES } from '../data/lever-form.ts'
import { LEVER_KINDS, specOf, type LeverData } from '../data/lever-kinds.ts'
import type { Params } from '../data/route.ts'
import { usePage } from '../ui/page-context.ts'

const DEFAULT_MINUTES = '15'

/** A lever that the form has prepared. */
export type Draft = LeverData & { readonly reason: string; readonly forMs: number }

/** Its values are parameters of the address, so a link can prepare a lever. Only a person can pull it. */
export function LeverForm({ onReview }: { readonly onReview: (draft: Draft) => void }): VNode {
  const {
    route: { params },
    setParams,
  } = usePage()
  const { kind = 'out-of-service', reason = '', minutes = DEFAULT_MINUTES, scope = 'cluster' } = params
  const faultNow = formFaultOf({ ...params, kind, minutes, scope })
  /** The values that the user last tried to review. The error goes away with the next change. */
  const [tried, setTried] = useState<Params>()
  const fault = tried === params ? faultNow : undefined
  const bind = (name: string, value = params[name] ?? '') => ({
    name,
    value,
    ...(fault?.field === name && { 'aria-invalid': true, 'aria-describedby': 'lever-fault' }),
    onInput: ({ currentTarget }: { readonly currentTarget: { readonly value: string } }) =>
      setParams({ [name]: currentTarget.value }),
  })
  const submit = (event: Event): void => {
    event.preventDefault()
    setTried(params)
    if (faultNow === undefined)
      onReview({ ...specOf(kind, params), scope, reason, forMs: Number(minutes) * 60_000 })
    else document.querySelector<HTMLElement>(`.lever [name=${faultNow.field}]`)?.focus()
  }
  return (
    <form class="lever" noValidate onSubmit={submit}>
      <label class="whole">
        Lever
        <select aria-label="Lever" required {...bind('kind', kind)}>
          {[...LEVER_KINDS].map(([value, { title }]) => (
            <option value={value}>{title}</option>
          ))}
        </select>
      </label>
      <p class="whole soft">{LEVER_KINDS.get(kind)?.help}</p>
      {LEVER_KINDS.get(kind)?.fields.map(({ name, label, isRequired, unit }) => (
        <label key={name}>
          {label}
          {!isRequired && ' (optional)'}
          <input
            type="text"
            autocomplete="off"
            spellcheck={false}
            required={isRequired}
            inputMode={unit === undefined ? undefined : 'decimal'}
            {...bind(name)}
          />
        </label>
      ))}
      <label class="whole">
        Reason, for the audit log
        <input type="text" required {...bind('reason')} />
      </label>
      <label>
        Ends after
        <select aria-label="Ends after" required {...bind('minutes', minutes)}>
          {MINUTES.map((each) => (
            <option value={each}>{duration(each * 60_000)}</option>
          ))}
        </select>
      </label>
      <label>
        Where
        <select aria-label="Where" required {...bind('scope', scope)}>
          <option value="cluster">the cluster</option>
          <option value="node">this node only</option>
        </select>
      </label>
      <p class="whole">
        <button type="submit" class="primary">
          Review…
        </button>{' '}
        <span id="lever-fault" class="error" role="alert">
          {fault?.text}
        </span>
      </p>
    </form>
  )
}
