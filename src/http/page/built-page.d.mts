/** Files of the status page, by path. */
export const PAGE_FILES: Readonly<
  Record<'/' | '/page.css' | '/page.js', { readonly type: string; readonly body: string }>
>
