import { createContext, type ComponentChildren, type VNode } from 'preact'
import { useContext, useEffect, useId, useState } from 'preact/hooks'
import type { Share } from '../data/catalog.ts'
import { number, type Tone } from '../data/format.ts'
import { hrefOf } from '../data/route.ts'

interface Parent {
  readonly children?: ComponentChildren
}

/** The `tabindex` of links and buttons. In a table it is -1, except in the current row. */
export const TabIndex = createContext(0)

/** A short state, with a colour and a shape. */
export const Tag = ({ tone, children }: Parent & { readonly tone: Tone }): VNode => (
  <span class={`tag ${tone}`}>{children}</span>
)

/** A link within the page. `bdi` keeps a hostile name from reversing the text around it. */
export const Link = ({ href, children }: Parent & { readonly href: string }): VNode => (
  <a href={href} tabIndex={useContext(TabIndex)} title={typeof children === 'string' ? children : undefined}>
    <bdi>{children}</bdi>
  </a>
)

/** A link to the view of a service. */
export const ServiceLink = ({ name }: { readonly name: string }): VNode => (
  <Link href={hrefOf('services', name)}>{name}</Link>
)

/** A link to the view of a node. */
export const NodeLink = ({ id, name }: { readonly id: string; readonly name: string }): VNode => (
  <Link href={hrefOf('nodes', id)}>{name}</Link>
)

/** The title of a view. It gets the focus when the view opens. */
export const ViewTitle = ({ title, children }: Parent & { readonly title: string }): VNode => (
  <div class="view-title">
    <h1 tabIndex={-1}>
      <bdi>{title}</bdi>
    </h1>
    {children}
  </div>
)

/** A part of a view. `aside` is shown beside the title. */
export function Panel({
  title,
  aside,
  children,
}: Parent & { readonly title: string; readonly aside?: ComponentChildren }): VNode {
  const id = useId()
  return (
    <section class="panel" aria-labelledby={id}>
      <div class="panel-title">
        <h2 id={id} tabIndex={-1}>
          {title}
        </h2>
        {aside}
      </div>
      {children}
    </section>
  )
}

/** Says why there is nothing to show. */
export const Empty = ({ children }: Parent): VNode => <p class="empty">{children}</p>

/** Names and values. A value that is undefined is left out. */
export const Facts = ({
  facts,
}: {
  readonly facts: readonly (readonly [string, ComponentChildren])[]
}): VNode => (
  <dl class="facts">
    {facts.map(
      ([name, value]) =>
        value !== undefined && (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ),
    )}
  </dl>
)

/** More parts of a bar would be too thin to see. The rest is drawn as one. */
const MAX_SHARES = 4

/** A bar that shows shares, with a legend that says the same in words. `classOf` gives the colour of each. */
export function ShareBar({
  shares,
  classOf,
  labelOf,
}: {
  readonly shares: readonly Share[]
  readonly classOf: (value: string, at: number) => string
  readonly labelOf: (value: string, count: string) => string
}): VNode {
  const parts = shares
    .slice(0, MAX_SHARES)
    .map(([value, count], at) => ({ count, color: classOf(value, at), label: labelOf(value, number(count)) }))
  const rest = shares.slice(MAX_SHARES)
  if (rest.length > 0) {
    parts.push({
      count: rest.reduce((sum, [, count]) => sum + count, 0),
      color: 'neutral',
      label: `${number(rest.length)} more`,
    })
  }
  return (
    <div class="shares" title={parts.map(({ label }) => label).join(', ')}>
      <div class="bar">
        {parts.map(({ count, color }) => (
          <i class={color} style={{ flexGrow: count }} />
        ))}
      </div>
      <div class="legend">
        {parts.map(({ color, label }) => (
          <span class={color}>{label} </span>
        ))}
      </div>
    </div>
  )
}

/** A button that copies a text. `what` completes its name: "Copy the address". Without `text`, it copies the address of the view. */
export function Copy({ text, what }: { readonly text?: string; readonly what: string }): VNode {
  const [result, setResult] = useState('')
  useEffect(() => {
    const timeout = result === '' ? undefined : setTimeout(() => setResult(''), 2_000)
    return () => clearTimeout(timeout)
  }, [result])
  const copy = async (): Promise<void> =>
    setResult((await copyText(text ?? location.href)) ? 'Copied' : 'Not copied')
  return (
    <button
      type="button"
      class="copy"
      aria-label={`Copy ${what}`}
      title={`Copy ${what}`}
      tabIndex={useContext(TabIndex)}
      onClick={() => void copy()}
    >
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <path d="M5.5 5.5h8v8h-8zM10.5 3.5v-1h-8v8h1" />
      </svg>
      {text === undefined && 'Link'}
      <span role="status">{result}</span>
    </button>
  )
}

/** Ids and addresses differ in their ends. `.copyable` in the style sheet leaves room for this many characters. */
const END_LENGTH = 10

/** A value that people paste elsewhere, with its button. If it does not fit, it is shortened in the middle. */
export const Copyable = ({ text, what }: { readonly text: string; readonly what: string }): VNode => (
  <span class="copyable">
    <code title={text} data-end={text.slice(-END_LENGTH)} style={{ '--length': text.length }}>
      <span>{text}</span>
    </code>
    <Copy text={text} what={what} />
  </span>
)

/** Resolves with whether the text is in the clipboard. */
async function copyText(text: string): Promise<boolean> {
  if (isSecureContext)
    return await navigator.clipboard.writeText(text).then(
      () => true,
      () => false,
    )
  // Over plain HTTP to another machine, browsers have no `navigator.clipboard`.
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text)
    event.preventDefault()
  }
  document.addEventListener('copy', fill)
  // oxlint-disable-next-line typescript/no-deprecated
  const isCopied = document.execCommand('copy')
  document.removeEventListener('copy', fill)
  return isCopied
}
