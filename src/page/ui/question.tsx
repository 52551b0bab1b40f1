import type { ComponentChildren, VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { writeFailureOf } from '../data/read-error.ts'

/** An action that waits for a yes. */
export interface Action {
  readonly question: string
  readonly details: ComponentChildren
  /** Text of the button that says yes. */
  readonly answer: string
  readonly run: () => Promise<void>
}

/**
 * Asks before it runs an action. Cancel has the focus, so a second Enter does nothing. It stays open when the action fails.
 * A request that is sent cannot be taken back, so Cancel then becomes Close.
 */
export function Question({
  action,
  onClose,
  onLateFailure,
}: {
  readonly action: Action
  readonly onClose: () => void
  /** The action has failed after the question was closed. */
  readonly onLateFailure: (message: string) => void
}): VNode {
  const dialog = useRef<HTMLDialogElement>(null)
  const [error, setError] = useState('')
  const [isRunning, setRunning] = useState(false)
  useLayoutEffect(() => dialog.current?.showModal(), [])
  const close = (): void => dialog.current?.close()
  const run = (): void => {
    if (isRunning) return
    setRunning(true)
    setError('')
    action.run().then(close, (thrown: unknown) => {
      if (dialog.current?.open === true) setError(writeFailureOf(thrown))
      else onLateFailure(writeFailureOf(thrown))
      setRunning(false)
    })
  }
  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={onClose}>
      <h2 id="question">{action.question}</h2>
      {action.details}
      <p role="status">{isRunning && 'The request is sent. It goes on if you close this.'}</p>
      <p class="error" role="alert">
        {error}
      </p>
      <p class="answers">
        <button type="button" autofocus onClick={close}>
          {isRunning || error !== '' ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="danger" aria-disabled={isRunning} onClick={run}>
          {action.answer}
        </button>
      </p>
    </dialog>
  )
}
