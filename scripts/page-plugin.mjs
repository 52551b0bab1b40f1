import { pathToFileURL } from 'node:url'

/** For Rolldown and Vite. Replaces the module that builds the status page with its result. */
export const pagePlugin = {
  name: 'page',
  load: {
    filter: { id: /built-page\.mjs$/ },
    async handler(id) {
      const { PAGE_FILES } = await import(pathToFileURL(id).href)
      return `export const PAGE_FILES = ${JSON.stringify(PAGE_FILES)}`
    },
  },
}
