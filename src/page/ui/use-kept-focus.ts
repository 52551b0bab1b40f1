import { useLayoutEffect, useRef } from 'preact/hooks'

/**
 * When a render removes the element that has the focus, the title of its panel gets it. Otherwise a user of the keyboard would
 * start again at the top of the page. A dialog counts as part of the panel that opened it.
 */
export function useKeptFocus(): void {
  const last = useRef<{ element?: Element; title?: HTMLElement | null | undefined }>({}).current
  useLayoutEffect(() => {
    const remember = ({ target }: FocusEvent): void => {
      const element = target as Element
      last.element = element
      if (element.closest('dialog') === null) last.title = element.closest('.panel')?.querySelector('h2')
    }
    addEventListener('focusin', remember)
    return () => removeEventListener('focusin', remember)
  }, [])
  useLayoutEffect(() => {
    if (last.element?.isConnected === false && document.activeElement === document.body) last.title?.focus()
  })
}
