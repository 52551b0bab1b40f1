import type { ComponentChildren, VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { messageOf } from '../data/read-error.ts'

/** An action that waits for a yes. */
export interface Action {
  readonly question: string
  readonly details: ComponentChildren
  /** Text of the button that says yes. */
  readonly answer: string
  readonly run: () => Promise<void>
}

/** Asks before it runs an action. Cancel has the focus, so a second Enter does nothing. It stays open when the action fails. */
export function Question({
  action,
  onClose,
}: {
  readonly action: Action
  readonly onClose: () => void
}): VNode {
  const dialog = useRef<HTMLDialogElement>(null)
  const [error, setError] = useState('')
  const [isRunning, setRunning] = useState(false)
  useLayoutEffect(() => dialog.current?.showModal(), [])
  const close = (): void => dialog.current?.close()
  const run = (): void => {
    if (isRunning) return
    setRunning(true)
    action.run().then(close, (thrown: unknown) => {
      setError(messageOf(thrown))
      setRunning(false)
    })
  }
  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={onClose}>
      <h2 id="question">{action.question}</h2>
      {action.details}
      <p class="error" role="alert">
        {error}
      </p>
      <p class="answers">
        <button type="button" autofocus onClick={close}>
          Cancel
        </button>
        <button type="button" class="danger" aria-disabled={isRunning} onClick={run}>
          {action.answer}
        </button>
      </p>
    </dialog>
  )
}
