import { useLayoutEffect, useRef } from 'preact/hooks'

/**
 * When a render removes the element that has the focus, the title of its panel gets it. Otherwise a user of the keyboard would
 * start again at the top of the page. A dialog counts as part of the panel that opened it. An element that only moves keeps the focus.
 *
 * @param within - a selector. Elements outside it are left alone.
 */
export function useKeptFocus(within = 'body'): void {
  const last = useRef<{ element?: Element | undefined; title?: HTMLElement | null | undefined }>({}).current
  useLayoutEffect(() => {
    const remember = ({ target }: FocusEvent): void => {
      const element = target as Element
      last.element = element.closest(within) === null ? undefined : element
      if (element.closest('dialog') === null) last.title = element.closest('.panel')?.querySelector('h2')
    }
    addEventListener('focusin', remember)
    return () => removeEventListener('focusin', remember)
  }, [])
  const focused = document.activeElement
  useLayoutEffect(() => {
    if (document.activeElement !== document.body) return
    if (last.element?.isConnected === false) last.title?.focus()
    else if (focused === last.element) (focused as HTMLElement).focus({ preventScroll: true })
  })
}
