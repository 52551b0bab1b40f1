import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'

const STORAGE_KEY = 'rollcall.token'

/** The read token that the user has entered. The browser keeps it until the tab is closed. */
export const readToken = (): string | undefined => sessionStorage.getItem(STORAGE_KEY) ?? undefined

/** Keeps the token for `readToken`. */
export const keepReadToken = (token: string): void => sessionStorage.setItem(STORAGE_KEY, token)

/** Asks for a token. `error` says what was wrong with the last one. */
export function TokenForm({
  label,
  error,
  takesFocus,
  onToken,
}: {
  readonly label: string
  readonly error: string
  readonly takesFocus: boolean
  readonly onToken: (token: string) => void
}): VNode {
  const input = useRef<HTMLInputElement>(null)
  useEffect(() => {
    if (takesFocus) input.current?.focus()
  }, [takesFocus])
  const submit = (event: Event): void => {
    event.preventDefault()
    if (input.current === null) return
    onToken(input.current.value)
    input.current.value = ''
  }
  return (
    <form class="fields" onSubmit={submit}>
      <label>
        {label}
        <input
          ref={input}
          type="password"
          autocomplete="current-password"
          required
          pattern="[!-~]+"
          title="A token has no spaces"
        />
      </label>
      <button type="submit" class="primary">
        Use token
      </button>
      <p class="error" role="alert">
        {error}
      </p>
    </form>
  )
}
